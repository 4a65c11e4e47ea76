import { assertEquals } from "@std/assert";
import { ExtensionFixture } from "../../../testing/extension_fixture.ts";
import { A, ALICE, B, METRICS } from "../../../testing/scheduler_fixture.ts";

/** Alice has given each value, of 100 bytes, to all workers. */
function broadcast(fixture: ExtensionFixture, keys: readonly string[]): void {
  const workers = [...fixture.machine.workers.keys()];
  const who_has = Object.fromEntries(keys.map((key) => [key, workers]));
  const nbytes = Object.fromEntries(keys.map((key) => [key, 100]));
  fixture.say(ALICE, { op: "update-data", who_has, nbytes, client: ALICE });
}

Deno.test("MemoryManager counts what it has dropped, so that no worker is left with all results", () => {
  for (const memoryMeasure of ["optimistic", "managed", "process"] as const) {
    const fixture = new ExtensionFixture({ memoryMeasure });
    broadcast(fixture, Array.from({ length: 10 }, (_, i) => `x-${i}`));
    for (const worker of [A, B]) {
      const metrics = { ...METRICS, memory: 2000 };
      fixture.handle({ op: "heartbeat", ask: 100, worker, metrics, executing: {}, digests: [] });
    }
    fixture.ask("amm_handler", { method: "run_once" });
    assertEquals(Array.from(fixture.machine.workers.values(), ({ hasWhat }) => hasWhat.size), [5, 5]);
  }
});

import { assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, ALICE, B, METRICS } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

/** Alice has scattered each value, of 100 bytes, to all workers. */
function broadcast(fixture: ExtensionFixture, keys: readonly string[]): void {
  const workers = [...fixture.machine.workers.keys()];
  const who_has = Object.fromEntries(keys.map((key) => [key, workers]));
  const nbytes = Object.fromEntries(keys.map((key) => [key, 100]));
  fixture.send(ALICE, { op: "update-data", who_has, nbytes, client: ALICE });
}

Deno.test("MemoryManager counts its planned drops, so that no worker is left with all results", () => {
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

/** Returns how often one run of the manager reads the worker of a task that waits for "x". */
function looksAtWaiters(fixture: ExtensionFixture): number {
  let count = 0;
  for (const ts of fixture.machine.tasks.get("x" as Key)?.waiters ?? []) {
    const { processingOn } = ts;
    Object.defineProperty(ts, "processingOn", { get: () => (count++, processingOn) });
  }
  fixture.state.validateState = () => {};
  fixture.ask("amm_handler", { method: "run_once" });
  return count;
}

Deno.test("MemoryManager scans a result's dependents once, however many replicas it drops", () => {
  const fixture = new ExtensionFixture();
  for (let i = 0; i < 10; i++) fixture.addWorker(`tls://10.0.1.${i}:1000` as Address);
  broadcast(fixture, ["x"]);
  const graph = updateGraph(Array.from({ length: 100 }, (_, i) => [`y-${i}`, ["x"]]), { workers: [A] });
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  assertEquals(looksAtWaiters(fixture), 100);
  assertEquals(fixture.machine.tasks.get("x" as Key)?.whoHas.list.map(({ address }) => address), [A]);
});

Deno.test("MemoryManager stops scanning dependents once all replicas are known to be needed", () => {
  const fixture = new ExtensionFixture();
  broadcast(fixture, ["x"]);
  const rows = Array.from({ length: 100 }, (_, i) => [`y-${i}`, ["x", "first", "second"], "g"] as const);
  const graph = updateGraph([["first"], ["second"], ...rows]);
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  assertEquals(looksAtWaiters(fixture), 2);
  assertEquals(fixture.machine.tasks.get("x" as Key)?.whoHas.size, 2);
});

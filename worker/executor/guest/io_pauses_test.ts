import { assertEquals } from "@std/assert";
import { Harness, success } from "../../../tests/support/worker/executor_harness.ts";
import { deserializeValue } from "../../../protocol/values/serialize.ts";
import { IoPauses } from "./io_pauses.ts";

/** Returns the number of polls in a pause, if the first `busy` polls find messages. */
async function looksOf(heldMs: number, busy: number): Promise<number> {
  const pauses = new IoPauses();
  let reads = 0;
  Object.defineProperty(pauses, "messages", { get: () => Math.min(Math.ceil(reads++ / 2), busy) });
  await new Promise<void>((resolve) => pauses.take(heldMs, resolve));
  return Math.ceil(reads / 2);
}

Deno.test("IoPauses last while messages arrive, for at most 5 % of the task's duration", async () => {
  assertEquals(await looksOf(60_000, 0), 1);
  assertEquals(await looksOf(60_000, 3), 4);
  assertEquals(await looksOf(1000, Infinity), 4, "1 ms, then 20, 20 and 10");
  assertEquals(await looksOf(60_000, Infinity), 26);
});

Deno.test("A seceded task gets to run after a long task, before the next task of the same batch", async () => {
  await using harness = await Harness.start();
  const seceding = harness.request(async () => {
    Reflect.get(globalThis, Symbol.for("@dask/distributed/taskPlace")).noteClient().secede();
    await new Promise((resolve) => setTimeout(resolve, 50));
    Object.assign(globalThis, { hadTurn: true });
  }, []);
  const long = harness.request(
    () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150),
    [],
  );
  const next = harness.request(() => "hadTurn" in globalThis, []);
  harness.executor.execute([seceding, long, next]);
  assertEquals(deserializeValue(success(await harness.outcome(next.key)).result), true);
});

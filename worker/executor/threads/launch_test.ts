import { assert, assertEquals } from "@std/assert";
import type { Address } from "../../../protocol/messages/types/field_validators.ts";
import { Harness } from "../../../tests/support/worker/executor_harness.ts";
import { startThreadsAhead } from "./launch.ts";

const HEAP = 2 ** 28;

/** Threads are numbered in the order of their starts. */
function threadOf(harness: Harness): Promise<number> {
  return harness.run(async () => (await import("node:worker_threads")).threadId) as Promise<number>;
}

Deno.test("startThreadsAhead pre-starts a thread, which an executor with the same heap limit claims", async () => {
  await using _ahead = startThreadsAhead(1, HEAP);
  await using other = await Harness.start({ heapBytes: 2 * HEAP });
  const address = "tcp://127.0.0.1:1" as Address;
  await using fitting = await Harness.start({ heapBytes: HEAP, address });
  assert(await threadOf(fitting) < await threadOf(other));
  const workerOf = async (module: string) => (await import(module)).currentTask().worker as string;
  assertEquals(await fitting.run(workerOf, [import.meta.resolve("../current_task.ts")]), address);
});

Deno.test("startThreadsAhead leaves no thread to executors once it is disposed of", async () => {
  const ahead = startThreadsAhead(1, HEAP);
  await using other = await Harness.start({ heapBytes: 2 * HEAP });
  await ahead[Symbol.asyncDispose]();
  await using later = await Harness.start({ heapBytes: HEAP });
  assert(await threadOf(later) > await threadOf(other));
});

Deno.test("ThreadExecutor.close does not wait for a thread that is still loading, even if it has a task", async () => {
  const closeGraceMs = 30_000;
  const entry = "data:text/javascript,setInterval(() => {}, 1000)"; // never gets ready
  const harness = await Harness.start({ isLazy: true, entry, closeGraceMs });
  harness.executor.execute([harness.request(() => 1, [])]);
  const start = performance.now();
  await harness.executor.close();
  assert(performance.now() - start < closeGraceMs / 2);
});

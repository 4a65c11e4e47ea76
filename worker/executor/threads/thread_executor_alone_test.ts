import { assert, assertEquals } from "@std/assert";
import { collectGarbage } from "../../../internal/v8/garbage_collection.ts";
import { Harness } from "../../../tests/support/worker/executor_harness.ts";

Deno.test("ThreadExecutor.collectGarbage frees the inputs of a task, also if it left a timer", async () => {
  await using harness = await Harness.start();
  const used = () => Deno.memoryUsage().rss;
  const size = 300e6;
  const run = (bytes: number) =>
    harness.run((x: Uint8Array) => AbortSignal.timeout(600_000) && x.length, [null], {
      references: [["a", 0]],
      results: { a: new Uint8Array(bytes).fill(1) },
    });
  await run(1);
  const before = used();
  assertEquals(await run(size), size);
  for (let polls = 0; used() > before + size / 2; polls++) {
    // Garbage collection has longer cool-downs on a busy machine.
    assert(polls < 5000, `${used() - before} bytes more are used`);
    collectGarbage();
    harness.executor.collectGarbage(true);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
});

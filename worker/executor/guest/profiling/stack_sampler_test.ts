import { assert, assertEquals } from "@std/assert";
import type { Profile } from "../../../../protocol/messages/monitoring/profile.ts";
import { Harness } from "../../../../tests/support/worker/executor_harness.ts";
import { stacksIn } from "./stack_sampler.ts";

const call = (id: number, functionName: string, url: string, hitCount: number, ...children: number[]) => {
  return { id, callFrame: { functionName, url, lineNumber: 1 }, hitCount, children };
};

function shown({ count, children }: Profile): unknown {
  return [
    count,
    ...Object.values(children).map((child) => [child.description.name, ...shown(child) as unknown[]]),
  ];
}

Deno.test("stacksIn keeps the frames of tasks, and drops this package's frames around them", () => {
  const own = new URL("../task_loop.ts", import.meta.url).href;
  const stacks = stacksIn([
    call(1, "(root)", "", 5, 2, 6),
    call(2, "#run", own, 7, 3),
    call(3, "load", "task:load/1", 10, 4, 5),
    call(4, "sort", "", 20),
    call(5, "", "task:load/1", 30),
    call(6, "(idle)", "", 100),
  ]);
  assertEquals(shown(stacks), [60, ["load", 60, ["sort", 20], ["lambda", 30]]]);
});

Deno.test("stacksIn names a task's arrow function after the task, but not nested arrow functions", () => {
  const url = "task:gr%C3%B6%C3%9Fe/1";
  const stacks = stacksIn([call(1, "(root)", "", 0, 2), call(2, "", url, 1, 3), call(3, "", url, 2)]);
  assertEquals(shown(stacks), [3, ["größe", 3, ["lambda", 2]]]);
});

Deno.test("ThreadExecutor samples the stacks of its tasks", async () => {
  await using harness = await Harness.start({ nthreads: 1, sampling: { interval: 1, cycle: 20 } });
  const { executor } = harness;
  function load(): number {
    const burn = function burn(until: number): number {
      let x = 0;
      while (Date.now() < until) x += Math.sqrt(x + 1);
      return x;
    };
    return burn(Date.now() + 100);
  }
  const all = { start: null, stop: null, key: "load" };
  const isSeen = (): boolean => {
    const [task] = Object.values(executor.stacks(all)?.children ?? {});
    const inner = Object.values(task?.children ?? {}).map(({ description }) => description.name);
    return task !== undefined && task.count > 5 && inner.includes("burn");
  };
  // On a busy machine V8 samples less often. Later, inlining makes it count both functions as one.
  for (let round = 0; round < 100 && !isSeen(); round++) await harness.run(load);
  assert(isSeen(), JSON.stringify(executor.stacks(all)));
  assertEquals(executor.stacks({ ...all, key: "other" })?.count, 0);
});

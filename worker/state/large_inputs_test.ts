import { assertEquals } from "@std/assert";
import type { Key } from "../../messages/common.ts";
import { LargeInputs } from "./large_inputs.ts";
import { TaskState } from "./task_state.ts";

Deno.test("LargeInputs looks at no more inputs of a task than it needs to see that there is no room", () => {
  const ts = new TaskState("sum" as Key, [0], 0);
  const seen = new Set<number>();
  for (let i = 0; i < 1000; i++) {
    const input = new TaskState(`x-${i}` as Key, [0], 0);
    ts.addDependency(Object.defineProperty(input, "nbytes", { get: () => seen.add(i) && 2 ** 20 }));
  }
  assertEquals([new LargeInputs().haveRoomFor(ts), seen.size], [false, 65]);
});

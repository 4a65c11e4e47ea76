import { assertEquals } from "@std/assert";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { PrefetchSizeLimit } from "./prefetch_size_limit.ts";
import { TaskState } from "./task_state.ts";

Deno.test("PrefetchSizeLimit stops scanning a task's inputs as soon as they do not fit", () => {
  const ts = new TaskState("sum" as Key, [0], 0);
  const seen = new Set<number>();
  for (let i = 0; i < 1000; i++) {
    const input = new TaskState(`x-${i}` as Key, [0], 0);
    ts.addDependency(Object.defineProperty(input, "nbytes", { get: () => seen.add(i) && 2 ** 20 }));
  }
  assertEquals([new PrefetchSizeLimit().haveRoomFor(ts), seen.size], [false, 65]);
});

Deno.test("PrefetchSizeLimit counts inputs that are large only together, unless they are tiny", () => {
  const tasksThatFit = (length: number, nbytes: number) => {
    const inputs = new PrefetchSizeLimit();
    for (let count = 0; count < 100; count++) {
      const ts = { dependencies: Array.from({ length }, () => ({ nbytes })) } as unknown as TaskState;
      if (!inputs.haveRoomFor(ts)) return count;
      inputs.add(ts);
    }
    return Infinity;
  };
  assertEquals([tasksThatFit(50, 250_000), tasksThatFit(200, 60_000)], [5, 5]);
  assertEquals([tasksThatFit(1, 250_000), tasksThatFit(2000, 1000)], [Infinity, Infinity]);
});

Deno.test("PrefetchSizeLimit admits tasks that add little to a shared input that fills the budget", () => {
  const table = Array.from({ length: 20 }, () => ({ nbytes: 4e6 }));
  const taskWith = (nbytes: number) => ({ dependencies: [...table, { nbytes }] }) as unknown as TaskState;
  const inputs = new PrefetchSizeLimit();
  inputs.add(taskWith(0));
  const sizes = [16_000, 2 ** 18 - 1, 2 ** 18];
  assertEquals(sizes.map((nbytes) => inputs.haveRoomFor(taskWith(nbytes))), [true, true, false]);
});

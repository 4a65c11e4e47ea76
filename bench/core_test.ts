import { assert } from "@std/assert";
import { getHeapStatistics } from "node:v8";
import { WarmScheduler } from "./core.ts";

const TASKS = 5000;

const allocated = () => Number(Reflect.get(getHeapStatistics(), "total_allocated_bytes"));

// The bounds hold where V8 optimizes nothing; optimized code allocates less. They include the messages that
// the benchmark makes.
for (const [kind, chain, most] of [["alone", 1, 9500], ["in a chain", 10, 12_500]] as const) {
  Deno.test(`The scheduler allocates a few kilobytes for the whole life of a task ${kind}`, () => {
    const scheduler = new WarmScheduler(10, chain, 0);
    // The least of some graphs: to compile code allocates, too.
    const each = Math.min(...Array.from({ length: 4 }, () => {
      const before = allocated();
      scheduler.graph(TASKS);
      return (allocated() - before) / TASKS;
    }));
    assert(each < most, `${each} bytes per task, not ${most}`);
  });
}

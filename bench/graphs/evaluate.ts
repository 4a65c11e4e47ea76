/** Computes the expected result of a benchmark graph locally. */

import { assert } from "@std/assert";
import { functions } from "./functions.ts";
import type { Graph } from "./graph.ts";

type AnyFunction = (...args: readonly unknown[]) => unknown;

const atOnce = (_ms: number, i: number): number => i;
const quickly = { ...functions, sleep: atOnce, busy: atOnce };

/** Runs a graph's tasks in order in this process, and returns the value that a client would gather. */
export function evaluate({ tasks, gathersAll = false }: Graph): unknown {
  const results: unknown[] = [];
  for (const [name, ...args] of tasks) {
    const f = quickly[name as keyof typeof functions] as AnyFunction;
    results.push(f(...args.map((arg) => {
      if (typeof arg === "number") return arg;
      const needed = "task" in arg ? [arg.task] : arg.tasks;
      assert(needed.every((i) => i >= 0 && i < results.length), `${name} depends on a later task`);
      return "task" in arg ? results[arg.task] : arg.tasks.map((i) => results[i]);
    })));
  }
  return gathersAll ? results : results.at(-1);
}

/**
 * What a graph must come to.
 *
 * @module
 */

import { assert } from "@std/assert";
import { functions } from "./functions.ts";
import type { Graph } from "./graph.ts";

type AnyFunction = (...args: readonly unknown[]) => unknown;

const atOnce = (_ms: number, i: number): number => i;
const quickly = { ...functions, sleep: atOnce, busy: atOnce };

/** Runs a graph here, in order, and returns what a client would gather. */
export function evaluate({ tasks, gathersAll = false }: Graph): unknown {
  const results: unknown[] = [];
  for (const [name, ...args] of tasks) {
    const f = quickly[name as keyof typeof functions] as AnyFunction;
    results.push(f(...args.map((arg) => {
      if (typeof arg === "number") return arg;
      const needed = "task" in arg ? [arg.task] : arg.tasks;
      assert(needed.every((i) => i >= 0 && i < results.length), `${name} needs a task behind it`);
      return "task" in arg ? results[arg.task] : arg.tasks.map((i) => results[i]);
    })));
  }
  return gathersAll ? results : results.at(-1);
}

/**
 * `map`, `reduce` and the like for lent arrays (`docs/decisions/0150-lent-arrays-have-loops.md`).
 *
 * V8's own methods of typed arrays never inline their callback, and allocate for each float. A loop in
 * JavaScript does neither, as long as it has seen only one callback. So each callback gets a loop of its own.
 *
 * @module
 */

import type { ArrayClass } from "../../../protocol/lent_arrays.ts";
import type { Job } from "./job.ts";
import { makerOf } from "./new_arrays.ts";
import { hasKeptNothing } from "./spare_memory.ts";

type Loop = (array: object, args: readonly unknown[]) => unknown;

/** For shorter arrays it does not pay to look for the loop. */
const LENGTH_MIN = 2048;
/** Elements that a function has to pass in all: a new loop takes V8 about a millisecond. */
const ELEMENTS_MIN = 100_000;
/** Maximum number of loops of one function, which could make ever new callbacks. */
const LOOPS_MAX = 64;

/** The bodies of the methods. `x` is an array of `n` elements that never change, `f` the callback. */
const BODIES = {
  forEach: "for (let i = 0; i < n; i++) f(x[i], i, x);",
  map: `
    const y = new Result(n);
    for (let i = 0; i < n; i++) y[i] = f(x[i], i, x);
    return y;`,
  filter: `
    const y = new Builtin(n);
    let count = 0;
    for (let i = 0; i < n; i++) if (f(x[i], i, x)) y[count++] = x[i];
    return y.slice(0, count);`,
  reduce: `
    let i = 0, sum = args.length > 1 ? args[1] : x[i++];
    for (; i < n; i++) sum = f(sum, x[i], i, x);
    return sum;`,
} as const;

type Name = keyof typeof BODIES;

// Tasks may replace these.
const evaluate = eval;
const { apply } = Reflect;
const { toString } = Function.prototype;

/** By the function of the task. Its loops are kept by class, method and text of the callback. */
const uses = new WeakMap<object, { elements: number; readonly loops: Map<string, Loop> }>();
/** Makes the text of each loop unique, or V8 would share what it has learnt among them. */
let loopCount = 0;

/**
 * Returns methods that do the same as those of `Builtin`, on arrays that nobody changes.
 *
 * @param caller Returns the task that runs.
 */
export function loopMethods(Builtin: ArrayClass, caller: () => Job | undefined): Record<string, unknown> {
  const methodFor = (name: Name) =>
    function (this: Uint8Array, ...args: unknown[]): unknown {
      const hasThis = args.length > 1 && name !== "reduce";
      const suits = this.length >= LENGTH_MIN && typeof args[0] === "function" && !hasThis;
      const loop = suits ? loopFor(caller(), Builtin, name, args[0], this.length) : undefined;
      return loop === undefined ? apply(Builtin.prototype[name], this, args) : loop(this, args);
    };
  return Object.fromEntries((Object.keys(BODIES) as Name[]).map((name) => [name, methodFor(name)]));
}

function loopFor(
  job: Job | undefined,
  Builtin: ArrayClass,
  name: Name,
  callback: unknown,
  length: number,
): Loop | undefined {
  if (job?.fn === undefined) return undefined;
  const use = uses.get(job.fn) ?? { elements: 0, loops: new Map<string, Loop>() };
  uses.set(job.fn, use);
  if ((use.elements += length) < ELEMENTS_MIN) return undefined;
  const key = `${Builtin.name} ${name} ${apply(toString, callback, [])}`;
  if (!use.loops.has(key) && use.loops.size < LOOPS_MAX) {
    const Result = hasKeptNothing(job) ? makerOf(Builtin, { clears: false }) : Builtin;
    use.loops.set(key, newLoop(name, Builtin, Result));
  }
  return use.loops.get(key);
}

function newLoop(name: Name, Builtin: ArrayClass, Result: unknown): Loop {
  // No text of a task is in it. The `sourceURL` hides it from stacks and profiles.
  return evaluate(`"use strict";
    (Builtin, Result) => (x, args) => {
      const f = args[0], n = x.length;
      ${BODIES[name]}
    }
    //# sourceURL=${import.meta.url}/${++loopCount}`)(Builtin, Result);
}

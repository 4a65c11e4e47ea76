/**
 * Has V8 optimize functions of tasks that work through `map`, `filter`, `reduce` and the like
 * (`docs/decisions/0133-tasks-are-optimized-early.md`).
 *
 * V8 counts the bytecode that a function runs itself, not its time. So it optimizes `xs.reduce(add)` only
 * after some 16,000 calls, however long `xs` is. Here such a function gets a caller with a loop, whose
 * idle rounds stand for its time. V8 soon optimizes that caller, and inlines the function and its callbacks.
 *
 * @module
 */

type Callable = (...args: unknown[]) => unknown;

/** Calls of the methods that V8 turns into loops. */
const ARRAY_METHOD = /\.(?:every|filter|find|findIndex|forEach|map|reduce|reduceRight|some)\(/;
/** V8 counts the rounds of these by itself. */
const LOOP = /\b(?:for|while) ?\(/;
/** Ways to code that has no checks. Nothing could stop its loops if V8 inlined it. */
const OTHER_CODE = /\b(?:Function|constructor|eval|global|globalThis|import|process|self)\b/;

/** Calls of fewer milliseconds have little to gain. */
const SHORT_MS = 0.005;
/** Number of calls, not counting short ones, before a caller is made. V8 notes types only after eight. */
const CALLS_MIN = 12;
/** Rounds of the loop for each millisecond of the last call. They take at most 1 % of that. */
const ROUNDS_PER_MS = 10_000;
/** Rounds in the first call: V8 then notes what the caller calls, and does not compile it yet. */
const FIRST_ROUNDS = 50;
/** Maximum number of rounds in one call. V8 optimizes after about 70,000 in all. */
const ROUNDS_MAX = 20_000;
/** Maximum number of arguments of a caller. */
const ARGUMENTS_MAX = 16;

// Tasks may replace these.
const now = performance.now.bind(performance);
const evaluate = eval;

/** Makes the text of each caller unique. */
let callerCount = 0;

/** Whether a function with this source may gain by {@linkcode optimizedEarly}, and stays stoppable. */
export function suitsEarlyOptimizing(source: string): boolean {
  return ARRAY_METHOD.test(source) && !LOOP.test(source) && !OTHER_CODE.test(source);
}

/** Returns a function that does the same as `fn`, and has V8 optimize that by the time which it takes. */
export function optimizedEarly(fn: Callable): Callable {
  let caller: Callable | undefined;
  let arity = 0;
  let longCalls = 0;
  let rounds = 0;
  return (...args) => { // hot: per task
    const start = now();
    const result = caller !== undefined && args.length === arity ? caller(rounds, args) : fn(...args);
    const ms = now() - start;
    rounds = ms < ROUNDS_MAX / ROUNDS_PER_MS ? (ms * ROUNDS_PER_MS) | 0 : ROUNDS_MAX;
    if (caller === undefined && ms >= SHORT_MS && ++longCalls >= CALLS_MIN && args.length <= ARGUMENTS_MAX) {
      arity = args.length;
      caller = callerOf(fn, arity);
      rounds = FIRST_ROUNDS;
    }
    return result;
  };
}

/** V8 inlines no call with a spread, and none in a text that other functions share. So this is evaluated. */
function callerOf(fn: Callable, arity: number): Callable {
  let args = "";
  for (let i = 0; i < arity; i++) args += `args[${i}],`;
  // The call is within the loop: V8 keeps a loop's optimized code even if that deoptimizes after the loop.
  // The `sourceURL` hides the caller from stacks and profiles.
  return evaluate(`"use strict";
    (fn) => (rounds, args) => {
      let result;
      for (; rounds >= 0; rounds--) if (rounds === 0) result = fn(${args});
      return result;
    }
    //# sourceURL=${import.meta.url}/${++callerCount}`)(fn);
}

/**
 * Enforces a time-out on a synchronous call, through `node:vm`. This also stops code without stop checks,
 * such as imported modules, but not code that runs after an `await`.
 */

import { Script } from "node:vm";

/** Name of the global through which the `vm` script calls the guarded function. */
const NAME = "dask_guarded_call";
/** The largest time-out that `node:vm` takes. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;

const NOTHING = (): unknown => undefined;
let call = NOTHING;
Object.defineProperty(globalThis, NAME, { value: () => call() });
const script = new Script(`${NAME}()`);
const run = script.runInThisContext.bind(script);
const now = performance.now.bind(performance);

/** The time-out of the running call. */
interface Guard {
  /** The deadline, as a `performance.now()` value. */
  readonly end: number;
  readonly onTimeout: () => Error;
}

let guard: Guard | undefined;

/**
 * Calls `fn`, and returns what it returns.
 *
 * @param onTimeout Returns the error to be thrown if it does not return within `milliseconds`.
 */
export function callWithin(milliseconds: number, fn: () => unknown, onTimeout: () => Error): unknown {
  if (milliseconds > MAX_TIMEOUT_MS) return fn();
  call = fn;
  guard = { end: now() + milliseconds, onTimeout };
  try {
    return run({ timeout: Math.max(1, Math.ceil(milliseconds)), displayErrors: false });
  } catch (error) {
    if ((error as { code?: unknown } | null)?.code === "ERR_SCRIPT_EXECUTION_TIMEOUT") throw onTimeout();
    throw error;
  } finally {
    call = NOTHING;
    guard = undefined;
  }
}

/**
 * Captures the current deadline, for code that must await something before it calls the task's function.
 * Returns a function that makes that call within the remaining time.
 */
export function callLater(): (fn: () => unknown) => unknown {
  const given = guard;
  if (given === undefined) return (fn) => fn();
  return (fn) => callWithin(given.end - now(), fn, given.onTimeout);
}

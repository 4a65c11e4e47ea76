/**
 * Attributes uncaught errors in timer callbacks to the task or plugin that set the timer. By the time Deno
 * reports such an error, its async context is gone, and listeners of `AbortSignal.timeout` run without any.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { clearImmediate, clearTimeout, setImmediate, setTimeout } from "node:timers";

type Callback = (this: unknown, ...args: unknown[]) => unknown;

// Captured at load time: the thread's own timers go through this module, and tasks may replace globals.
const { apply, defineProperty } = Reflect;

/**
 * Wraps the callbacks of all timers in this thread.
 *
 * @param origin Returns the task or plugin that the calling code belongs to.
 * @param watch Sees each new timer, and may return another callback for it.
 * @returns A function that returns the one whose callback threw `error`; undefined if it is unknown.
 */
export function trackTimerErrors<Who extends object>(
  origin: () => Who | undefined,
  watch?: (timer: object, callback: () => unknown) => (() => unknown) | undefined,
): (error: unknown) => Who | undefined {
  let last: { readonly who: Who | undefined; readonly error: unknown } | undefined;
  const noting = (callback: unknown, timer: object): unknown => {
    if (typeof callback !== "function") return callback;
    const who = origin();
    const call: Callback = function (...args) {
      try {
        return apply(callback, this, args);
      } catch (error) {
        last = { who: origin() ?? who, error };
        throw error;
      }
    };
    return watch?.(timer, call) ?? call;
  };
  wrapNodeTimers(noting);
  return (error) => {
    const found = last !== undefined && last.error === error ? last.who : origin();
    last = undefined;
    return found;
  };
}

/**
 * Applies `wrap` to the callback of every `node:timers` timer, which includes the global timers and those of
 * sockets and HTTP. The module's exports can't be replaced, so this intercepts the property in which a timer
 * stores its callback.
 */
function wrapNodeTimers(wrap: (callback: unknown, timer: object) => unknown): void {
  const timer = setTimeout(() => {}, 1);
  clearTimeout(timer);
  const immediate = setImmediate(() => {});
  clearImmediate(immediate);
  for (const [example, name] of [[timer, "_onTimeout"], [immediate, "_onImmediate"]] as const) {
    defineProperty(Object.getPrototypeOf(example), name, {
      configurable: true,
      set(this: object, callback: unknown) {
        // The descriptor has no prototype, as a task could have added `get` to `Object.prototype`.
        const own = {
          __proto__: null,
          value: wrap(callback, this),
          writable: true,
          configurable: true,
          enumerable: true,
        };
        defineProperty(this, name, own);
      },
    });
  }
}

/** Patches `AbortSignal.timeout` so that its listeners run in the async context of its caller. */
export function keepContextOfTimeouts(): void {
  const original = AbortSignal.timeout.bind(AbortSignal);
  const snapshot = AsyncLocalStorage.snapshot.bind(AsyncLocalStorage);
  AbortSignal.timeout = function timeout(...args) {
    const signal = original(...args);
    const controller = new AbortController();
    const inContext = snapshot();
    signal.addEventListener("abort", () => inContext(() => controller.abort(signal.reason)));
    return controller.signal;
  };
}

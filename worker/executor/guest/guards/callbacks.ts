/**
 * Notes whose callback threw. Deno calls those of timers without the context of the task that set them by the
 * time an error is told, and the listeners of `AbortSignal.timeout` without any.
 *
 * @module
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { clearImmediate, clearTimeout, setImmediate, setTimeout } from "node:timers";

type Callback = (this: unknown, ...args: unknown[]) => unknown;

// The thread's own timers go through this module, and tasks may replace what is global.
const { apply, defineProperty } = Reflect;

/**
 * Watches the callbacks of all timers of this thread.
 *
 * @param origin Returns whose code calls it.
 * @returns A function that returns whose callback threw `error`; undefined if that is not known.
 */
export function noteThrowers<Who extends object>(
  origin: () => Who | undefined,
): (error: unknown) => Who | undefined {
  let last: { readonly who: Who | undefined; readonly error: unknown } | undefined;
  const noting = (callback: unknown): unknown => {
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
    return call;
  };
  wrapNodeTimers(noting);
  keepContextOfTimeouts();
  return (error) => {
    const found = last !== undefined && last.error === error ? last.who : origin();
    last = undefined;
    return found;
  };
}

/**
 * Has `wrap` replace the callbacks of the timers of `node:timers`. The global timers are these, and sockets
 * and HTTP use them, too. What that module exports can't be replaced, but its timers keep their callback in a
 * property.
 */
function wrapNodeTimers(wrap: (callback: unknown) => unknown): void {
  const timer = setTimeout(() => {}, 1);
  clearTimeout(timer);
  const immediate = setImmediate(() => {});
  clearImmediate(immediate);
  for (const [example, name] of [[timer, "_onTimeout"], [immediate, "_onImmediate"]] as const) {
    defineProperty(Object.getPrototypeOf(example), name, {
      configurable: true,
      set(this: object, callback: unknown) {
        // Without a prototype, to which a task could have given a property such as `get`.
        const own = {
          __proto__: null,
          value: wrap(callback),
          writable: true,
          configurable: true,
          enumerable: true,
        };
        defineProperty(this, name, own);
      },
    });
  }
}

/** Has the signals of `AbortSignal.timeout` aborted in the context of the code that asked for them. */
function keepContextOfTimeouts(): void {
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

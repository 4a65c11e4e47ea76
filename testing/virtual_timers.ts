/**
 * Virtual timers and clocks for user code and tasks in a simulated cluster. While such a cluster exists, the
 * time globals are patched: code running inside it gets virtual time, and all other code gets real time.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock } from "../internal/async/clock.ts";

/** The virtual timers and randomness that simulated code uses. */
export interface Surroundings {
  /** The code's timers. */
  readonly timers: VirtualTimers;
  /** Replacement for `Math.random`. */
  random(): number;
}

const around = new AsyncLocalStorage<Surroundings>();

/** Calls `fn` with the virtual time of `surroundings`, which also applies across `await`. */
export function runIn<T>(surroundings: Surroundings, fn: () => T): T {
  return around.run(surroundings, fn);
}

/** Returns the virtual timers and randomness of the calling code; undefined outside a simulation. */
export function surroundings(): Surroundings | undefined {
  // Deno leaves the context of a task's `import()` in place for code that has none, such as the next test.
  return users === 0 ? undefined : around.getStore();
}

/** The timers of one program or task. */
export class VirtualTimers {
  /** The clock that drives the timers. */
  readonly clock: Clock;
  readonly #onFired: () => void;
  readonly #onStarted: () => void;
  readonly #pending = new Set<Timer>();
  #isStopped = false;

  /**
   * @param onFired Called when a timer fires.
   * @param onStarted Called when a timer is started.
   */
  constructor(clock: Clock, onFired: () => void, onStarted: () => void = () => {}) {
    this.clock = clock;
    this.#onFired = onFired;
    this.#onStarted = onStarted;
  }

  /** Whether any timer is pending. */
  get areRunning(): boolean {
    return this.#pending.size > 0;
  }

  /** Calls `callback` after `milliseconds`, once or repeatedly. */
  start(callback: () => void, milliseconds: number, isRepeated: boolean): Timer {
    const inContext = AsyncLocalStorage.snapshot();
    const timer: Timer = new Timer(() => {
      this.#pending.delete(timer);
      timer.cancel();
    });
    // Wait at least 1 ms, as real timers do. Otherwise a 0 ms timer that restarts itself would keep virtual
    // time from advancing.
    const least = Math.max(Number(milliseconds) || 0, 1);
    const next = () => {
      if (this.#isStopped) return;
      this.#pending.add(timer);
      timer.cancel = this.clock.timer(least, () => {
        this.#pending.delete(timer);
        if (isRepeated) next();
        this.#onFired();
        inContext(callback);
      });
    };
    next();
    this.#onStarted();
    return timer;
  }

  /** Cancels all timers. Timers started later never fire. */
  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#pending) timer.close();
  }
}

/** What `setTimeout` returns. */
class Timer {
  /** Cancels the currently scheduled firing. */
  cancel: () => void = () => {};
  /** Cancels the timer permanently. */
  readonly close: () => void;

  constructor(close: () => void) {
    this.close = close;
  }

  /** Does nothing: simulated code ends when it returns, regardless of pending timers. */
  ref(): this {
    return this;
  }

  /** Same as {@linkcode Timer.ref}. */
  unref(): this {
    return this;
  }
}

/** Number of open test clusters. */
let users = 0;
let restore = () => {};

/** Patches the time globals and `Math.random` for simulated code, until the result is disposed of. */
export function watchGlobals(): Disposable {
  if (users++ === 0) restore = replaceGlobals();
  let isOver = false;
  return {
    [Symbol.dispose]: () => {
      if (isOver) return;
      isOver = true;
      if (--users === 0) restore();
    },
  };
}

/** Patches the globals. Returns a function that restores them. */
function replaceGlobals(): () => void {
  type Start = (callback: (...args: unknown[]) => void, milliseconds?: number, ...args: unknown[]) => unknown;
  const timer = (isRepeated: boolean, real: Start): Start => (callback, milliseconds = 0, ...args) => {
    const timers = around.getStore()?.timers;
    if (timers === undefined) return real(callback, milliseconds, ...args);
    return timers.start(() => callback(...args), milliseconds, isRepeated);
  };
  const clear = (real: typeof clearTimeout) => (id: unknown): void => {
    if (id instanceof Timer) id.close();
    else real(id as number);
  };
  const stack = new DisposableStack();
  const replace = (owner: object, name: string, value: unknown): void => {
    const before = Object.getOwnPropertyDescriptor(owner, name);
    Object.defineProperty(owner, name, { value, writable: true, configurable: true });
    stack.defer(() => {
      if (before === undefined) Reflect.deleteProperty(owner, name);
      else Object.defineProperty(owner, name, before);
    });
  };
  replace(globalThis, "setTimeout", timer(false, setTimeout));
  replace(globalThis, "setInterval", timer(true, setInterval));
  replace(globalThis, "clearTimeout", clear(clearTimeout));
  replace(globalThis, "clearInterval", clear(clearInterval));
  replace(globalThis, "Date", virtualDate(Date));
  replace(Date.prototype, "constructor", Date); // some libraries recognize dates by their constructor
  replace(Math, "random", virtualRandom(Math.random));
  replace(performance, "now", virtualNow(performance.now.bind(performance)));
  replace(AbortSignal, "timeout", virtualTimeout(AbortSignal.timeout.bind(AbortSignal)));
  return () => stack.dispose();
}

function virtualDate(real: DateConstructor): DateConstructor {
  const now = () => {
    const clock = around.getStore()?.timers.clock;
    return clock === undefined ? real.now() : Math.floor(clock.time() * 1000);
  };
  return new Proxy(real, {
    apply: () => new real(now()).toString(),
    construct: (_, args, target) =>
      Reflect.construct(real, args.length === 0 ? [now()] : args, target) as object,
    get: (_, name) => name === "now" ? now : Reflect.get(real, name),
  });
}

function virtualRandom(real: () => number): () => number {
  return () => around.getStore()?.random() ?? real();
}

function virtualNow(real: () => number): () => number {
  return () => around.getStore()?.timers.clock.now() ?? real();
}

function virtualTimeout(real: (milliseconds: number) => AbortSignal): (milliseconds: number) => AbortSignal {
  return (milliseconds) => {
    const timers = around.getStore()?.timers;
    if (timers === undefined) return real(milliseconds);
    const controller = new AbortController();
    const abort = () => controller.abort(new DOMException("Signal timed out.", "TimeoutError"));
    timers.start(abort, milliseconds, false);
    return controller.signal;
  };
}

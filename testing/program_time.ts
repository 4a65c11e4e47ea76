/**
 * Timers and clocks of programs and tasks in a simulated cluster. While there is one, the globals for time
 * ask who calls them: code that runs in it gets virtual time, all other code the real one.
 *
 * @module
 */

import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock } from "../internal/async/clock.ts";

/** What code sees of the world. */
export interface Surroundings {
  /** Its timers. */
  readonly timers: Timers;
  /** From 0 to less than 1. */
  random(): number;
}

const around = new AsyncLocalStorage<Surroundings>();

/** Calls `fn`, to which time is that of `surroundings`, also after it has waited for something. */
export function runIn<T>(surroundings: Surroundings, fn: () => T): T {
  return around.run(surroundings, fn);
}

/** What the calling code sees; undefined if it is outside. */
export function surroundings(): Surroundings | undefined {
  return around.getStore();
}

/** The timers of one program or task. */
export class Timers {
  /** What measures them. */
  readonly clock: Clock;
  readonly #onFired: () => void;
  readonly #onStarted: () => void;
  readonly #pending = new Set<Timer>();
  #isStopped = false;

  /**
   * @param onFired Called when one has run out.
   * @param onStarted Called when one was started.
   */
  constructor(clock: Clock, onFired: () => void, onStarted: () => void = () => {}) {
    this.clock = clock;
    this.#onFired = onFired;
    this.#onStarted = onStarted;
  }

  /** Whether one runs. */
  get areRunning(): boolean {
    return this.#pending.size > 0;
  }

  /** Calls `callback` after that many milliseconds, or again and again. */
  start(callback: () => void, milliseconds: number, isRepeated: boolean): Timer {
    const inContext = AsyncLocalStorage.snapshot();
    const timer: Timer = new Timer(() => {
      this.#pending.delete(timer);
      timer.cancel();
    });
    // As with real ones: a timer of 0 ms that starts itself again must not stop the time.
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

  /** Ends all of them. What is started from now on never runs out. */
  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#pending) timer.close();
  }
}

/** What `setTimeout` returns. */
class Timer {
  /** Ends what is measured at the moment. */
  cancel: () => void = () => {};
  /** Ends it for good. */
  readonly close: () => void;

  constructor(close: () => void) {
    this.close = close;
  }

  /** A simulated program ends when it returns, whatever timers it has left. */
  ref(): this {
    return this;
  }

  /** Same as {@linkcode Timer.ref}. */
  unref(): this {
    return this;
  }
}

/** Clusters that are there. */
let users = 0;
let restore = () => {};

/** Has the globals ask who calls them, until the result is disposed of. */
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

/** Returns what undoes it. */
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
  replace(Date.prototype, "constructor", Date); // by which some libraries know a date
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

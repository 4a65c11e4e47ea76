/**
 * Tells how much of an asynchronous task's time is waiting, and how much is computing after an `await`.
 *
 * The thread's CPU clock gives the computing of all awaited tasks together. That is enough while they have
 * one function, because metrics are sums by function. While different functions overlap, promise hooks time
 * each continuation. They are not used otherwise, since they make an `await` six times as slow. Once they
 * have been on, Deno leaves it twice as slow in that thread, which is about 0.1 µs more.
 */

import process from "node:process";
import v8 from "node:v8"; // Deno has `promiseHooks` only on the default export
import type { TaskRun } from "./task_run.ts";

/** Minimum milliseconds between two readings of the CPU clock. A reading takes 15 µs. */
const READ_MS = 2;
/** Resolution of the CPU clock on Linux, in milliseconds. A short task can get a whole tick, or none. */
const TICK_MS = 10;
/** The hooks are paused for `PAUSE_MS` if they run `BURST` times within `BURST_MS`: they then cost 2 %. */
const BURST = 1000;
const BURST_MS = 20;
const PAUSE_MS = 1000;

const now = performance.now.bind(performance);
const threadCpuUsage = process.threadCpuUsage.bind(process);

/** Measures the asynchronous tasks of one thread. All times are in milliseconds. */
export class WaitMeter {
  readonly #origin: () => TaskRun | undefined;
  /** CPU time that no task has been charged for. */
  #uncharged = 0;
  #cpuTime = 0;
  #readAt = -Infinity;
  /** The function of the first task that was awaited since there was none. */
  #firstHash = "";
  #stopHooks: (() => void) | undefined = undefined;
  /** When the hooks were started; `Infinity` while they are off. They miss the awaits from before. */
  #hookedAt = Infinity;
  #pausedUntil = 0;
  #burstAt = 0;
  #burstCount = 0;
  /** The task whose continuation is running, and since when. */
  #resumed: TaskRun | undefined = undefined;
  #resumedAt = 0;

  /** `origin` returns the task that started the calling code. */
  constructor(origin: () => TaskRun | undefined) {
    this.#origin = origin;
  }

  /** Called before a task starts while others are awaited. */
  noteOverlap({ hash, start }: TaskRun): void {
    if (hash === this.#firstHash || this.#stopHooks !== undefined || start < this.#pausedUntil) return;
    this.#hookedAt = start;
    const hooks = { before: () => this.#beforeContinuation(), after: () => this.#afterContinuation() };
    this.#stopHooks = v8.promiseHooks.createHook(hooks) as () => void;
  }

  /** Keeps the synchronous work from `since` until now from being charged to the awaited tasks. */
  exclude(since: number): void {
    this.#uncharged -= now() - since;
  }

  /** Called when a task is awaited at `time`, and no other is. */
  noteFirst({ hash }: TaskRun, time: number): void { // hot: per task
    this.#firstHash = hash;
    if (time - this.#readAt >= READ_MS) this.#read(time);
    this.#uncharged = Math.min(Math.max(this.#uncharged, 0), TICK_MS);
  }

  /** Stops the hooks. Called when no task is awaited any more. */
  unhook(): void { // hot: per task
    this.#stopHooks?.();
    this.#stopHooks = this.#resumed = undefined;
    this.#hookedAt = Infinity;
  }

  /** Returns how long a task has not computed between `since` and `time`, when its promise settled. */
  waitOf(run: TaskRun, since: number, time: number): number { // hot: per task
    const rest = Math.max(time - since - run.resumedMs, 0);
    if (run.start >= this.#hookedAt) return rest;
    if (rest >= READ_MS && time - this.#readAt >= READ_MS) {
      this.#uncharged = Math.max(this.#uncharged + this.#read(time), 0);
    }
    const computed = Math.min(Math.max(this.#uncharged, 0), rest);
    this.#uncharged -= computed;
    return rest - computed;
  }

  /** Returns the CPU time since the last reading. */
  #read(time: number): number {
    const { user, system } = threadCpuUsage();
    const before = this.#cpuTime;
    this.#cpuTime = (user + system) / 1000;
    this.#readAt = time;
    return this.#cpuTime - before;
  }

  #beforeContinuation(): void {
    this.#resumed = this.#origin();
    this.#resumedAt = now();
  }

  #afterContinuation(): void {
    const time = now();
    if (this.#resumed !== undefined) {
      this.#resumed.resumedMs += time - this.#resumedAt;
      this.#uncharged -= time - this.#resumedAt;
      this.#resumed = undefined;
    }
    if (++this.#burstCount < BURST) return;
    if (time - this.#burstAt < BURST_MS) {
      this.#pausedUntil = time + PAUSE_MS;
      this.unhook();
    }
    this.#burstAt = time;
    this.#burstCount = 0;
  }
}

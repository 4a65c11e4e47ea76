/**
 * Enforces one limit on the starts of tasks. A ready task waits here until it gets a permit, and keeps the
 * permit until it leaves its worker.
 *
 * A task can start long after it got its permit, for example if all threads are busy. So a permit counts
 * against a rate until the task is known to have started, and for one period from that start. No period then
 * contains more real starts than the rate allows, even if delayed tasks start together.
 *
 * A journal stores one time for a rate, {@linkcode Limiter.resumesAt}, instead of all starts of a period.
 */

import { assert } from "../../../../internal/assert.ts";
import type { Rate } from "../../../../protocol/messages/types/task_limit.ts";
import { TaskQueue } from "../../model/task_collections.ts";
import type { LimitSpec } from "../../model/task_details.ts";
import type { TaskState } from "../../model/task_state.ts";

/** Seconds by which the even spacing of permits catches up, because timers are coarse and fire late. */
const CATCH_UP_SECONDS = 0.02;

/**
 * Seconds that are added to the period of a rate. A server counts when requests arrive, and the time from a
 * task's start to that arrival varies.
 */
const MARGIN_SECONDS = 0.05;

/** Permission for one run of a task. */
interface Permit {
  /** Time at which it was granted; `-Infinity` if an earlier scheduler granted it. */
  grantedAt: number;
  /** Whether the start of the run has been recorded. */
  hasStarted: boolean;
}

/** The state of one limit. Times are in seconds since the epoch. */
export class Limiter {
  readonly id: string;
  /** Ready tasks without a permit. */
  readonly waiting: TaskQueue = new TaskQueue();
  /** Time at which this limiter must be looked at again. Owned by `Limiters`. */
  dueAt = Infinity;
  /** Index in the heap of limiters. Owned by `Limiters`. */
  heapIndex = -1;
  readonly #permits = new Map<TaskState, Permit>();
  /** The different numbers that the tasks here ask for, by their text. All of them apply. */
  readonly #specs = new Map<string, { readonly spec: LimitSpec; tasks: number }>();
  /** Number of permits whose task is not known to have started. */
  #unstarted = 0;
  /** Times of the latest starts, in ascending order. */
  #starts: number[] = [];
  /** The largest count and the longest period of all rates so far, which bound the history that is needed. */
  #history: Rate = [0, 0];
  /** Earliest time of the next permit, so that starts are evenly spaced. */
  #nextAt = -Infinity;
  /** Time at which the next start would be due, if no two starts so far had been closer than even spacing. */
  #evenAt = -Infinity;
  /** The `resumesAt` of the previous scheduler, which stands for the starts that this one has not seen. */
  #restoredAt = -Infinity;

  constructor(id: string) {
    this.id = id;
  }

  /**
   * Time from which evenly spaced permits keep the rate, even if all starts so far are forgotten. It is later
   * than the next even permit if delayed tasks have started together.
   */
  get resumesAt(): number {
    return Math.max(this.#nextAt, this.#evenAt + MARGIN_SECONDS + this.#unstarted * this.#gap);
  }

  /** Continues from the {@linkcode Limiter.resumesAt} of the previous scheduler. */
  restore(resumesAt: number): void {
    this.#nextAt = this.#restoredAt = resumesAt;
  }

  /** Seconds between evenly spaced starts; 0 without a rate. */
  get #gap(): number {
    return this.rates.reduce((most, [count, seconds]) => Math.max(most, seconds / count), 0);
  }

  /** Number of tasks that wait or have a permit. */
  get size(): number {
    return this.waiting.size + this.#permits.size;
  }

  /** The tasks that have a permit. */
  get holders(): ReadonlyMap<TaskState, unknown> {
    return this.#permits;
  }

  /** The lowest concurrency that a task here asks for; `Infinity` for none. */
  get concurrency(): number {
    let least = Infinity;
    for (const { spec } of this.#specs.values()) least = Math.min(least, spec.concurrency ?? Infinity);
    return least;
  }

  /** The rates that the tasks here ask for. */
  get rates(): Rate[] {
    const rates: Rate[] = [];
    for (const { spec: { rate } } of this.#specs.values()) if (rate !== undefined) rates.push(rate);
    return rates;
  }

  /** Earliest time of the next permit; `Infinity` if a task must first start or end. */
  get opensAt(): number {
    if (this.#permits.size >= this.concurrency) return Infinity;
    let at = this.#nextAt;
    for (const [count, seconds] of this.rates) {
      const room = count - this.#unstarted;
      if (room <= 0) return Infinity;
      at = Math.max(at, (this.#starts.at(-room) ?? -Infinity) + seconds + MARGIN_SECONDS);
    }
    return at;
  }

  /** Time from which past starts no longer matter, so that a limiter without tasks can be dropped. */
  get expiresAt(): number {
    return Math.max((this.#starts.at(-1) ?? -Infinity) + this.#history[1] + MARGIN_SECONDS, this.#restoredAt);
  }

  /** Adds a ready task to the waiting ones. */
  add(ts: TaskState, spec: LimitSpec): void {
    assert(!this.#permits.has(ts), "A task waits for a permit that it already has");
    this.waiting.push(ts);
    const use = this.#specs.get(spec.numbers) ?? { spec, tasks: 0 };
    this.#specs.set(spec.numbers, use);
    if (use.tasks++ > 0 || spec.rate === undefined) return;
    this.#history = [Math.max(this.#history[0], spec.rate[0]), Math.max(this.#history[1], spec.rate[1])];
  }

  /** Gives a permit to the waiting task with the highest priority, if there is room. Returns that task. */
  grant(now: number): TaskState | undefined {
    const ts = this.waiting.peek();
    if (ts === undefined || this.opensAt > now) return undefined;
    this.#permit(ts, { grantedAt: now, hasStarted: false });
    this.#nextAt = Math.max(this.#nextAt, now - CATCH_UP_SECONDS) + this.#gap;
    return ts;
  }

  /** Gives a waiting task the permit that it had before a restart, whether or not there is room. */
  restorePermit(ts: TaskState, hasStarted: boolean): void {
    this.#permit(ts, { grantedAt: -Infinity, hasStarted });
  }

  #permit(ts: TaskState, permit: Permit): void {
    this.waiting.remove(ts);
    this.#permits.set(ts, permit);
    if (!permit.hasStarted) this.#unstarted++;
  }

  /** Whether a task has a permit, and its start has been recorded. */
  hasStarted(ts: TaskState): boolean {
    return this.#permits.get(ts)?.hasStarted === true;
  }

  /** Whether a task has its permit from before a restart. It may have run, and failed, during the outage. */
  isRestored(ts: TaskState): boolean {
    return this.#permits.get(ts)?.grantedAt === -Infinity;
  }

  /**
   * Records that a task started no later than `at`. A time before its permit is ignored, because it belongs
   * to an earlier run. Returns whether the start was recorded now.
   */
  noteStart(ts: TaskState, at: number): boolean {
    const permit = this.#permits.get(ts);
    if (permit === undefined || permit.hasStarted || !(at >= permit.grantedAt)) return false;
    permit.hasStarted = true;
    this.#unstarted--;
    this.#evenAt = Math.max(this.#evenAt, at) + this.#gap;
    const [most] = this.#history;
    this.#starts.splice(this.#starts.findLastIndex((other) => other <= at) + 1, 0, at);
    if (this.#starts.length > 2 * most) this.#starts.splice(0, this.#starts.length - most);
    return true;
  }

  /** Removes a task, whether it waits or has a permit. A permit without a recorded start is not counted. */
  remove(ts: TaskState, spec: LimitSpec): void {
    if (this.#permits.get(ts)?.hasStarted === false) this.#unstarted--;
    if (!this.#permits.delete(ts) && !this.waiting.remove(ts)) return;
    const use = this.#specs.get(spec.numbers);
    assert(use !== undefined, "The numbers of a task's limit are not recorded");
    if (--use.tasks === 0) this.#specs.delete(spec.numbers);
  }

  /** Shifts all times after the clock was set back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.dueAt -= seconds;
    this.#nextAt -= seconds;
    this.#evenAt -= seconds;
    this.#restoredAt -= seconds;
    this.#starts = this.#starts.map((at) => at - seconds);
    for (const permit of this.#permits.values()) permit.grantedAt -= seconds;
  }
}

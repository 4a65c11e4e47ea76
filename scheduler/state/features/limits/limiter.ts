/**
 * Enforces one limit on the starts of tasks. A ready task waits here until it gets a permit, and keeps the
 * permit until it leaves its worker.
 *
 * A task can start long after it got its permit, for example if all threads are busy. So a permit counts
 * against a rate until the task is known to have started, and for one period from that start. No period then
 * contains more real starts than the rate allows, even if delayed tasks start together.
 *
 * Running tasks can also borrow permits, one for each call that they make (`loan.ts`). Borrowers and waiting
 * tasks are served in the order of their priorities, so few tasks are half done at any time.
 *
 * A task or call can pause the limiter, for as long as a server has asked it to wait.
 *
 * A journal stores one time for a rate, {@linkcode Limiter.resumesAt}, instead of all starts of a period.
 */

import { assert } from "../../../../internal/assert.ts";
import { Heap } from "../../../../internal/collections/heap.ts";
import type { Rate } from "../../../../protocol/messages/types/task_limit.ts";
import { TaskQueue } from "../../model/records/task_collections.ts";
import type { LimitSpec } from "../../model/records/task_details.ts";
import { runsBefore, type TaskState } from "../../model/records/task_state.ts";
import type { Loan } from "./loan.ts";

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
  readonly #loans = new Set<Loan>();
  /** The loans that want another permit. */
  readonly #borrowers = new Heap<Loan>((left, right) => runsBefore(left.ts, right.ts));
  /** Number of permits that loans hold. */
  #lent = 0;
  /** Number of loans from before a restart whose permits are not known yet. They may be all. */
  #unknownLoans = 0;
  /** The different numbers that the tasks here ask for, by their text. All of them apply. */
  readonly #specs = new Map<string, { readonly spec: LimitSpec; tasks: number }>();
  /** Number of permits whose task or call is not known to have started. */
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
  #pausedUntil = -Infinity;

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

  /** End of the latest pause; `-Infinity` if there was none. */
  get pausedUntil(): number {
    return this.#pausedUntil;
  }

  /** Grants no permit before the time `until`. */
  pause(until: number): void {
    this.#pausedUntil = Math.max(this.#pausedUntil, until);
    this.#nextAt = Math.max(this.#nextAt, until);
  }

  /** Seconds between evenly spaced starts; 0 without a rate. */
  get #gap(): number {
    return this.rates.reduce((most, [count, seconds]) => Math.max(most, seconds / count), 0);
  }

  /** Number of tasks that wait, have a permit, or borrow permits. */
  get size(): number {
    return this.waiting.size + this.#permits.size + this.#loans.size;
  }

  /** Whether a task waits for a permit, for itself or for a call. */
  get hasDemand(): boolean {
    return this.waiting.size + this.#borrowers.size > 0;
  }

  /** Number of permits that tasks and calls hold. */
  get inUse(): number {
    return this.#permits.size + this.#lent;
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
    if (this.inUse >= this.concurrency || this.#unknownLoans > 0) return Infinity;
    let at = this.#nextAt;
    for (const [count, seconds] of this.rates) {
      const room = count - this.#unstarted;
      if (room <= 0) return Infinity;
      at = Math.max(at, (this.#starts.at(-room) ?? -Infinity) + seconds + MARGIN_SECONDS);
    }
    return at;
  }

  /** Time from which past starts and pauses no longer matter, so that an empty limiter can be dropped. */
  get expiresAt(): number {
    const lastStart = this.#starts.at(-1) ?? -Infinity;
    return Math.max(lastStart + this.#history[1] + MARGIN_SECONDS, this.#restoredAt, this.#pausedUntil);
  }

  /** Adds a ready task to the waiting ones. */
  add(ts: TaskState, spec: LimitSpec): void {
    assert(!this.#permits.has(ts), "A task waits for a permit that it already has");
    this.waiting.push(ts);
    this.#addSpec(spec);
  }

  #addSpec(spec: LimitSpec): void {
    const use = this.#specs.get(spec.numbers) ?? { spec, tasks: 0 };
    this.#specs.set(spec.numbers, use);
    if (use.tasks++ > 0 || spec.rate === undefined) return;
    this.#history = [Math.max(this.#history[0], spec.rate[0]), Math.max(this.#history[1], spec.rate[1])];
  }

  #removeSpec({ numbers }: LimitSpec): void {
    const use = this.#specs.get(numbers);
    assert(use !== undefined, "The numbers of a task's limit are not recorded");
    if (--use.tasks === 0) this.#specs.delete(numbers);
  }

  /**
   * Gives a permit to the waiting task or borrower with the highest priority, if there is room. Returns it.
   */
  grant(now: number): TaskState | Loan | undefined {
    if (!this.hasDemand || this.opensAt > now) return undefined;
    this.#nextAt = Math.max(this.#nextAt, now - CATCH_UP_SECONDS) + this.#gap;
    const [ts, loan] = [this.waiting.peek(), this.#borrowers.peek()];
    if (loan === undefined || (ts !== undefined && runsBefore(ts, loan.ts))) {
      this.#permit(ts as TaskState, { grantedAt: now, hasStarted: false });
      return ts;
    }
    this.changeLoan(loan, now, () => loan.granted++);
    return loan;
  }

  /** Adds a loan without permits. */
  addLoan(loan: Loan): void {
    this.#loans.add(loan);
    this.#addSpec(loan.spec);
    if (loan.run === null) this.#unknownLoans++;
  }

  /** Calls `change`, which changes the fields of a loan. The calls that it starts count as started `now`. */
  changeLoan(loan: Loan, now: number, change: () => void): void {
    const { held, unstarted, started } = loan;
    change();
    this.#lent += loan.held - held;
    this.#unstarted += loan.unstarted - unstarted;
    this.#recordStarts(loan.started - started, now);
    if (!loan.wantsPermit) this.#borrowers.remove(loan);
    else if (!this.#borrowers.has(loan)) this.#borrowers.push(loan);
  }

  /** Takes back the permits of a loan. Its calls may have just started, also those of an unknown loan. */
  removeLoan(loan: Loan, now: number): void {
    this.changeLoan(loan, now, () => loan.asked = loan.started = loan.ended = loan.granted);
    if (loan.run === null) {
      this.#unknownLoans--;
      const gap = this.#gap;
      if (gap > 0) this.restore(Math.max(this.#nextAt, now + gap + MARGIN_SECONDS));
    }
    this.#loans.delete(loan);
    this.#removeSpec(loan.spec);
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
    this.#recordStarts(1, at);
    return true;
  }

  #recordStarts(count: number, at: number): void {
    if (count === 0) return;
    this.#evenAt = Math.max(this.#evenAt, at) + count * this.#gap;
    const [starts, [most]] = [this.#starts, this.#history];
    const index = starts.findLastIndex((other) => other <= at) + 1;
    for (let i = 0; i < Math.min(count, most); i++) starts.splice(index + i, 0, at);
    if (starts.length > 2 * most) starts.splice(0, starts.length - most);
  }

  /** Removes a task, whether it waits or has a permit. A permit without a recorded start is not counted. */
  remove(ts: TaskState, spec: LimitSpec): void {
    if (this.#permits.get(ts)?.hasStarted === false) this.#unstarted--;
    if (this.#permits.delete(ts) || this.waiting.remove(ts)) this.#removeSpec(spec);
  }

  /** Shifts all times after the clock was set back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.dueAt -= seconds;
    this.#nextAt -= seconds;
    this.#evenAt -= seconds;
    this.#restoredAt -= seconds;
    this.#pausedUntil -= seconds;
    this.#starts = this.#starts.map((at) => at - seconds);
    for (const permit of this.#permits.values()) permit.grantedAt -= seconds;
  }
}

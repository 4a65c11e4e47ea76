/**
 * All limits on the starts of tasks and of their calls: finds a task's limiter and its loan, and knows when
 * each limiter may grant its next permit.
 */

import { Heap } from "../../../../internal/collections/heap.ts";
import { StringMap } from "../../../../internal/collections/string_map.ts";
import type { KeyedReport, PermitsUsed } from "../../../../protocol/messages/streams/running_tasks.ts";
import type { Check, Feature } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { callLimitOf, type LimitSpec } from "../../model/records/task_details.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import { settle } from "../../transitions/transitions.ts";
import { Limiter } from "./limiter.ts";
import { Loan } from "./loan.ts";

/** The limiters that have tasks, or whose past starts still count. */
export class Limiters implements Feature, Iterable<Limiter> {
  readonly #byId: Map<string, Limiter> = new StringMap();
  readonly #byTime = new Heap<Limiter>((left, right) => left.dueAt < right.dueAt);
  readonly #loans = new Map<TaskState, Loan>();
  readonly #m: SchedulerMachine;
  readonly #suspended: Pick<ReadonlySet<TaskState>, "has">;

  /** @param suspended The tasks that only disconnected clients need. */
  constructor(m: SchedulerMachine, suspended: Pick<ReadonlySet<TaskState>, "has">) {
    this.#m = m;
    this.#suspended = suspended;
  }

  /** Returns the time at which {@linkcode Limiters.grant} has something to do; `-Infinity` after a change. */
  deadline(): number { // hot: per task
    return this.#byTime.peek()?.dueAt ?? Infinity;
  }

  tick(now: number): void { // hot: per batch
    if (now < this.deadline()) return;
    this.#m.begin(`limit-${now}`, now);
    settle(this.#m); // grants the permits
  }

  /** Whether a task waits for a permit. */
  get hasWaiting(): boolean {
    return this.#byId.values().some(({ waiting }) => waiting.size > 0);
  }

  /** Returns the limiter of a task, if it exists. */
  of({ limit }: TaskState): Limiter | undefined { // hot: per task
    return limit === null ? undefined : this.#byId.get(limit.id);
  }

  /** Makes a ready task wait for a permit, unless it already does. */
  add(ts: TaskState, spec: LimitSpec): void {
    const limiter = this.#open(spec.id);
    if (!limiter.waiting.has(ts)) limiter.add(ts, spec);
  }

  /** Returns a limiter that is about to change. It is created if necessary. */
  #open(id: string): Limiter {
    const limiter = this.#byId.get(id) ?? new Limiter(id);
    this.#byId.set(id, limiter);
    this.#schedule(limiter, -Infinity);
    return limiter;
  }

  /** Handles a running task's report on its calls. */
  permitsUsed(ws: WorkerState, report: KeyedReport<PermitsUsed>): void {
    const ts = this.#m.tasks.get(report.key);
    if (ts?.processingOn !== ws) return;
    const known = this.#loans.get(ts);
    const loan = known?.run === report.run ? known : this.#beginLoan(ts, report.run);
    if (loan === undefined) return;
    const limiter = this.#open(loan.spec.id);
    limiter.changeLoan(loan, this.#m.now, () => loan.update(report));
    this.#store(limiter);
  }

  /**
   * Pauses the limit on a running task's calls, or else its own, until the time `until`. If that begins a
   * pause, returns the tasks that have a permit and may not have used it.
   */
  pause(ts: TaskState, until: number): TaskState[] {
    const spec = callLimitOf(ts) ?? ts.limit;
    if (spec === null) return [];
    const limiter = this.#open(spec.id);
    const wasPaused = limiter.pausedUntil > this.#m.now;
    limiter.pause(until);
    this.#store(limiter);
    return wasPaused
      ? []
      : [...limiter.holders.keys()].filter((one) => one !== ts && !limiter.hasStarted(one));
  }

  #beginLoan(ts: TaskState, run: string | null): Loan | undefined {
    this.endLoan(ts);
    const spec = callLimitOf(ts);
    if (spec === undefined) return undefined;
    const loan = new Loan(ts, spec, run);
    loan.isSuspended = this.#suspended.has(ts);
    this.#loans.set(ts, loan);
    this.#open(spec.id).addLoan(loan);
    return loan;
  }

  /** Takes back the permits that a task has borrowed, because its run has ended. */
  endLoan(ts: TaskState): void {
    const loan = this.#loans.get(ts);
    if (loan === undefined) return;
    this.#loans.delete(ts);
    this.#open(loan.spec.id).removeLoan(loan, this.#m.now);
  }

  /** Stops or resumes lending to a task that was suspended, or no longer is. */
  reviewLoan(ts: TaskState): void {
    const loan = this.#loans.get(ts);
    if (loan === undefined) return;
    this.#open(loan.spec.id).changeLoan(loan, this.#m.now, () => loan.isSuspended = this.#suspended.has(ts));
  }

  restorePermit(ts: TaskState, spec: LimitSpec, hasStarted: boolean): void {
    this.add(ts, spec);
    this.of(ts)?.restorePermit(ts, hasStarted);
    this.#beginLoan(ts, null);
  }

  restore(id: string, resumesAt: number): void {
    this.#open(id).restore(resumesAt);
  }

  noteStart(ts: TaskState, at: number): void {
    const limiter = this.of(ts);
    if (limiter?.noteStart(ts, at) !== true) return;
    this.#m.journal?.taskChanged(ts);
    this.#store(limiter);
    this.#schedule(limiter, -Infinity);
  }

  remove(ts: TaskState): void {
    const limiter = this.of(ts);
    if (limiter === undefined || ts.limit === null) return;
    this.endLoan(ts);
    limiter.remove(ts, ts.limit);
    this.#schedule(limiter, -Infinity);
  }

  /** Grants all permits that there is room for now. Tells the borrowers, and returns the other tasks. */
  grant(now: number): TaskState[] {
    const granted: TaskState[] = [];
    const loans = new Set<Loan>();
    while (this.deadline() <= now) {
      const limiter = this.#byTime.pop() as Limiter;
      const before = limiter.inUse;
      for (let next = limiter.grant(now); next !== undefined; next = limiter.grant(now)) {
        if (next instanceof Loan) loans.add(next);
        else granted.push(next);
      }
      if (limiter.inUse > before) this.#store(limiter);
      if (limiter.hasDemand) this.#schedule(limiter, limiter.opensAt);
      else if (limiter.size > 0) this.#schedule(limiter, Infinity);
      else if (limiter.expiresAt > now) this.#schedule(limiter, limiter.expiresAt);
      else {
        this.#byId.delete(limiter.id);
        this.#m.journal?.record("rate", [limiter.id], null);
      }
    }
    for (const { ts: { key, processingOn }, run, granted: count } of loans) {
      const message = { op: "permits-granted", key, run: run as string, granted: count } as const;
      this.#m.outbox.sendToWorker(processingOn as WorkerState, message);
    }
    return granted;
  }

  #store(limiter: Limiter): void {
    const { journal } = this.#m;
    if (journal === null || (limiter.rates.length === 0 && limiter.pausedUntil <= this.#m.now)) return;
    journal.recordLater("rate", [limiter.id], () => ({ nextAt: limiter.resumesAt }));
  }

  #schedule(limiter: Limiter, at: number): void {
    this.#byTime.remove(limiter);
    limiter.dueAt = at;
    this.#byTime.push(limiter);
  }

  setBack(seconds: number): void {
    for (const limiter of this) limiter.setBack(seconds);
  }

  validate(check: Check): void {
    for (const ts of this.#loans.keys()) {
      check(ts.state === State.PROCESSING, `"${ts.key}" borrows permits, but is not processing`);
    }
  }

  /** The limiters, oldest first. */
  [Symbol.iterator](): Iterator<Limiter> {
    return this.#byId.values();
  }
}

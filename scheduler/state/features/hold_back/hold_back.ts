/**
 * Holds back ready tasks that may not start yet. Every task passes this check before it is placed. A task is
 * held back for one of five reasons:
 *
 * - It is waiting out its retry delay (`../retries/`).
 * - It is suspended: only disconnected clients need it (`../disconnected_clients/`).
 * - It is a Python task, and its inputs are being copied to a worker that it can dial (`../reachability/`).
 * - It may not rerun, and the journal can't record its start (`../journal/`).
 * - Its limit has no room, or is paused (`../limits/`).
 *
 * Such a task is in the state `waiting`, and no worker has it.
 */

import type { KeyedReport, RetryAfter } from "../../../../protocol/messages/streams/running_tasks.ts";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { Check, Feature, HoldBackHooks } from "../../model/feature_hooks.ts";
import { lacksDirectInput } from "../../model/records/transfer_routes.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import type { SuspendedTasks } from "../disconnected_clients/suspended_tasks.ts";
import type { Limiters } from "../limits/limiters.ts";
import type { DirectCopies } from "../reachability/direct_copies.ts";
import type { Retries } from "../retries/retries.ts";

/** Combines the five reasons, so that the transitions ask one question. */
export class HoldBack implements HoldBackHooks, Feature {
  readonly #m: SchedulerMachine;
  readonly #retries: Retries;
  readonly #suspended: SuspendedTasks;
  readonly #limiters: Limiters;
  readonly #copies: DirectCopies;
  /** The tasks that wait until the journal can be written again. */
  readonly #unrecorded = new Set<TaskState>();

  constructor(
    m: SchedulerMachine,
    retries: Retries,
    suspended: SuspendedTasks,
    limiters: Limiters,
    copies: DirectCopies,
  ) {
    this.#m = m;
    this.#retries = retries;
    this.#suspended = suspended;
    this.#limiters = limiters;
    this.#copies = copies;
  }

  get isEmpty(): boolean {
    return this.#retries.size === 0 && this.#suspended.size === 0 && !this.#limiters.hasWaiting &&
      this.#copies.size === 0 && this.#unrecorded.size === 0;
  }

  mayStop(ts: TaskState): boolean { // hot: per task
    return ts.limit !== null || this.#retries.isDelayed(ts) || this.#suspended.has(ts) ||
      lacksDirectInput(ts) || this.#needsJournal(ts);
  }

  /** Whether commits fail, and the task needs one. If it were placed, it would block all other commands. */
  #needsJournal(ts: TaskState): boolean { // hot: per task
    return this.#m.journal?.refusal !== undefined && !ts.mayRerun;
  }

  stops(ts: TaskState): boolean { // hot: per task
    this.#copies.remove(ts);
    if (!this.mayStop(ts)) return false;
    const needsJournal = this.#needsJournal(ts);
    if (needsJournal && ts.state === State.WAITING) this.#unrecorded.add(ts);
    const isStopped = needsJournal || this.#retries.isDelayed(ts) || this.#suspended.has(ts) ||
      ts.waitingOn.size > 0 ||
      (lacksDirectInput(ts) && this.#copies.request(ts));
    if (!isStopped && ts.limit === null) return false;
    if (!isStopped && this.#limiters.of(ts)?.holders.has(ts) === true) return false;
    // A task that waits for a worker returns to the state `waiting`, and so comes here again.
    if (ts.state !== State.WAITING) this.#m.recommendations.add(ts, State.WAITING);
    else if (isStopped) this.#limiters.remove(ts);
    else if (ts.limit !== null) this.#limiters.add(ts, ts.limit);
    return true;
  }

  causeOf(ts: TaskState): ReturnType<HoldBackHooks["causeOf"]> {
    if (this.#suspended.has(ts)) return "suspended";
    if (this.#retries.isDelayed(ts)) return "retry-delay";
    if (this.#copies.has(ts)) return "direct-copies";
    if (this.#unrecorded.has(ts)) return "journal";
    const limiter = this.#limiters.of(ts);
    return limiter?.waiting.has(ts) === true ? limiter : undefined;
  }

  mayMove(ts: TaskState): boolean {
    // A task keeps its permit as it moves, so it must not have used that yet.
    const limiter = this.#limiters.of(ts);
    if (limiter !== undefined && (limiter.isRestored(ts) || limiter.pausedUntil > this.#m.now)) return false;
    return !this.#suspended.has(ts) && !this.#retries.isDelayed(ts) &&
      !this.#needsJournal(ts);
  }

  /** Handles a running task's report that a server has asked it to wait. */
  retryAfter(ws: WorkerState, { key, seconds }: KeyedReport<RetryAfter>): void {
    const m = this.#m;
    const ts = m.tasks.get(key);
    // The report of a task that was sent ahead can overtake the end of its input.
    if (ts === undefined || (ts.processingOn ?? ts.sentAheadTo) !== ws) return;
    this.#retries.delay(ts, m.now + seconds);
    const permitted = this.#limiters.pause(ts, m.now + seconds);
    recallAll(m, permitted.filter(({ state }) => state === State.PROCESSING));
    m.recommendAll(permitted.filter(({ state }) => state === State.QUEUED), State.WAITING);
  }

  review(): boolean { // hot: per task
    if (this.#unrecorded.size > 0 && this.#m.journal?.refusal === undefined) {
      this.#m.recommendAll([...this.#unrecorded].filter((ts) => ts.waitingOn.size === 0), State.PROCESSING);
      this.#unrecorded.clear();
      return true;
    }
    const isDue = this.#suspended.hasChanges || this.#limiters.deadline() <= this.#m.now;
    if (isDue) this.#review();
    return isDue;
  }

  #review(): void {
    const m = this.#m;
    const ready: TaskState[] = [];
    const sent: TaskState[] = [];
    for (const ts of this.#suspended.takeChanged()) {
      if (ts.processingOn !== null || ts.sentAheadTo !== null) {
        if (this.#suspended.has(ts)) sent.push(ts);
        this.#limiters.reviewLoan(ts);
      } else if (ts.state > State.RELEASED && ts.state < State.PROCESSING && ts.waitingOn.size === 0) {
        if (this.#suspended.has(ts)) this.#limiters.remove(ts);
        ready.push(ts); // `stops` decides anew
      }
    }
    recallAll(m, sent);
    m.recommendAll(ready.length > 0 ? ready : this.#limiters.grant(m.now), State.PROCESSING);
  }

  taskMoved(ts: TaskState, start: State): void { // hot: per transition
    const isUnderway = ts.state === State.WAITING || ts.state === State.QUEUED ||
      ts.state === State.PROCESSING;
    if (ts.state !== State.WAITING) this.#copies.remove(ts);
    if (this.#unrecorded.size > 0 && ts.state !== State.WAITING) this.#unrecorded.delete(ts);
    if (ts.state === State.FORGOTTEN) this.#retries.remove(ts);
    if (ts.limit !== null && start === State.PROCESSING) this.#limiters.endLoan(ts);
    if (ts.limit !== null && !isUnderway) {
      // If no start was reported, as for a cancelled task or a lost worker, the task may have just started.
      if (start === State.PROCESSING) this.#limiters.noteStart(ts, this.#m.now);
      // A task that no worker can run gives up its permit too, or it would block the others.
      this.#limiters.remove(ts);
    }
    if (this.#suspended.isActive && (start === State.RELEASED || !isUnderway)) {
      this.#suspended.touch(ts);
      for (const dts of ts.dependencies) this.#suspended.touch(dts);
    }
  }

  taskStarted(ts: TaskState, at: number): void {
    this.#limiters.noteStart(ts, at);
  }

  demandChanged(ts: TaskState): void { // hot: per task
    this.#suspended.touch(ts);
  }

  inputLost(ts: TaskState): void {
    this.#copies.remove(ts);
    this.#limiters.remove(ts);
  }

  /** Checks that exactly the right tasks are held back. */
  validate(check: Check): void {
    const m = this.#m;
    check(!this.#suspended.hasChanges, "changes of the suspended tasks are still pending");
    let suspended = 0;
    for (const ts of m.tasks.values()) {
      const isSuspended = this.#suspended.has(ts);
      const isPlaceable = ts.state === State.QUEUED || ts.state === State.NO_WORKER;
      const limiter = this.#limiters.of(ts);
      if (isSuspended) suspended++;
      check(
        isSuspended === this.#suspended.qualifies(ts),
        `"${ts.key}" is wrongly suspended, or wrongly not`,
      );
      check(!isSuspended || !isPlaceable, `"${ts.key}" is suspended, but waits for a worker`);
      if (ts.limit === null) continue;
      check(ts.sentAheadTo === null, `"${ts.key}" was sent ahead of its limit`);
      check(
        (limiter?.holders.has(ts) ?? false) === (ts.state === State.QUEUED || ts.state === State.PROCESSING),
        `"${ts.key}" must have a permit if and only if it is queued or processing`,
      );
    }
    check(suspended === this.#suspended.size, "a forgotten task is suspended");
    for (const { id, waiting, holders, opensAt, dueAt } of this.#limiters) {
      for (const ts of holders.keys()) {
        check(m.tasks.get(ts.key) === ts, `forgotten "${ts.key}" has a permit`);
      }
      for (const ts of waiting.values()) {
        const isReady = ts.state === State.WAITING && ts.waitingOn.size === 0;
        check(isReady && !this.#suspended.has(ts), `"${ts.key}" waits for a permit that it could not use`);
      }
      check(waiting.size === 0 || dueAt <= opensAt + 1e-6, `limit "${id}" is not woken when it has room`);
    }
  }
}

function recallAll(m: SchedulerMachine, sent: readonly TaskState[]): void {
  for (const [ws, tasks] of Map.groupBy(sent, (ts) => ts.processingOn ?? ts.sentAheadTo as WorkerState)) {
    recall(m, ws, tasks);
  }
}

/** Asks a worker to give back those of `tasks` that it has not started. The others run to their end. */
function recall(m: SchedulerMachine, ws: WorkerState, tasks: readonly TaskState[]): void {
  const { stimulusId: stimulus_id, outbox } = m;
  if (ws.pool.runtime === "deno") {
    const keys: Key[] = tasks.map(({ key }) => key);
    return outbox.sendToWorker(ws, { op: "recall-tasks", keys, stimulus_id });
  }
  for (const ts of tasks) {
    if (!ws.recalled.has(ts)) ws.addRecalled(ts, null);
    outbox.sendToWorker(ws, { op: "steal-request", key: ts.key, stimulus_id });
  }
}

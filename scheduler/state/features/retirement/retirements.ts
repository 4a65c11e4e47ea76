/**
 * Drains workers before they leave (`distributed/scheduler.py`, `retire_workers`). A draining worker gets no
 * more tasks, and `draining.ts` replicates its results to other workers.
 */

import { assert } from "../../../../internal/assert.ts";
import { CLOSES_ANYWAY } from "../../../../protocol/messages/requests/membership.ts";
import type { Address, WorkerStatus } from "../../../../protocol/messages/types/field_validators.ts";
import { removeWorker } from "../../handlers/worker_membership.ts";
import { changeStatus } from "../../handlers/worker_stimuli.ts";
import type { Check, Feature, RetirementHooks } from "../../model/feature_hooks.ts";
import type { Afterwards, SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { Retire, RetireOptions } from "../../model/stimulus.ts";
import { poolOf } from "../../model/records/task_classification.ts";
import type { TaskState } from "../../model/records/task_state.ts";
import {
  describeWorker,
  type WorkerDescription,
  type WorkerState,
} from "../../model/records/worker_state.ts";
import { isPossibleWorker, possibleWorkers } from "../../placement/constraints.ts";
import { ReplicaRetrySchedule } from "../../replicas/replica_retry_schedule.ts";
import { settle } from "../../transitions/transitions.ts";
import { checkDraining, hostsActors, type Retirement, type Round } from "./draining.ts";
import { ReplicaRequests } from "./replica_requests.ts";
import { workersToRetire } from "./workers_to_close.ts";

/** A request that waits for workers to be retired. */
interface RetireRequest {
  /** Options of the request. */
  readonly options: RetireOptions;
  /** Id of the stimulus that made the request. */
  readonly stimulusId: string;
  /** Workers that are not drained yet. */
  readonly waiting: Set<WorkerState>;
  /** Workers that were retired. */
  readonly retired: Record<Address, WorkerDescription>;
}

/** The workers that are being drained, and the requests that wait for them. */
export class Retirements implements RetirementHooks, Feature, Iterable<Retirement> {
  readonly #m: SchedulerMachine;
  readonly #byWorker = new Map<WorkerState, Retirement>();
  /** By `ask` id. */
  readonly #requests = new Map<number, RetireRequest>();

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  /** Starts to drain workers. All of them stop taking tasks and replicas before the first one is checked. */
  retire({ ask, options, stimulusId }: Retire): void {
    const m = this.#m;
    const chosen = workersToRetire(m, options);
    m.emit({ event: "retire-begun", workers: chosen.map(({ address }) => address), stimulusId });
    if (chosen.length === 0) return m.answer(ask, { op: "retire", workers: {} });
    assert(!this.#requests.has(ask), () => `Two retire requests have the id ${ask}`);
    this.#requests.set(ask, { options, stimulusId, waiting: new Set(chosen), retired: {} });
    for (const ws of chosen) this.drain(ws, stimulusId);
  }

  drain(ws: WorkerState, stimulusId: string): void {
    const m = this.#m;
    assert(m.workers.get(ws.address) === ws, "Cannot drain a worker that is not registered");
    const isThorough = stimulusId.startsWith(CLOSES_ANYWAY);
    const known = this.#byWorker.get(ws);
    if (known !== undefined) {
      known.isThorough ||= isThorough;
      return;
    }
    this.#byWorker.set(ws, {
      worker: ws,
      previous: ws.status === "paused" ? "paused" : "running",
      stimulusId,
      asked: new ReplicaRequests(),
      isThorough,
      pausedChecks: 0,
      isLogged: false,
      checkAt: 0,
      renewal: new ReplicaRetrySchedule(),
    });
    changeStatus(m, ws, "closing_gracefully");
    assert(!ws.pool.running.has(ws), "A draining worker is still in the running set");
    sendStatus(m, ws, "closing_gracefully", stimulusId);
  }

  has(ws: WorkerState): boolean {
    return this.#byWorker.has(ws);
  }

  isDrained(ws: WorkerState): boolean { // hot: per task
    return ws.status === "closing_gracefully" && !this.has(ws);
  }

  mustRunElsewhere(ts: TaskState, ws: WorkerState): boolean { // hot: per task
    return this.isDrained(ws) && wouldBeLost(this.#m, ts);
  }

  isToFetch(ts: TaskState, ws: WorkerState): boolean {
    if (this.#byWorker.size === 0) return false;
    return ts.whoHas.list.some((holder) => this.#byWorker.get(holder)?.asked.receiverOf(ts) === ws);
  }

  fetched(ts: TaskState, ws: WorkerState): void { // hot: per copy
    if (this.#byWorker.size === 0) return;
    for (const holder of ts.whoHas) {
      const asked = this.#byWorker.get(holder)?.asked;
      if (asked?.receiverOf(ts) === ws) asked.delete(ts);
    }
  }

  /**
   * Returns whether a worker's reported status is only remembered. A draining worker reports "running" or
   * "paused" if it has not yet received the retirement notice. It must not get tasks then, and its replicas
   * must not count as safe.
   */
  postponesStatus(ws: WorkerState, status: WorkerStatus): boolean {
    const retirement = this.#byWorker.get(ws);
    if (retirement === undefined || (status !== "running" && status !== "paused")) return false;
    retirement.previous = status;
    return true;
  }

  /** Returns the time of the next check of a draining worker. */
  deadline(): number { // hot: per batch
    if (this.#byWorker.size === 0) return Infinity;
    let next = Infinity;
    for (const { checkAt, renewal } of this) {
      next = Math.min(next, renewal.at, this.#m.replicasChanged ? checkAt : Infinity);
    }
    return next;
  }

  /**
   * Checks the draining workers. Clears `replicasChanged`, unless a check that it calls for is not due yet.
   */
  tick(now: number): void { // hot: per batch
    const isPostponed = this.#byWorker.size > 0 && this.#checkAll(now);
    this.#m.replicasChanged &&= isPostponed;
  }

  /**
   * Requests missing replicas, and ends the retirements that are decided. Returns whether a check must wait.
   */
  #checkAll(now: number): boolean {
    const m = this.#m;
    const round: Round = { retirements: this.#byWorker, receivers: new Map() };
    let isPostponed = false;
    for (const retirement of [...this]) {
      if (retirement.worker.hasLeft) {
        settle(m, this.#finish(retirement, 0));
      } else if (now >= retirement.renewal.at || (m.replicasChanged && now >= retirement.checkAt)) {
        const stuck = checkDraining(m, retirement, round, now);
        if (stuck !== null) settle(m, this.#finish(retirement, stuck));
      } else {
        isPostponed = true;
      }
    }
    return isPostponed;
  }

  /**
   * Removes a drained worker immediately; tasks that finish on it later run again on other workers. A worker
   * that can't be drained keeps running.
   *
   * @param stuck Number of results that no other worker can take; 0 if the worker is drained or has left.
   */
  #finish(retirement: Retirement, stuck: number): Afterwards {
    const m = this.#m;
    const { worker, stimulusId } = retirement;
    assert(
      this.#byWorker.delete(worker),
      () => `Worker ${worker.address} finished draining, but was not retiring`,
    );
    retirement.asked.clear();
    m.begin(stimulusId, m.now);
    m.journal?.holdCommands(); // the worker may close only when the journal lists the new replicas
    if (stuck > 0) keepRunning(m, retirement, stuck);
    let afterwards: Afterwards = undefined;
    for (const [ask, request] of [...this.#requests]) {
      if (!request.waiting.delete(worker)) continue;
      if (stuck === 0) afterwards = release(m, worker, request) ?? afterwards;
      if (request.waiting.size > 0) continue;
      this.#requests.delete(ask);
      m.answer(ask, { op: "retire", workers: request.retired });
      m.extensions.logEvent(m, ["all"], {
        action: "retire-workers",
        retired: Object.keys(request.retired),
        stimulus_id: request.stimulusId,
      });
    }
    return afterwards;
  }

  setBack(seconds: number): void {
    for (const retirement of this) {
      retirement.checkAt -= seconds;
      retirement.renewal.at -= seconds;
    }
  }

  validate(check: Check): void {
    for (const [ask, { waiting }] of this.#requests) {
      check(waiting.size > 0 && waiting.isSubsetOf(this.#byWorker), `retire request ${ask} would never end`);
    }
    const coming = new Map<WorkerState, number>();
    for (const { asked } of [...this, this.#m.features.directCopies]) {
      for (const [, { receiver, bytes }] of asked) coming.set(receiver, (coming.get(receiver) ?? 0) + bytes);
    }
    for (const ws of this.#m.workers.values()) {
      const bytes = coming.get(ws) ?? 0;
      check(
        bytes === ws.incomingBytes,
        `worker ${ws.address} must take over ${bytes} bytes, but ${ws.incomingBytes} are recorded`,
      );
    }
  }

  /** The retirements, oldest first. */
  [Symbol.iterator](): Iterator<Retirement> {
    return this.#byWorker.values();
  }
}

/** Gives up on draining a worker that has `stuck` results which no other worker can take. */
function keepRunning(m: SchedulerMachine, { worker, stimulusId, previous }: Retirement, stuck: number): void {
  assert(
    !worker.hasLeft,
    () => `Worker ${worker.address} has left, but still has results that can't be copied elsewhere`,
  );
  const reason = worker.programCount > 0
    ? "the program of a detached job can't be moved"
    : hostsActors(worker)
    ? "actors can't be moved"
    : m.features.reachability.reason(worker);
  const event = { event: "retire-refused", worker: worker.address, stuck, stimulusId } as const;
  m.emit(reason === undefined ? event : { ...event, reason });
  m.extensions.logEvent(m, [worker.address], { action: "could-not-retire", stimulus_id: stimulusId });
  // Restore the worker's previous status. The scheduler updates its own record when the worker confirms.
  sendStatus(m, worker, previous, stimulusId);
}

function sendStatus(m: SchedulerMachine, ws: WorkerState, status: WorkerStatus, stimulusId: string): void {
  m.outbox.sendToWorker(ws, { op: "worker-status-change", status, stimulus_id: stimulusId });
}

function release(m: SchedulerMachine, ws: WorkerState, request: RetireRequest): Afterwards {
  const { options: { closeWorkers = false, remove = true }, stimulusId } = request;
  assert(!(ws.address in request.retired), () => `Worker ${ws.address} is retired twice by one request`);
  request.retired[ws.address] = describeWorker(ws);
  let afterwards: Afterwards = undefined;
  const isMember = !ws.hasLeft;
  if (isMember && remove) {
    m.begin(stimulusId, m.now);
    afterwards = removeWorker(m, ws, { expected: true, departure: "retired", close: closeWorkers });
  } else if (isMember && closeWorkers) {
    m.outbox.sendToWorker(ws, { op: "close", reason: "scheduler-close-worker" });
  }
  const close = isMember && !remove && closeWorkers;
  m.emit({ event: "worker-retired", worker: ws.address, close, stimulusId });
  m.extensions.logEvent(m, [ws.address], { action: "retired", stimulus_id: stimulusId });
  return afterwards;
}

/**
 * Maximum number of a task's transitive inputs that are searched for a scattered value. A task with more
 * inputs is assumed to depend on a scattered value.
 */
const SEARCHED_MAX = 1000;

/**
 * Whether a task that finished on a drained worker must run again elsewhere. Its result will be lost when the
 * worker leaves. If the task depends on a scattered value, that value may be released by then, so the result
 * could not be recomputed. If the task is an actor, its state would be lost.
 */
function wouldBeLost(m: SchedulerMachine, ts: TaskState): boolean {
  return (ts.isActor || dependsOnScatteredValue(ts)) && hasOtherWorker(m, ts);
}

/** Whether a task depends on a scattered value, directly or not. */
function dependsOnScatteredValue(ts: TaskState): boolean {
  const found = new Set([ts]);
  for (const task of found) { // also visits tasks added during the loop
    if (task.isData || found.size > SEARCHED_MAX) return true;
    for (const input of task.dependencies) found.add(input);
  }
  return false;
}

/**
 * Whether some worker that is not retiring may run a task. Paused workers count, too, because a worker may
 * pause briefly after it takes over the results of a retiring worker.
 */
function hasOtherWorker(m: SchedulerMachine, ts: TaskState): boolean {
  const { running, workers } = poolOf(ts);
  return (possibleWorkers(m, ts) ?? running).size > 0 ||
    workers.some((ws) => ws.status === "paused" && isPossibleWorker(m, ts, ws));
}

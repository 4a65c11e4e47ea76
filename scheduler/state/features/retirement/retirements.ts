/**
 * Drains workers before they leave (`distributed/active_memory_manager.py`, `RetireWorker`, and
 * `distributed/scheduler.py`, `retire_workers`, `workers_to_close`).
 *
 * A draining worker gets no more tasks, and its results are replicated to other workers. Missing replicas are
 * requested again periodically, from the same receiver while that one is running: the receiver may have
 * dropped a replica together with a task that needed it.
 */

import { assert } from "../../../../internal/assert.ts";
import { sum } from "../../../../internal/sum.ts";
import { StringSet } from "../../../../internal/collections/string_map.ts";
import type { Address, WorkerStatus } from "../../../../protocol/messages/types/field_validators.ts";
import { CLOSES_ANYWAY } from "../../../../protocol/messages/requests/membership.ts";
import { ReplicaRequests } from "./replica_requests.ts";
import { AcquireReplicasBatch } from "../../replicas/acquire_replicas_batch.ts";
import type { Afterwards, SchedulerMachine } from "../../model/scheduler_machine.ts";
import { isActorOf, removeWorker } from "../../handlers/worker_membership.ts";
import type { Pool } from "../../model/worker_pool.ts";
import { memoryUsed } from "../../model/worker_memory.ts";
import { Receivers } from "../../replicas/receivers.ts";
import { Renewal } from "../../replicas/replica_retry_schedule.ts";
import type { DownscaleOptions, Retirement, RetireOptions, RetireRequest } from "../../model/retirement.ts";
import type { Retire } from "../../model/stimulus.ts";
import type { TaskState } from "../../model/task_state.ts";
import { changeStatus } from "../../handlers/worker_stimuli.ts";
import { factsOf, type WorkerState } from "../../model/worker_state.ts";

/**
 * Seconds between two checks of a draining worker: `perResult` for each result that still has to be copied,
 * but no less than `least` and no more than `most`.
 */
const CHECK_INTERVAL = { perResult: 0.0025, least: 0.01, most: 0.5 };

/**
 * How long draining waits for a receiving worker that has paused to spill to disk: the seconds between two
 * checks, and the maximum number of checks.
 */
const PAUSED = { seconds: 0.1, checks: 100 };

/** The outcome of draining a worker: it is drained, or it can't be. */
export interface Outcome {
  /** The record of the worker's retirement. */
  readonly retirement: Retirement;
  /** Number of results that no other worker can take; 0 if the worker is drained or has left. */
  readonly stuck: number;
}

/** Starts to drain workers. All of them stop taking tasks and replicas before the first one is checked. */
export function retire(m: SchedulerMachine, { ask, options, stimulusId }: Retire): void {
  const chosen = workersToRetire(m, options);
  m.emit({ event: "retire-begun", workers: chosen.map(({ address }) => address), stimulusId });
  if (chosen.length === 0) return m.answer(ask, { op: "retire", workers: {} });
  assert(!m.retireRequests.has(ask), () => `Two retire requests have the id ${ask}`);
  m.retireRequests.set(ask, { options, stimulusId, waiting: new Set(chosen), retired: {} });
  for (const ws of chosen) drainWorker(m, ws, stimulusId);
}

/** Starts to drain one worker: it gets no more tasks, and other workers replicate its results. */
export function drainWorker(m: SchedulerMachine, ws: WorkerState, stimulusId: string): void {
  assert(m.workers.get(ws.address) === ws, "Cannot drain a worker that is not registered");
  const isThorough = stimulusId.startsWith(CLOSES_ANYWAY);
  const known = m.retirements.get(ws);
  if (known !== undefined) {
    known.isThorough ||= isThorough;
    return;
  }
  m.retirements.set(ws, {
    worker: ws,
    previous: ws.status === "paused" ? "paused" : "running",
    stimulusId,
    asked: new ReplicaRequests(),
    isThorough,
    pausedChecks: 0,
    isLogged: false,
    checkAt: 0,
    renewal: new Renewal(),
  });
  changeStatus(m, ws, "closing_gracefully");
  assert(!ws.pool.running.has(ws), "A draining worker is still in the running set");
  sendStatus(m, ws, "closing_gracefully", stimulusId);
}

function sendStatus(m: SchedulerMachine, ws: WorkerState, status: WorkerStatus, stimulusId: string): void {
  m.outbox.sendToWorker(ws, { op: "worker-status-change", status, stimulus_id: stimulusId });
}

/** Time of the next check of draining workers, in seconds since the epoch; `Infinity` if none is due. */
export function retirementDeadline(m: SchedulerMachine): number { // hot: per batch
  if (m.retirements.size === 0) return Infinity;
  let next = Infinity;
  for (const { checkAt, renewal } of m.retirements.values()) {
    next = Math.min(next, renewal.at, m.replicasChanged ? checkAt : Infinity);
  }
  return next;
}

/** Requests missing replicas. Yields the workers that are drained, and those that can't be drained. */
export function* drainedWorkers(m: SchedulerMachine, now: number): IterableIterator<Outcome> {
  let isLate = false;
  const receivers = new Map<Pool, Receivers>(); // filled lazily, as most checks need no new receiver
  for (const retirement of [...m.retirements.values()]) {
    if (retirement.worker.hasLeft) {
      yield { retirement, stuck: 0 };
    } else if (now >= retirement.renewal.at || (m.replicasChanged && now >= retirement.checkAt)) {
      const stuck = checkDraining(m, retirement, receivers, now);
      if (stuck !== null) yield { retirement, stuck };
    } else {
      isLate = true;
    }
  }
  m.replicasChanged &&= isLate;
}

/**
 * Checks a draining worker. Returns null while replication is in progress, else the number of results that no
 * other worker can take.
 */
function checkDraining(
  m: SchedulerMachine,
  retirement: Retirement,
  receivers: Map<Pool, Receivers>,
  now: number,
): number | null {
  const { worker, asked, renewal, stimulusId } = retirement;
  assert(!worker.hasLeft, () => `Cannot drain worker ${worker.address}: it has left`);
  assert(
    m.retirements.get(worker) === retirement,
    "A worker is being drained after its retirement has ended",
  );
  assert(!worker.pool.running.has(worker), "A draining worker is back in the running set");
  const isRenewal = now >= renewal.at;
  // Forget the requests for results that were released meanwhile. Otherwise they would count as missing
  // replicas, and lengthen the delay before requests are repeated.
  if (isRenewal) { for (const [ts] of asked) if (!ts.whoHas.has(worker)) asked.delete(ts); }
  const asksAgain = isRenewal && renewal.renew(now, asked.size);
  // Called only for its side effect, which is to expire old records of failed fetches.
  m.reach.isFullyConnected(now);
  const requests = new AcquireReplicasBatch();
  let unsafe = 0;
  let stuck = 0;
  let lacksReceiver = false;
  for (const ts of worker.hasWhat) {
    assert(ts.whoHas.has(worker), "A draining worker holds a result that does not list it as a holder");
    if (isActorOf(ts, worker)) {
      unsafe++;
      stuck++;
      continue;
    }
    if (isSafe(ts)) {
      if (asked.receiverOf(ts) !== undefined) retirement.pausedChecks = 0;
      asked.delete(ts);
      continue;
    }
    unsafe++;
    const before = asked.receiverOf(ts);
    const isAsked = before !== undefined && canTake(m, before, ts);
    const receiver = isAsked ? before : chooseReceiver(m, retirement, ts, receivers);
    if (receiver === undefined) {
      lacksReceiver = true;
      stuck++;
      continue;
    }
    if (!isAsked || asksAgain) requests.add(receiver, ts);
  }
  assert(
    stuck <= unsafe,
    "A draining worker has more results that can't be copied than results that need copying",
  );
  // If no worker can take a result, it may be worth waiting for a paused worker. Receiving replicas can
  // itself make a worker pause briefly.
  const mayWait = retirement.isThorough || asked.size > 0;
  const waits = mayWait && lacksReceiver && retirement.pausedChecks < PAUSED.checks &&
    m.workers.values().some(({ pool, status }) => pool === worker.pool && status === "paused");
  if (lacksReceiver && isRenewal) retirement.pausedChecks++;
  if (!lacksReceiver && retirement.isThorough) retirement.pausedChecks = 0;
  if (stuck > 0 && !waits && (!retirement.isThorough || stuck === unsafe)) return stuck;
  requests.send(m, stimulusId);
  if (!retirement.isLogged || unsafe === 0) {
    m.emit({ event: "worker-retiring", worker: worker.address, unsafe });
  }
  retirement.isLogged = true;
  if (unsafe === 0) return 0;
  if (waits) renewal.at = Math.min(renewal.at, now + PAUSED.seconds);
  retirement.checkAt = now +
    Math.min(Math.max(unsafe * CHECK_INTERVAL.perResult, CHECK_INTERVAL.least), CHECK_INTERVAL.most);
  return null;
}

/**
 * Removes a drained worker immediately; tasks that finish on it later run again on other workers. A worker
 * that can't be drained keeps running.
 */
export function finishRetirement(m: SchedulerMachine, { retirement, stuck }: Outcome): Afterwards {
  const { worker, stimulusId, previous } = retirement;
  assert(
    m.retirements.delete(worker),
    () => `Worker ${worker.address} finished draining, but was not retiring`,
  );
  retirement.asked.clear();
  m.begin(stimulusId, m.now);
  m.journal?.holdCommands(); // the worker may close only when the journal lists the new replicas
  if (stuck > 0) {
    assert(
      !worker.hasLeft,
      () => `Worker ${worker.address} has left, but still has results that can't be copied elsewhere`,
    );
    const reason = hostsActors(worker) ? "actors can't be moved" : m.reach.reason(worker);
    const event = { event: "retire-refused", worker: worker.address, stuck, stimulusId } as const;
    m.emit(reason === undefined ? event : { ...event, reason });
    m.extensions.logEvent(m, [worker.address], { action: "could-not-retire", stimulus_id: stimulusId });
    // Restore the worker's previous status. The scheduler updates its own record when the worker confirms.
    sendStatus(m, worker, previous, stimulusId);
  }
  let afterwards: Afterwards = undefined;
  for (const [ask, request] of [...m.retireRequests]) {
    if (!request.waiting.delete(worker)) continue;
    if (stuck === 0) afterwards = release(m, worker, request) ?? afterwards;
    if (request.waiting.size > 0) continue;
    m.retireRequests.delete(ask);
    m.answer(ask, { op: "retire", workers: request.retired });
    m.extensions.logEvent(m, ["all"], {
      action: "retire-workers",
      retired: Object.keys(request.retired),
      stimulus_id: request.stimulusId,
    });
  }
  return afterwards;
}

function release(m: SchedulerMachine, ws: WorkerState, request: RetireRequest): Afterwards {
  const { options: { closeWorkers = false, remove = true }, stimulusId } = request;
  assert(!(ws.address in request.retired), () => `Worker ${ws.address} is retired twice by one request`);
  request.retired[ws.address] = factsOf(ws);
  let afterwards: Afterwards = undefined;
  const isMember = !ws.hasLeft;
  if (isMember && remove) {
    m.begin(stimulusId, m.now);
    afterwards = removeWorker(m, ws, { expected: true, close: closeWorkers });
  } else if (isMember && closeWorkers) {
    m.outbox.sendToWorker(ws, { op: "close", reason: "scheduler-close-worker" });
  }
  const close = isMember && !remove && closeWorkers;
  m.emit({ event: "worker-retired", worker: ws.address, close, stimulusId });
  m.extensions.logEvent(m, [ws.address], { action: "retired", stimulus_id: stimulusId });
  return afterwards;
}

/** Whether an actor lives on a worker. Its state can't be moved, so the worker has to stay. */
function hostsActors(ws: WorkerState): boolean {
  for (const ts of ws.hasWhat) if (isActorOf(ts, ws)) return true;
  return false;
}

/** Whether a worker is not about to leave. */
export function stays({ status }: WorkerState): boolean {
  return status === "running" || status === "paused";
}

/** Whether a worker that is not leaving holds a replica. */
function isSafe(ts: TaskState): boolean {
  for (const ws of ts.whoHas) if (stays(ws)) return true;
  return false;
}

/** Whether a worker is running, and can fetch a replica of the result. */
function canTake(m: SchedulerMachine, ws: WorkerState, ts: TaskState): boolean {
  return ws.pool.running.has(ws) && m.reach.canHave(ws, ts);
}

/**
 * Chooses and records the worker that receives a result: a worker that is already fetching it, or else the
 * one that uses the least memory (`_find_recipient`). Bytes that are still on their way to a worker count as
 * used memory. Otherwise all draining workers would choose the same receiver.
 */
function chooseReceiver(
  m: SchedulerMachine,
  { worker: { pool }, asked }: Retirement,
  ts: TaskState,
  byPool: Map<Pool, Receivers>,
): WorkerState | undefined {
  const fits = (ws: WorkerState) => ws.pool === pool && !ts.whoHas.has(ws) && canTake(m, ws, ts);
  for (const holder of ts.whoHas) {
    const chosen = m.retirements.get(holder)?.asked.receiverOf(ts);
    if (chosen === undefined || !fits(chosen)) continue;
    asked.set(ts, chosen, 0);
    return chosen;
  }
  let receivers = byPool.get(pool);
  if (receivers === undefined) {
    receivers = new Receivers(pool.running, (ws) => memoryUsed(ws, m.memoryMeasure) + ws.incomingBytes);
    byPool.set(pool, receivers);
  }
  const [found] = receivers.choose(1, ts.size, fits);
  if (found === undefined) return undefined;
  assert(!found.hasLeft, "A removed worker was chosen to receive a replica");
  asked.set(ts, found, ts.size);
  return found;
}

/**
 * Returns the workers that the options name, or those that are cheapest to close.
 *
 * @throws {TypeError} If the options contradict each other.
 */
export function workersToRetire(m: SchedulerMachine, options: RetireOptions): WorkerState[] {
  checkRetireOptions(options);
  const { workers, names } = options;
  if (names !== undefined) {
    return [...new Set(names.flatMap((name) => m.workersByName.named(name) ?? []))];
  }
  const addresses = workers ?? workersToClose(m, options);
  return [...new StringSet(addresses)].flatMap((address) => m.workers.get(address as Address) ?? []);
}

/**
 * Validates the options for retiring workers.
 *
 * @throws {TypeError} If the options contradict each other, or `workers` or `names` is not an array.
 */
export function checkRetireOptions({ workers, names, n, target, minimum, memoryRatio }: RetireOptions): void {
  for (const list of [workers, names]) {
    if (list !== undefined && !Array.isArray(list)) {
      throw new TypeError("Cannot retire workers: workers and names must be arrays of strings");
    }
  }
  if (workers !== undefined && names !== undefined) {
    throw new TypeError("Cannot retire workers by both address and name: pass either workers or names");
  }
  if ((workers ?? names) !== undefined && (n ?? target ?? minimum ?? memoryRatio) !== undefined) {
    throw new TypeError("Cannot retire workers: name the workers or give a number, but not both");
  }
}

/** Returns the workers that are cheapest to close: idle ones first, then those that hold the fewest bytes. */
export function workersToClose(m: SchedulerMachine, options: DownscaleOptions): Address[] {
  const { minimum = 0 } = options;
  const total = m.workers.size;
  const wanted = options.n ?? (options.target === undefined ? undefined : total - options.target);
  const n = wanted === undefined ? undefined : Math.max(wanted, 0);
  const candidates = [...m.workers.values()]
    .filter((ws) => ws.longRunning.size === 0 && !m.extensions.needsWorker(ws))
    .sort(byCost);
  let limit = sum(candidates, (ws) => ws.memoryLimit);
  // A worker without a memory limit can take all results; Dask counts it as able to take none.
  let unlimited = candidates.filter((ws) => ws.memoryLimit === 0).length;
  const mayGoByMemory = n === undefined || options.memoryRatio !== undefined;
  const needed = (options.memoryRatio ?? 2) * sum(candidates, (ws) => ws.nbytes);
  const chosen: Address[] = [];
  for (const ws of candidates) {
    if (n === undefined && ws.processing.size > 0) break;
    if (total - chosen.length - 1 < minimum) break;
    if (ws.isMakingGraphs || hostsActors(ws)) continue;
    limit -= ws.memoryLimit;
    if (ws.memoryLimit === 0) unlimited--;
    const isWanted = chosen.length < (n ?? 0);
    if (!isWanted && !(mayGoByMemory && (unlimited > 0 || limit >= needed))) break;
    chosen.push(ws.address);
  }
  return chosen;
}

function byCost(left: WorkerState, right: WorkerState): number {
  const busy = Number(left.processing.size > 0) - Number(right.processing.size > 0);
  return busy !== 0 ? busy : left.nbytes - right.nbytes;
}

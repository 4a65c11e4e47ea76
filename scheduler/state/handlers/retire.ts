/**
 * Empties workers before they leave (`distributed/active_memory_manager.py`, `RetireWorker`, and
 * `distributed/scheduler.py`, `retire_workers`, `workers_to_close`).
 *
 * A worker that is being emptied gets no more tasks, and its results are copied to other workers. Missing
 * copies are requested again from time to time, from the same receiver while it runs: it may have dropped a
 * copy together with a task that needed it.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { sum } from "../../../internal/sum.ts";
import { TextSet } from "../../../internal/collections/text_map.ts";
import type { Address, WorkerStatus } from "../../../protocol/messages/types/common.ts";
import { CLOSES_ANYWAY } from "../../../protocol/messages/requests/membership.ts";
import { AskedCopies } from "../model/asked_copies.ts";
import { CopyRequests } from "./copy_requests.ts";
import type { Afterwards, SchedulerMachine } from "../model/machine.ts";
import { isActorOf, removeWorker } from "./membership.ts";
import type { Pool } from "../model/pool.ts";
import { memoryUsed } from "../model/memory.ts";
import { Receivers } from "./receivers.ts";
import { Renewal } from "../model/renewal.ts";
import type { DownscaleOptions, Retirement, RetireOptions, RetireRequest } from "../model/retirement.ts";
import type { Retire } from "../model/stimulus.ts";
import type { TaskState } from "../model/task_state.ts";
import { changeStatus } from "./worker_stimuli.ts";
import { factsOf, type WorkerState } from "../model/worker_state.ts";

/** Seconds between two checks of the copies: seconds per result, minimum and maximum. */
const LOOK = { perResult: 0.0025, least: 0.01, most: 0.5 };

/** A worker pauses while it writes to disk. Seconds between looks whether it goes on, and how many. */
const PAUSED = { seconds: 0.1, looks: 100 };

/** A worker that is empty or can't be emptied. */
export interface Outcome {
  /** The retirement. */
  readonly retirement: Retirement;
  /** Number of results that no other worker can hold; 0 if it is empty or has left. */
  readonly stuck: number;
}

/** Begins to empty workers. All of them stop taking tasks and copies before the first one is checked. */
export function retire(m: SchedulerMachine, { ask, options, stimulusId }: Retire): void {
  const chosen = workersToRetire(m, options);
  m.tell({ event: "retire-begun", workers: chosen.map(({ address }) => address), stimulusId });
  if (chosen.length === 0) return m.answer(ask, { op: "retire", workers: {} });
  assert(!m.retireRequests.has(ask), () => `Two requests to retire workers have the number ${ask}`);
  m.retireRequests.set(ask, { options, stimulusId, waiting: new Set(chosen), retired: {} });
  for (const ws of chosen) emptyWorker(m, ws, stimulusId);
}

/** Lets a worker take no more tasks, and others copy its results. */
export function emptyWorker(m: SchedulerMachine, ws: WorkerState, stimulusId: string): void {
  assert(m.workers.get(ws.address) === ws, "A worker is to be emptied that is not registered");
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
    asked: new AskedCopies(),
    isThorough,
    pausedLooks: 0,
    isTold: false,
    lookAt: 0,
    renewal: new Renewal(),
  });
  changeStatus(m, ws, "closing_gracefully");
  assert(!ws.pool.running.has(ws), "A worker is to be emptied, and goes on taking tasks");
  tellStatus(m, ws, "closing_gracefully", stimulusId);
}

function tellStatus(m: SchedulerMachine, ws: WorkerState, status: WorkerStatus, stimulusId: string): void {
  m.outbox.tellWorker(ws, { op: "worker-status-change", status, stimulus_id: stimulusId });
}

/**
 * Time of the next check of workers that are being emptied, in seconds since the epoch; `Infinity` if never.
 */
export function retirementDeadline(m: SchedulerMachine): number { // hot: per batch
  if (m.retirements.size === 0) return Infinity;
  let next = Infinity;
  for (const { lookAt, renewal } of m.retirements.values()) {
    next = Math.min(next, renewal.at, m.hasReplicaNews ? lookAt : Infinity);
  }
  return next;
}

/** Requests missing copies. Yields workers that are empty, and workers that can't be emptied. */
export function* emptiedWorkers(m: SchedulerMachine, now: number): IterableIterator<Outcome> {
  let isLate = false;
  const receivers = new Map<Pool, Receivers>(); // made when a result needs one, which most looks don't find
  for (const retirement of [...m.retirements.values()]) {
    if (retirement.worker.hasLeft) {
      yield { retirement, stuck: 0 };
    } else if (now >= retirement.renewal.at || (m.hasReplicaNews && now >= retirement.lookAt)) {
      const stuck = look(m, retirement, receivers, now);
      if (stuck !== null) yield { retirement, stuck };
    } else {
      isLate = true;
    }
  }
  m.hasReplicaNews &&= isLate;
}

/** Returns null while copies are being made, else the number of results that no other worker can hold. */
function look(
  m: SchedulerMachine,
  retirement: Retirement,
  receivers: Map<Pool, Receivers>,
  now: number,
): number | null {
  const { worker, asked, renewal, stimulusId } = retirement;
  assert(!worker.hasLeft, () => `Worker ${worker.address} has left, and is to be emptied`);
  assert(m.retirements.get(worker) === retirement, "A worker is emptied after its retirement has ended");
  assert(!worker.pool.running.has(worker), "A worker takes tasks again while it is being emptied");
  const isRenewal = now >= renewal.at;
  // Results that were released meanwhile would count as missing, and put off the next request.
  if (isRenewal) { for (const [ts] of asked) if (!ts.whoHas.has(worker)) asked.delete(ts); }
  const asksAgain = isRenewal && renewal.renew(now, asked.size);
  m.reach.isWhole(now); // forgets what has ended
  const requests = new CopyRequests();
  let unsafe = 0;
  let stuck = 0;
  let isHomeless = false;
  for (const ts of worker.hasWhat) {
    assert(ts.whoHas.has(worker), "A worker is to hand over a copy that the task does not know of");
    if (isActorOf(ts, worker)) {
      unsafe++;
      stuck++;
      continue;
    }
    if (isSafe(ts)) {
      if (asked.receiverOf(ts) !== undefined) retirement.pausedLooks = 0;
      asked.delete(ts);
      continue;
    }
    unsafe++;
    const before = asked.receiverOf(ts);
    const isAsked = before !== undefined && canTake(m, before, ts);
    const receiver = isAsked ? before : chooseReceiver(m, retirement, ts, receivers);
    if (receiver === undefined) {
      isHomeless = true;
      stuck++;
      continue;
    }
    if (!isAsked || asksAgain) requests.add(receiver, ts);
  }
  assert(stuck <= unsafe, "A result has no place to go, and needs none");
  // The copies themselves can have their receiver pause for a moment.
  const isPatient = retirement.isThorough || asked.size > 0;
  const waits = isPatient && isHomeless && retirement.pausedLooks < PAUSED.looks &&
    m.workers.values().some(({ pool, status }) => pool === worker.pool && status === "paused");
  if (isHomeless && isRenewal) retirement.pausedLooks++;
  if (!isHomeless && retirement.isThorough) retirement.pausedLooks = 0;
  if (stuck > 0 && !waits && (!retirement.isThorough || stuck === unsafe)) return stuck;
  requests.send(m, stimulusId);
  if (!retirement.isTold || unsafe === 0) {
    m.tell({ event: "worker-retiring", worker: worker.address, unsafe });
  }
  retirement.isTold = true;
  if (unsafe === 0) return 0;
  if (waits) renewal.at = Math.min(renewal.at, now + PAUSED.seconds);
  retirement.lookAt = now + Math.min(Math.max(unsafe * LOOK.perResult, LOOK.least), LOOK.most);
  return null;
}

/**
 * Removes an empty worker in the same turn; tasks that finish on it later run again on other workers. A
 * worker that can't be emptied keeps running.
 */
export function finishRetirement(m: SchedulerMachine, { retirement, stuck }: Outcome): Afterwards {
  const { worker, stimulusId, previous } = retirement;
  assert(m.retirements.delete(worker), () => `Worker ${worker.address} is empty, and was not to be emptied`);
  retirement.asked.clear();
  m.begin(stimulusId, m.now);
  if (stuck > 0) {
    assert(!worker.hasLeft, () => `Worker ${worker.address} can't be emptied, for it has left`);
    const reason = hostsActors(worker) ? "actors can't be moved" : m.reach.reason(worker);
    const event = { event: "retire-refused", worker: worker.address, stuck, stimulusId } as const;
    m.tell(reason === undefined ? event : { ...event, reason });
    m.extensions.logEvent(m, [worker.address], { action: "could-not-retire", stimulus_id: stimulusId });
    // The scheduler's own view changes when the worker confirms.
    tellStatus(m, worker, previous, stimulusId);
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
    m.outbox.tellWorker(ws, { op: "close", reason: "scheduler-close-worker" });
  }
  const close = isMember && !remove && closeWorkers;
  m.tell({ event: "worker-retired", worker: ws.address, close, stimulusId });
  m.extensions.logEvent(m, [ws.address], { action: "retired", stimulus_id: stimulusId });
  return afterwards;
}

/** Whether an actor lives on a worker. It keeps its state there, so the worker has to stay. */
function hostsActors(ws: WorkerState): boolean {
  for (const ts of ws.hasWhat) if (isActorOf(ts, ws)) return true;
  return false;
}

/** Whether a worker is not about to leave. */
export function stays({ status }: WorkerState): boolean {
  return status === "running" || status === "paused";
}

/** Whether a worker that stays holds a copy. */
function isSafe(ts: TaskState): boolean {
  for (const ws of ts.whoHas) if (stays(ws)) return true;
  return false;
}

/** Whether a worker can be asked for a copy. */
function canTake(m: SchedulerMachine, ws: WorkerState, ts: TaskState): boolean {
  return ws.pool.running.has(ws) && m.reach.canHave(ws, ts);
}

/**
 * Notes and returns the worker that gets a result anyway, or the one that uses least memory
 * (`_find_recipient`). What is on its way counts: else all workers that leave would choose the same.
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
    receivers = new Receivers(pool.running, (ws) => memoryUsed(ws, m.memoryMeasure) + ws.comingBytes);
    byPool.set(pool, receivers);
  }
  const [found] = receivers.choose(1, ts.size, fits);
  if (found === undefined) return undefined;
  assert(!found.hasLeft, "A worker is to take results after it has left");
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
  return [...new TextSet(addresses)].flatMap((address) => m.workers.get(address as Address) ?? []);
}

/**
 * @throws {TypeError} If the options contradict each other, or name workers by something else than a list.
 */
export function checkRetireOptions({ workers, names, n, target, minimum, memoryRatio }: RetireOptions): void {
  for (const list of [workers, names]) {
    if (list !== undefined && !Array.isArray(list)) {
      throw new TypeError("Cannot retire workers: they are named by a list of texts");
    }
  }
  if (workers !== undefined && names !== undefined) {
    throw new TypeError("Cannot retire workers by address and by name at once: give one of them");
  }
  if ((workers ?? names) !== undefined && (n ?? target ?? minimum ?? memoryRatio) !== undefined) {
    throw new TypeError("Cannot retire workers: those that are named can't be chosen by number, too");
  }
}

/** Returns the workers that are cheapest to close: idle ones first, then those that hold least. */
export function workersToClose(m: SchedulerMachine, options: DownscaleOptions): Address[] {
  const { minimum = 0 } = options;
  const total = m.workers.size;
  const wanted = options.n ?? (options.target === undefined ? undefined : total - options.target);
  const n = wanted === undefined ? undefined : Math.max(wanted, 0);
  const candidates = [...m.workers.values()]
    .filter((ws) => ws.longRunning.size === 0 && !m.extensions.needsWorker(ws))
    .sort(byCost);
  let limit = sum(candidates, (ws) => ws.memoryLimit);
  // One without a limit can take all results; in Dask it counts as one that can take none.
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

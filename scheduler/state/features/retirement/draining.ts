/**
 * Replicates the results of a draining worker (`distributed/active_memory_manager.py`, `RetireWorker`).
 * Missing replicas are requested again periodically, from the same receiver while that one is running: the
 * receiver may have dropped a replica together with a task that needed it.
 */

import { assert } from "../../../../internal/assert.ts";
import type { WorkerStatus } from "../../../../protocol/messages/types/field_validators.ts";
import { isActorOf } from "../../handlers/worker_membership.ts";
import { isExpendable } from "../../model/records/kept_inputs.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { TaskState } from "../../model/records/task_state.ts";
import { memoryUsed } from "../../model/records/worker_memory.ts";
import type { WorkerPool } from "../../model/records/worker_pool.ts";
import { stays, type WorkerState } from "../../model/records/worker_state.ts";
import { AcquireReplicasBatch } from "../../replicas/acquire_replicas_batch.ts";
import { Receivers } from "../../replicas/receivers.ts";
import type { ReplicaRetrySchedule } from "../../replicas/replica_retry_schedule.ts";
import type { ReplicaRequests } from "./replica_requests.ts";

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

/** A worker that is being drained. */
export interface Retirement {
  /** The worker. */
  readonly worker: WorkerState;
  /** Status to restore if the worker can't be drained. */
  previous: WorkerStatus;
  /** Id of the stimulus that started the retirement. */
  readonly stimulusId: string;
  /** The worker that was asked to fetch each result. */
  readonly asked: ReplicaRequests;
  /**
   * Whether the worker will close even if it can't be drained completely. If true, every result that can be
   * moved is moved, and draining waits for paused workers to resume so that they can receive results.
   */
  isThorough: boolean;
  /**
   * Number of periodic checks that found a result for which no receiver was available. It is reset when a
   * requested replica arrives. If `isThorough` is true, it is also reset when all results have a receiver.
   */
  pausedChecks: number;
  /** Whether the `worker-retiring` event was emitted. */
  isLogged: boolean;
  /** Earliest time of the next check after replicas have changed, in seconds since the epoch. */
  checkAt: number;
  /** Schedule for repeating the requests for missing replicas. */
  readonly renewal: ReplicaRetrySchedule;
}

/** What the checks of all draining workers in one batch share. */
export interface Round {
  /** The workers that are being drained. */
  readonly retirements: ReadonlyMap<WorkerState, Retirement>;
  /** Filled lazily, as most checks need no new receiver. */
  readonly receivers: Map<WorkerPool, Receivers>;
}

/**
 * Checks a draining worker. Returns null while replication is in progress, else the number of results that no
 * other worker can take.
 */
export function checkDraining(
  m: SchedulerMachine,
  retirement: Retirement,
  round: Round,
  now: number,
): number | null {
  const { worker, asked, renewal, stimulusId } = retirement;
  assert(!worker.hasLeft, () => `Cannot drain worker ${worker.address}: it has left`);
  assert(
    round.retirements.get(worker) === retirement,
    "A worker is being drained after its retirement has ended",
  );
  assert(!worker.pool.running.has(worker), "A draining worker is back in the running set");
  if (worker.programCount > 0 && !retirement.isThorough) return worker.programCount;
  const isRenewal = now >= renewal.at;
  // Forget the requests for results that were released meanwhile. Otherwise they would count as missing
  // replicas, and lengthen the delay before requests are repeated.
  if (isRenewal) { for (const [ts] of asked) if (!ts.whoHas.has(worker)) asked.delete(ts); }
  const asksAgain = isRenewal && renewal.renew(now, asked.size);
  // Called only for its side effect, which is to expire old records of failed fetches.
  m.features.reachability.isFullyConnected(now);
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
    const before = asked.receiverOf(ts);
    const isAsked = before !== undefined && canTake(m, before, ts);
    const receiver = isAsked ? before : chooseReceiver(m, retirement, ts, round);
    if (receiver === undefined && isExpendable(ts)) continue;
    unsafe++;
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

/** Whether an actor lives on a worker. Its state can't be moved, so the worker has to stay. */
export function hostsActors(ws: WorkerState): boolean {
  for (const ts of ws.hasWhat) if (isActorOf(ts, ws)) return true;
  return false;
}

/** Whether a worker that is not leaving holds a replica. */
function isSafe(ts: TaskState): boolean {
  for (const ws of ts.whoHas) if (stays(ws)) return true;
  return false;
}

/** Whether a worker is running, and can fetch a replica of the result. */
function canTake(m: SchedulerMachine, ws: WorkerState, ts: TaskState): boolean {
  return ws.pool.running.has(ws) && m.features.reachability.canHave(ws, ts);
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
  { retirements, receivers: byPool }: Round,
): WorkerState | undefined {
  const fits = (ws: WorkerState) => ws.pool === pool && !ts.whoHas.has(ws) && canTake(m, ws, ts);
  for (const holder of ts.whoHas) {
    const chosen = retirements.get(holder)?.asked.receiverOf(ts);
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

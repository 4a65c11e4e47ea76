/**
 * Copies results between workers on request: `replicate` adds replicas for speed and safety, and `rebalance`
 * moves them to even out memory use (`distributed/scheduler.py`). Workers fetch from each other.
 */

import { StringSet } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { CopyReply } from "../../../protocol/messages/requests/coordination.ts";
import { AcquireReplicasBatch } from "../../state/replicas/acquire_replicas_batch.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import { isOnlyRelayed } from "../../state/model/records/transfer_routes.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { Receivers } from "../../state/replicas/receivers.ts";
import { ReplicaRetrySchedule } from "../../state/replicas/replica_retry_schedule.ts";
import { dropReplicas } from "../../state/dispatch/worker_accounting.ts";
import { LATER, RequestError } from "../../state/model/extension_requests.ts";
import { stays, type WorkerState } from "../../state/model/records/worker_state.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { loseCopy } from "../../state/handlers/worker_stimuli.ts";
import { planMoves, type RebalanceLimits } from "./rebalance.ts";

/** Base timeout: seconds without a new replica after which a request fails. */
const TIMEOUT_SECONDS = 30;
/**
 * Seconds added to the timeout per MB of the largest result. This is generous, because a worker that holds a
 * result shares its bandwidth among many receivers.
 */
const TIMEOUT_SECONDS_PER_MB = 1;
/**
 * If a job lacks at most this number of replicas, all its results are checked whenever replicas change. A
 * larger job is checked in full only when its fetch commands are due to be repeated.
 */
const FULL_SCAN_MAX = 1000;

/** The transfers of one `replicate` or `rebalance` request. */
interface CopyJob {
  readonly ask: number;
  /** For each result, the workers that still have to fetch it. */
  readonly receivers: Map<TaskState, Set<WorkerState>>;
  /** Total bytes initially assigned to each receiver. */
  readonly bytes: ReadonlyMap<WorkerState, number>;
  /** For each result, the workers that drop it once it is copied. */
  readonly senders: Map<TaskState, Set<WorkerState>>;
  /** For each result, the receivers that failed to fetch it. */
  readonly refused: Map<TaskState, Set<WorkerState>>;
  /** Results that could not be copied, with the reason. */
  readonly failed: Map<TaskState, string>;
  /** Results to check in the next scan: their last replica arrived, or a receiver failed. */
  readonly tried: Set<TaskState>;
  /** Seconds to wait for the next replica; scaled to the largest result. */
  readonly timeout: number;
  /** Deadline for the next replica, in seconds since the epoch. */
  until: number;
  /** When to repeat the fetch commands for missing replicas. */
  readonly renewal: ReplicaRetrySchedule;
  /** The reply to send if all transfers succeed. */
  readonly success: CopyReply | null;
}

/** Handles `replicate` and `rebalance`. */
export class Replication implements Extension {
  readonly #jobs = new Map<number, CopyJob>();
  /**
   * Bytes that open jobs have assigned to each worker, so that concurrent requests choose different workers.
   */
  readonly #incomingBytes = new Map<WorkerState, number>();
  readonly #limits: RebalanceLimits;

  /** @param limits Memory thresholds for `rebalance`. */
  constructor(limits: RebalanceLimits) {
    this.#limits = limits;
  }

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    replicate: (m, { keys, n, workers: names, delete: isDeleting }, ask) => {
      const workers = new Set(runningAmong(m, names));
      const count = Math.min(n ?? workers.size, workers.size);
      if (count < 1) {
        throw new RequestError(
          "ValueError",
          'Can not use replicate to delete data: "n" is below 1, or no eligible worker is running',
        );
      }
      const tasks = keys.map((key) => m.tasks.get(key));
      const missing = keys.filter((_, i) => tasks[i]?.state !== State.MEMORY);
      if (missing.length > 0) return failure(missing);
      const receivers = new Map<TaskState, Set<WorkerState>>();
      const pools = m.pools.map((pool) => {
        const members = workers.values().filter((ws) => ws.pool === pool);
        return {
          pool,
          candidates: new Receivers(members, (ws) => ws.nbytes + (this.#incomingBytes.get(ws) ?? 0)),
        };
      });
      for (const ts of new Set(tasks as TaskState[])) {
        const holders = [...ts.whoHas].filter((ws) => workers.has(ws));
        if (holders.length > count && isDeleting) drop(m, ts, holders.sort(byLoad).slice(count));
        const [holder] = ts.whoHas; // prefer receivers with the holder's runtime
        const chosen = new Set<WorkerState>();
        const fits = (ws: WorkerState) => workers.has(ws) && !ts.whoHas.has(ws) && !chosen.has(ws);
        const lacking = () => count - holders.length - chosen.size;
        for (const job of this.#jobs.values()) { // first count the workers that are already fetching it
          if (lacking() <= 0) break;
          // Skip `rebalance` jobs, because moving a result adds no replica.
          if (job.senders.has(ts)) continue;
          for (const ws of job.receivers.get(ts) ?? []) if (lacking() > 0 && fits(ws)) chosen.add(ws);
        }
        const ownFirst = pools.toSorted((a, b) =>
          Number(b.pool === holder?.pool) - Number(a.pool === holder?.pool)
        );
        for (const { candidates } of ownFirst) {
          // One replica on a worker that accepts connections takes later fetches off the relay.
          if (isOnlyRelayed(ts) && chosen.values().every((ws) => ws.isRelayed)) {
            const isDirect = (ws: WorkerState) => fits(ws) && !ws.isRelayed;
            for (const ws of candidates.choose(Math.min(lacking(), 1), ts.size, isDirect)) chosen.add(ws);
          }
          for (const ws of candidates.choose(lacking(), ts.size, fits)) chosen.add(ws);
        }
        if (chosen.size > 0) receivers.set(ts, chosen);
      }
      return this.#startJob(m, ask, { receivers, senders: new Map() }, null);
    },
    rebalance: (m, { keys, workers: names }, ask) => {
      const lost = (keys ?? []).filter((key) => m.tasks.get(key)?.state !== State.MEMORY);
      if (lost.length > 0) return failure(lost);
      const receivers = new Map<TaskState, Set<WorkerState>>();
      const senders = new Map<TaskState, Set<WorkerState>>();
      const movable = keys === null ? null : new StringSet(keys);
      for (const { task, from, to } of planMoves(runningAmong(m, names), movable, this.#limits)) {
        receivers.set(task, (receivers.get(task) ?? new Set()).add(to));
        senders.set(task, (senders.get(task) ?? new Set()).add(from));
      }
      return this.#startJob(m, ask, { receivers, senders }, { status: "OK" });
    },
  };

  /** Time of the next retry. */
  get deadline(): number {
    let next = Infinity;
    for (const { renewal } of this.#jobs.values()) next = Math.min(next, renewal.at);
    return next;
  }

  /** Requests missing replicas again, and fails the jobs that have timed out. */
  tick(m: SchedulerMachine): void {
    for (const job of this.#jobs.values()) {
      if (m.now < job.renewal.at) continue;
      // Check all results of the job, because a worker may have left since the last scan.
      this.#scan(m, job, job.receivers.keys());
      if (!this.#jobs.has(job.ask)) continue;
      if (m.now >= job.until) this.#end(m, job);
      else if (job.renewal.renew(m.now, countMissing(job))) request(m, job);
    }
  }

  /** Shifts stored times after the wall clock jumped back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    for (const job of this.#jobs.values()) {
      job.renewal.at -= seconds;
      job.until -= seconds;
    }
  }

  isToFetch(ts: TaskState, ws: WorkerState): boolean {
    return this.#jobs.values().some(({ receivers }) => receivers.get(ts)?.has(ws) === true);
  }

  copying(): Iterable<TaskState> {
    return this.#jobs.values().flatMap(({ receivers }) => receivers.keys());
  }

  fetched(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per copy
    if (this.#jobs.size === 0) return;
    for (const job of this.#jobs.values()) {
      const receivers = job.receivers.get(ts);
      if (receivers === undefined) continue;
      if (receivers.delete(ws)) job.until = m.now + job.timeout;
      if (receivers.size === 0 || job.refused.has(ts)) job.tried.add(ts);
    }
  }

  notFetched(ts: TaskState, ws: WorkerState): void {
    for (const { receivers, refused, tried } of this.#jobs.values()) {
      if (receivers.get(ts)?.has(ws) !== true) continue;
      refused.set(ts, (refused.get(ts) ?? new Set()).add(ws));
      tried.add(ts);
    }
  }

  /** Finishes the jobs whose transfers are complete. */
  copiesChanged(m: SchedulerMachine): void {
    for (const job of this.#jobs.values()) {
      const isFew = job.receivers.size <= FULL_SCAN_MAX && countMissing(job) <= FULL_SCAN_MAX;
      this.#scan(m, job, isFew ? job.receivers.keys() : job.tried);
    }
  }

  #startJob(
    m: SchedulerMachine,
    ask: number,
    { receivers, senders }: Pick<CopyJob, "receivers" | "senders">,
    success: CopyJob["success"],
  ): unknown {
    if (receivers.size === 0) return success;
    const largest = receivers.keys().reduce((most, { size }) => Math.max(most, size), 0);
    const timeout = TIMEOUT_SECONDS + Math.floor(TIMEOUT_SECONDS_PER_MB * largest / 1e6);
    const bytes = new Map<WorkerState, number>();
    for (const [ts, workers] of receivers) for (const ws of workers) addBytes(bytes, ws, ts.size);
    for (const [ws, amount] of bytes) addBytes(this.#incomingBytes, ws, amount);
    const job: CopyJob = {
      ask,
      receivers,
      bytes,
      senders,
      refused: new Map(),
      failed: new Map(),
      tried: new Set(),
      timeout,
      until: m.now + timeout,
      renewal: ReplicaRetrySchedule.after(m.now),
      success,
    };
    this.#jobs.set(ask, job);
    m.extensions.logEvent(m, ["all"], {
      "action": senders.size > 0 ? "rebalance" : "replicate",
      "key-count": receivers.size,
    });
    m.requests.add(ask, Infinity, () => this.#forget(ask));
    request(m, job);
    return LATER;
  }

  #scan(m: SchedulerMachine, job: CopyJob, tasks: Iterable<TaskState>): void {
    for (const ts of tasks) {
      const receivers = job.receivers.get(ts) as Set<WorkerState>;
      for (const ws of receivers) {
        if (ts.whoHas.has(ws)) job.until = m.now + job.timeout;
        if (ts.whoHas.has(ws) || m.workers.get(ws.address) !== ws) receivers.delete(ws);
      }
      const isThere = receivers.size === 0;
      if (isThere) drop(m, ts, [...job.senders.get(ts) ?? []].filter((ws) => ts.whoHas.has(ws)));
      const isGone = ts.state !== State.MEMORY;
      const reason = isGone ? whyGone(job) : whyStuck(m, ts, receivers, job.refused.get(ts));
      if (reason !== undefined) job.failed.set(ts, reason);
      if (isThere || isGone || reason !== undefined) job.receivers.delete(ts);
    }
    job.tried.clear();
    if (job.receivers.size === 0) this.#end(m, job);
  }

  #end(m: SchedulerMachine, { ask, receivers, failed, timeout, success }: CopyJob): void {
    this.#forget(ask);
    const keys = [...failed.keys(), ...receivers.keys()].map(({ key }) => key);
    const late = `no replica arrived within ${timeout} s. See the logs of the workers, or try again`;
    const [reason = late] = failed.values();
    m.reply(ask, keys.length === 0 ? success : { ...failure(keys), reason });
  }

  #forget(ask: number): void {
    for (const [ws, amount] of this.#jobs.get(ask)?.bytes ?? []) addBytes(this.#incomingBytes, ws, -amount);
    this.#jobs.delete(ask);
    // With no job left, clear the totals to discard rounding errors from huge result sizes.
    if (this.#jobs.size === 0) this.#incomingBytes.clear();
  }
}

function addBytes(byWorker: Map<WorkerState, number>, ws: WorkerState, amount: number): void {
  const total = (byWorker.get(ws) ?? 0) + amount;
  if (total > 0) byWorker.set(ws, total);
  else byWorker.delete(ws);
}

/**
 * Returns the failure reason for a result that is no longer in memory. Returns undefined for a `rebalance`
 * job, which does not fail because of such a result.
 */
function whyGone({ senders }: CopyJob): string | undefined {
  return senders.size > 0
    ? undefined
    : "the results were released, or lost with a worker, before they could be copied";
}

/**
 * Returns why none of the remaining receivers can fetch a result; undefined if one still might. Each receiver
 * must have tried to fetch this particular result. A recorded failure between two
 * workers is not enough, because it may have been caused by a different result.
 */
function whyStuck(
  m: SchedulerMachine,
  ts: TaskState,
  receivers: ReadonlySet<WorkerState>,
  refused: ReadonlySet<WorkerState> | undefined,
): string | undefined {
  if (refused === undefined) return undefined;
  for (const ws of receivers) {
    if (!refused.has(ws) || m.features.reachability.canHave(ws, ts)) return undefined;
  }
  const [[receiver], [holder]] = [receivers, ts.whoHas];
  return receiver === undefined || holder === undefined
    ? undefined
    : m.features.reachability.failure(receiver, holder);
}

function failure(keys: readonly Key[]): CopyReply {
  return { status: "partial-fail", keys };
}

function countMissing({ receivers }: CopyJob): number {
  return receivers.values().reduce((count, { size }) => count + size, 0);
}

function request(m: SchedulerMachine, job: CopyJob): void {
  const requests = new AcquireReplicasBatch();
  for (const [ts, workers] of job.receivers) {
    if (ts.state !== State.MEMORY) continue;
    for (const ws of workers) requests.add(ws, ts);
  }
  requests.send(m, m.stimulusId);
}

/** Drops a result from workers, but never its last replica on a worker that is staying. */
function drop(m: SchedulerMachine, ts: TaskState, workers: readonly WorkerState[]): void {
  for (const ws of workers) {
    if (!ts.whoHas.values().some((other) => other !== ws && stays(other))) continue;
    loseCopy(m, ws, ts.key);
    m.journal?.holdCommands(); // the journal must list the remaining replicas first
    dropReplicas(m, ws, [ts.key]);
  }
}

/** Orders holders by how suitable they are to keep a replica. */
function byLoad(left: WorkerState, right: WorkerState): number {
  return Number(left.isRelayed) - Number(right.isRelayed) || left.nbytes - right.nbytes;
}

/** Returns the running workers with one of these addresses, names or hosts; all for null. */
function runningAmong(m: SchedulerMachine, names: readonly string[] | null): WorkerState[] {
  const found = new Set<WorkerState>(names === null ? m.workers.values() : []);
  for (const name of names ?? []) {
    const named = m.workersByName.get(name);
    if (named === undefined) {
      throw new RequestError("KeyError", `No worker has the address, name or host "${name}"`);
    }
    for (const ws of named) found.add(ws);
  }
  return [...found].filter((ws) => ws.pool.running.has(ws));
}

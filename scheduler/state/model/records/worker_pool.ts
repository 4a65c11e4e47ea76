/** Workers of one runtime, and the tasks that wait for them. */

import { assert } from "../../../../internal/assert.ts";
import type { Runtime } from "../../../../protocol/messages/types/run_spec.ts";
import { TaskQueue } from "./task_collections.ts";
import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";
import { Workload } from "../load/workload.ts";

/**
 * A subset of a pool's workers. Membership is tested several times per task, so each worker has one bit for
 * each set that it is in.
 */
export class WorkerSet extends Set<WorkerState> {
  readonly #pool: WorkerPool;
  readonly #mark: number;

  /** @param mark The bit for this set: a power of two that is unique within the pool. */
  constructor(pool: WorkerPool, mark: number) {
    super();
    this.#pool = pool;
    this.#mark = mark;
  }

  override has(ws: WorkerState): boolean { // hot: per task
    return (ws.marks & this.#mark) !== 0 && ws.pool === this.#pool;
  }

  override add(ws: WorkerState): this { // hot: per task
    if (this.has(ws)) return this;
    assert(ws.pool === this.#pool, "Cannot add a worker to a set of another pool");
    ws.marks |= this.#mark;
    return super.add(ws);
  }

  override delete(ws: WorkerState): boolean { // hot: per task
    if (!this.has(ws)) return false;
    ws.marks &= ~this.#mark;
    return super.delete(ws);
  }

  override clear(): void {
    for (const ws of this) this.delete(ws);
  }
}

/**
 * The tasks of a pool that must run alone on a worker, and those that wait because of them. Entries may be
 * stale; `placement/suspects.ts`, which has the rule, removes those.
 */
export class Isolation {
  /** Workers that were given a suspect, with that task. */
  readonly workers: Map<WorkerState, TaskState> = new Map();
  /**
   * Suspects that wait for an empty worker, in the state `queued` or `no-worker`. Each has the time at which
   * it becomes overdue, in seconds since the epoch; the earliest comes first.
   */
  readonly suspects: Map<TaskState, number> = new Map();
  /** Lower bound for the time at which the next suspect becomes overdue. */
  deadline = Infinity;
  /** Other tasks in the state `no-worker`, for which all possible workers are running a suspect. */
  readonly displaced: Set<TaskState> = new Set();

  /** Whether a suspect has waited so long that it may join the tasks of a busy worker. */
  isOverdue(ts: TaskState, now: number): boolean {
    return now >= (this.suspects.get(ts) ?? Infinity);
  }

  /** Shifts stored times after the wall clock jumped back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.deadline -= seconds;
    for (const [ts, time] of this.suspects) this.suspects.set(ts, time - seconds);
  }

  /** Whether a worker is running a suspect. A suspect that has seceded waits for other tasks, and shares. */
  isIsolated(ws: WorkerState): boolean { // hot: per task
    if (this.workers.size === 0) return false;
    const ts = this.workers.get(ws);
    return ts?.processingOn === ws && !ws.longRunning.has(ts);
  }
}

/**
 * The workers of one runtime. A task is placed within its pool, and workers are compared within their pool.
 */
export class WorkerPool {
  /** Runtime of the workers. */
  readonly runtime: Runtime;
  /** Registered workers, sorted by address. */
  workers: readonly WorkerState[] = [];
  /** Workers that take tasks. */
  readonly running: WorkerSet = new WorkerSet(this, 1);
  /** Running workers with too little work. */
  readonly idle: WorkerSet = new WorkerSet(this, 2);
  /** Running workers that take another root-ish task (Dask's `idle_task_count`). */
  readonly notFull: WorkerSet = new WorkerSet(this, 4);
  /** Running workers with more than their share of work. */
  readonly saturated: WorkerSet = new WorkerSet(this, 8);
  /** Workers with more tasks than threads. */
  readonly crowded: WorkerSet = new WorkerSet(this, 16);
  /** Workers whose tasks need more of a resource than the worker has. */
  readonly overclaimed: WorkerSet = new WorkerSet(this, 32);
  /** Crowded workers whose tasks differ in user priority, so that one may wait for a less urgent one. */
  readonly overtaken: WorkerSet = new WorkerSet(this, 64);
  /**
   * Workers that must take a queued task although they are full, to prevent starvation. A worker is listed
   * once for each queued task that it passed over. The list is cleared after each round of sending queued
   * tasks to workers. See `queue_starvation.ts`.
   */
  readonly owingTurns: WorkerState[] = [];
  /** Ready tasks for which all workers are full. */
  readonly queued: TaskQueue = new TaskQueue();
  /** Ready tasks that no worker may run. */
  readonly unrunnable: Set<TaskState> = new Set();
  /** Tasks that must run alone, and tasks that wait because of them. */
  readonly isolation: Isolation = new Isolation();
  /** Number of tasks that workers are processing, by prefix, without long-running tasks. */
  readonly prefixCounts: Workload = new Workload();
  /**
   * Largest `urgency` (lowest user priority) among the processing tasks. May be stale: that task may have
   * ended.
   */
  leastUrgent = -Infinity;
  /**
   * Cache of the running workers that have the resources last asked for. Set it to null whenever a worker
   * joins, leaves, or changes its status or resources.
   */
  resourceWorkersCache:
    | { readonly needed: Readonly<Record<string, number>>; readonly workers: ReadonlySet<WorkerState> }
    | null = null;
  /** Number of threads of the workers. */
  nthreads = 0;
  /** Bytes that the workers must fetch. */
  networkBytes = 0;
  /** Number of assignments of tasks to workers so far. */
  placements = 0;
  /** Number of samples of workers taken so far, which decides where the next one starts. */
  samples = 0;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  /** Adds a registered worker. */
  add(ws: WorkerState): void {
    assert(ws.pool === this, () => `Worker ${ws.address} belongs to another pool`);
    assert(ws.nthreads > 0, () => `Worker ${ws.address} joins without threads`);
    this.nthreads += ws.nthreads;
    this.resourceWorkersCache = null;
    this.workers = [...this.workers, ws].sort(byAddress);
  }

  /** Changes the number of threads of a worker. */
  setThreads(ws: WorkerState, nthreads: number): void {
    assert(!ws.hasLeft, "Cannot change the thread count of a removed worker");
    assert(nthreads >= 0, () => `Worker ${ws.address} has a negative thread count`);
    this.nthreads += nthreads - ws.nthreads;
    assert(this.nthreads >= nthreads, "A pool has fewer threads than one of its workers");
    ws.nthreads = nthreads;
  }

  /** Removes a worker, which gets no more tasks. */
  remove(ws: WorkerState): void {
    assert(!this.running.has(ws), () => `Worker ${ws.address} leaves its pool while in the running set`);
    this.nthreads -= ws.nthreads;
    this.resourceWorkersCache = null;
    this.workers = this.workers.filter((other) => other !== ws);
    assert(this.running.size <= this.workers.length, "A pool has more running workers than workers");
    assert(this.workers.length > 0 || this.nthreads === 0, "A pool without workers has threads");
  }
}

function byAddress(left: WorkerState, right: WorkerState): number {
  return left.address < right.address ? -1 : 1;
}

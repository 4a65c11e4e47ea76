/**
 * Workers of one runtime, and the tasks that wait for them.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import type { Runtime } from "../../../protocol/messages/types/run_spec.ts";
import { TaskQueue } from "./task_queue.ts";
import type { TaskState } from "./task_state.ts";
import { WorkerSet } from "./worker_set.ts";
import type { WorkerState } from "./worker_state.ts";
import { Workload } from "./workload.ts";

/**
 * The workers of one runtime. A task is placed within its pool, and workers are compared within their pool.
 */
export class Pool {
  /** Runtime of the workers. */
  readonly runtime: Runtime;
  /** Registered workers in the order of their addresses. */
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
  /** Workers whose tasks need more of a resource than there is. */
  readonly overclaimed: WorkerSet = new WorkerSet(this, 32);
  /** Workers where a task may wait for a less urgent one to end. A look removes those where none does. */
  readonly overtaken: WorkerSet = new WorkerSet(this, 64);
  /** A worker for each task that ran out of turn, until the queue is served; see `missed_turns.ts`. */
  readonly owingTurns: WorkerState[] = [];
  /** Ready tasks for which all workers are full. */
  readonly queued: TaskQueue = new TaskQueue();
  /** Ready tasks that no worker may run. */
  readonly unrunnable: Set<TaskState> = new Set();
  /** Number of tasks that workers are processing, by prefix, without long-running tasks. */
  readonly prefixCounts: Workload = new Workload();
  /**
   * First number of the priority of the least urgent task that workers process; it may have ended by now.
   */
  leastUrgent = -Infinity;
  /**
   * Cache of the running workers that have the resources last asked for. Set it to null whenever a worker
   * joins, leaves, or changes its status or resources.
   */
  lastSuppliers:
    | { readonly needed: Readonly<Record<string, number>>; readonly workers: ReadonlySet<WorkerState> }
    | null = null;
  /** Number of threads of the workers. */
  nthreads = 0;
  /** Bytes that the workers must fetch. */
  networkBytes = 0;
  /** Number of assignments of tasks to workers so far. */
  placements = 0;
  /** Number of tasks that joined their siblings on a worker, so that it was nobody's turn. */
  joined = 0;
  /** The worker that reported the last result, unless a task was placed or has failed since. */
  warm: WorkerState | null = null;
  /** Key of that result. */
  warmKey = "" as Key;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  /** Adds a registered worker. */
  add(ws: WorkerState): void {
    assert(ws.pool === this, () => `Worker ${ws.address} is of another pool`);
    assert(ws.nthreads > 0, () => `Worker ${ws.address} joins without threads`);
    this.nthreads += ws.nthreads;
    this.lastSuppliers = null;
    this.workers = [...this.workers, ws].sort(byAddress);
  }

  /** A worker has another number of threads now. */
  setThreads(ws: WorkerState, nthreads: number): void {
    assert(!ws.hasLeft, "The threads of a worker are counted after it has left");
    assert(nthreads >= 0, () => `Worker ${ws.address} has fewer threads than none`);
    this.nthreads += nthreads - ws.nthreads;
    assert(this.nthreads >= nthreads, "A pool has fewer threads than one of its workers");
    ws.nthreads = nthreads;
  }

  /** Removes a worker, which gets no more tasks. */
  remove(ws: WorkerState): void {
    assert(!this.running.has(ws), () => `Worker ${ws.address} leaves its pool, and takes tasks`);
    this.nthreads -= ws.nthreads;
    this.lastSuppliers = null;
    this.overtaken.delete(ws);
    if (this.warm === ws) this.warm = null;
    this.workers = this.workers.filter((other) => other !== ws);
    assert(this.running.size <= this.workers.length, "More workers take tasks than a pool has");
    assert(this.workers.length > 0 || this.nthreads === 0, "A pool without workers has threads");
  }
}

function byAddress(left: WorkerState, right: WorkerState): number {
  return left.address < right.address ? -1 : 1;
}

/**
 * The scheduler's record of one worker (`distributed/scheduler.py`, `WorkerState`).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { TextMap } from "../../../internal/collections/text_map.ts";
import { workerLabel } from "../../../internal/worker_label.ts";
import { hostOf } from "../../../protocol/messages/types/address.ts";
import type { Address, Key, WorkerStatus } from "../../../protocol/messages/types/common.ts";
import type { WorkerMetrics } from "../../../protocol/messages/types/facts.ts";
import type { RegisterWorker } from "../../../protocol/messages/requests/membership.ts";
import type { Runtime } from "../../../protocol/messages/types/run_spec.ts";
import type { SchedulerCommand } from "../../../protocol/messages/streams/scheduler_worker.ts";
import { UnmanagedMemory } from "./memory.ts";
import type { Pool } from "./pool.ts";
import type { Claims } from "./resource_demand.ts";
import { Members } from "../../../internal/collections/members.ts";
import { TaskLine } from "./task_line.ts";
import type { TaskState } from "./task_state.ts";
import { HeldTasks } from "./task_set.ts";
import { Urgencies } from "./urgencies.ts";
import { Workload } from "./workload.ts";

/** The part of a worker's registration that the machine uses. */
export type WorkerInfo =
  & Pick<RegisterWorker, "address" | "status" | "nthreads" | "name" | "memory_limit">
  & Partial<
    Pick<
      RegisterWorker,
      | "isNumbered"
      | "resources"
      | "local_directory"
      | "services"
      | "nanny"
      | "metrics"
      | "versions"
      | "pid"
      | "server_id"
      | "extra"
    >
  >
  /** Which tasks it runs. Default: those of this package. */
  & { readonly runtime?: Runtime }
  /** Identity of its certificate: those with the same one may be one peer. Default: null, it is unknown. */
  & { readonly owner?: string | null };

/** A worker was asked to give a task back. */
export interface Move {
  /** The worker that would begin it earlier; null if the other one has said that it keeps the task. */
  readonly to: WorkerState | null;
  /** Number of the look in which that was found. */
  readonly look: number;
}

/** An order to free a scattered value. */
export interface FreeOrder {
  /** Number of keys that the worker was told to free until then. */
  readonly number: number;
  /** When it was given, in seconds since the epoch. */
  time: number;
  /** Stimuli of this order, and of those before it, that the worker has not confirmed. */
  readonly unconfirmed: string[];
  /** Whether one of them freed a value that nobody had announced. */
  readonly isUnannounced: boolean;
}

/** Facts about a worker. */
export interface WorkerFacts {
  /** Address that peers dial. */
  readonly address: Address;
  /** Unique in the cluster. */
  readonly name: string;
  /** Host part of the address. */
  readonly host: string;
  /** Number of tasks that it can run at once now. */
  readonly nthreads: number;
  /** Bytes of memory, or null for no limit. */
  readonly memoryLimit: number | null;
  /** Time of its last message, in seconds since the epoch. */
  readonly lastSeen: number;
  /** Status. */
  readonly status: WorkerStatus;
  /** Metrics of its last heartbeat, or of its registration. */
  readonly metrics: WorkerMetrics | null;
  /** Abstract resources. */
  readonly resources: Readonly<Record<string, number>>;
  /** Folder that it spills to. */
  readonly localDirectory: string;
  /** Ports of HTTP services. */
  readonly services: Readonly<Record<string, number>>;
  /** Its nanny, if any. */
  readonly nanny: Address | null;
  /** Whether it has an actor, or makes one. */
  readonly hasActors: boolean;
}

/**
 * Shared by workers that have had no such tasks, which are most. For each task that ends, the scheduler looks
 * into these sets, and a thousand empty ones would not fit into the processor's cache.
 */
const NO_TASKS: Set<TaskState> = new Set();
const NO_NEEDS: Map<TaskState, number> = new Map();
const NO_MOVES: Map<TaskState, Move> = new Map();

/** One worker. Fields are written by this folder only. */
export class WorkerState {
  /** Address that peers dial. */
  readonly address: Address;
  /** The address as a list, for reports of results that this worker alone has. */
  readonly addresses: readonly [Address];
  /** Unique in the cluster. */
  readonly name: string;
  /** Host part of the address. */
  readonly host: string;
  /** Pool of workers with the same runtime. */
  readonly pool: Pool;
  /** Number of tasks that it can run at once now: 0 while cancelled tasks hold all threads. */
  nthreads: number;
  /** Bytes, 0 for no limit. */
  readonly memoryLimit: number;
  /** Status; only a running worker gets tasks. */
  status: WorkerStatus;
  /** The set of this one alone, shared by all results that no other worker has. */
  readonly alone: Members<WorkerState> = new Members([this]);
  /** Tasks that were assigned to it. */
  readonly processing: TaskLine = new TaskLine();
  /** Tasks in `processing` that left the thread pool. */
  longRunning: Set<TaskState> = NO_TASKS;
  /** Tasks whose results it holds. */
  readonly hasWhat: HeldTasks = new HeldTasks();
  /** The actors among `processing` and `hasWhat`. */
  readonly actors: Set<TaskState> = new Set();
  /** Number of keys that it was told to free. */
  frees = 0;
  /** The number of those that it has dealt with, by its last answer to `COUNT_OF_FREES`. */
  freesDone = 0;
  /** Whether it is to be asked for that, after the messages in its outbox. */
  isToCountFrees = false;
  /** Scattered values that it was told to free, the latest last. */
  readonly freeing: Map<Key, FreeOrder> = new TextMap();
  /** Number of the last forgotten order for an unannounced value. What it took before that may be gone. */
  doubtfulBefore = 0;
  /**
   * Results that it was sent, with the id of that message, until it has answered. What else it says of them
   * until then was true before.
   */
  readonly handedOver: Map<Key, string> = new TextMap();
  /** Bytes of the results it holds. */
  nbytes = 0;
  /** Results that it must fetch, with the number of its tasks that need each. */
  needsWhat: Map<TaskState, number> = NO_NEEDS;
  /** Tasks with several inputs that were sent to it ahead. It may fetch these inputs, too. */
  readonly fetchingFollowers: Set<TaskState> = new Set();
  /** Bytes that it must fetch. */
  networkBytes = 0;
  /** Bytes that it is to take over from workers that leave. Owned by `AskedCopies`. */
  comingBytes = 0;
  /** Marks of the sets of its pool that it is in. Owned by `WorkerSet`. */
  marks = 0;
  /** Time at which it last began or ended a task, as far as known, in seconds since the epoch. */
  progressAt: number;
  /** Time at which it last got a task that was more urgent than all it had, and found no free thread. */
  overtakenAt = -Infinity;
  /** Tasks in `processing` that it was asked to give back; it has begun those that it keeps. */
  recalled: Map<TaskState, Move> = NO_MOVES;
  /** Number of tasks in `processing` by prefix, without long-running tasks. */
  readonly prefixCounts: Workload = new Workload();
  /** The same by the first number of their priority: smaller is more urgent. */
  readonly urgencyCounts: Urgencies = new Urgencies();
  /** Bytes of results that it has fetched from other workers. */
  fetchedBytes = 0;
  /** Number of tasks that it gave back because threads of others were idle. */
  returnedTasks = 0;
  /** Time of its last message, in seconds since the epoch. */
  lastSeen: number;
  /** Metrics of its last heartbeat, or of its registration. */
  metrics: WorkerMetrics | null;
  /** Seconds that each of its tasks had run at its last heartbeat. */
  executing: Readonly<Record<string, number>> = {};
  /** When that came. */
  reportedAt: number;
  /** Memory of its process that is not of results. */
  readonly unmanaged: UnmanagedMemory = new UnmanagedMemory();
  /** Amounts of abstract resources that it has. */
  resources: Readonly<Record<string, number>>;
  /** Tasks in `processing` that need some of them; null if there is none. */
  claims: Claims<TaskState> | null = null;
  /** Its registration. */
  readonly info: WorkerInfo;
  /** Whether it makes the tasks of a Python client's graph. That is work, though it is no task. */
  isMakingGraphs = false;
  /** Whether it has left. */
  hasLeft = false;
  /** Messages to be sent. Owned by `Outbox`. */
  outbox: SchedulerCommand[] = [];

  constructor(info: WorkerInfo, pool: Pool, now: number) {
    this.address = info.address;
    this.addresses = [info.address];
    this.name = info.name;
    this.host = hostOf(info.address);
    this.pool = pool;
    this.nthreads = Math.max(info.nthreads, 1);
    this.memoryLimit = info.memory_limit ?? 0;
    this.status = info.status;
    this.metrics = info.metrics ?? null;
    this.resources = info.resources ?? {};
    this.info = info;
    this.lastSeen = now;
    this.progressAt = now;
    this.reportedAt = now;
  }

  /** A task left the thread pool. */
  addLongRunning(ts: TaskState): void {
    assert(!this.longRunning.has(ts), "A task leaves the thread pool twice");
    if (this.longRunning === NO_TASKS) this.longRunning = new Set();
    this.longRunning.add(ts);
  }

  /** It was asked to give a task back. */
  addRecalled(ts: TaskState, move: Move): void {
    assert(this.processing.has(ts), "A worker is asked for a task that it was not given");
    if (this.recalled === NO_MOVES) this.recalled = new Map();
    this.recalled.set(ts, move);
  }

  /** It must fetch a result for `count` tasks. */
  setNeeded(ts: TaskState, count: number): void {
    if (this.needsWhat === NO_NEEDS) this.needsWhat = new Map();
    this.needsWhat.set(ts, count);
  }

  /** Its name and address, for people. */
  get label(): string {
    return workerLabel(this.name, this.address);
  }

  /** Number of tasks that occupy threads. */
  get busy(): number {
    return this.processing.size - this.longRunning.size;
  }
}

/** Facts about a worker. */
export function factsOf(ws: WorkerState): WorkerFacts {
  const { info } = ws;
  return {
    address: ws.address,
    name: ws.name,
    host: ws.host,
    nthreads: ws.nthreads,
    memoryLimit: info.memory_limit ?? null,
    lastSeen: ws.lastSeen,
    status: ws.status,
    metrics: ws.metrics,
    resources: ws.resources,
    localDirectory: info.local_directory ?? "",
    services: info.services ?? {},
    nanny: info.nanny ?? null,
    hasActors: ws.actors.size > 0,
  };
}

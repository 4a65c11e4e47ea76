/** The scheduler's record of one worker (`distributed/scheduler.py`, `WorkerState`). */

import type { TaskGroup } from "./task_group.ts";
import type { Departure } from "../../../../protocol/messages/monitoring/worker_departure.ts";
import { assert } from "../../../../internal/assert.ts";
import { StringMap } from "../../../../internal/collections/string_map.ts";
import { workerLabel } from "../../../../protocol/messages/monitoring/worker_label.ts";
import { credentialOf } from "../../../../protocol/messages/types/access_grant.ts";
import { hostOf, isRelayed, VIA_SCHEDULER } from "../../../../protocol/messages/types/address.ts";
import type { Address, Key, WorkerStatus } from "../../../../protocol/messages/types/field_validators.ts";
import type { WorkerMetrics } from "../../../../protocol/messages/monitoring/cluster_info.ts";
import type { RegisterWorker } from "../../../../protocol/messages/requests/membership.ts";
import type { Runtime } from "../../../../protocol/messages/types/run_spec.ts";
import type { SchedulerCommand } from "../../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { WorkerPool } from "./worker_pool.ts";
import type { Claims } from "../load/resource_demand.ts";
import { Members } from "../../../../internal/collections/compact_sets.ts";
import { HeldTasks, OrderedTaskSet } from "./task_collections.ts";
import type { TaskState } from "./task_state.ts";
import { PriorityCounts } from "../load/priority_counts.ts";
import { Workload } from "../load/workload.ts";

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
  /** The runtime whose tasks the worker runs. Default: "deno". */
  & { readonly runtime?: Runtime }
  /** Whether the worker keeps its results during a restart of the scheduler. Default: false. */
  & { readonly mayRejoin?: boolean }
  /**
   * Identity in the worker's certificate. Workers with the same identity may all be controlled by one party.
   * Default: null, for unknown.
   */
  & { readonly owner?: string | null }
  /** Where a Python worker can dial the scheduler. */
  & { readonly schedulerAddress?: Address }
  /** When the certificate with which the worker registered expires, in seconds since the epoch. */
  & { readonly certificateExpiry?: number };

/** Where work stealing expects a recalled task to go. */
export interface Move {
  /** The worker that would start the task earlier. */
  readonly to: WorkerState;
  /** Number of periodic work-stealing scans before the request. */
  readonly scan: number;
}

/** An order to free a scattered value. */
export interface FreeOrder {
  /** The worker's `frees` count, including this order. */
  readonly number: number;
  /** Time of the order, in seconds since the epoch. */
  time: number;
  /** Stimulus ids of this and earlier orders for the key that the worker has not confirmed. */
  readonly unconfirmed: string[];
  /** Whether one of these orders freed a value that no client had registered. */
  readonly isUnannounced: boolean;
}

/** Information about a worker. */
export interface WorkerDescription {
  /** Address that peers dial. */
  readonly address: Address;
  /** Name of the worker, unique in the cluster. */
  readonly name: string;
  /** Host part of the address. */
  readonly host: string;
  /** Number of tasks that the worker can currently run at once. */
  readonly nthreads: number;
  /** Memory limit in bytes, or null for no limit. */
  readonly memoryLimit: number | null;
  /** Time of its last message, in seconds since the epoch. */
  readonly lastSeen: number;
  /** Status. */
  readonly status: WorkerStatus;
  /** Metrics of its last heartbeat, or of its registration. */
  readonly metrics: WorkerMetrics | null;
  /** Abstract resources. */
  readonly resources: Readonly<Record<string, number>>;
  /** Directory that the worker spills to. */
  readonly localDirectory: string;
  /** Ports of HTTP services. */
  readonly services: Readonly<Record<string, number>>;
  /** Address of the worker's nanny, if any. */
  readonly nanny: Address | null;
  /** When the worker's certificate expires, in seconds since the epoch; absent without TLS. */
  readonly certificateExpiry?: number;
  /** Whether the worker hosts an actor, or is creating one. */
  readonly hasActors: boolean;
  /** Set while the worker runs the program of a detached job. */
  readonly hasJobs?: true;
}

/** Sliding-window minimum of a worker's unmanaged memory: the process memory that does not hold results. */
export class UnmanagedMemory {
  readonly #readings: { time: number; readonly bytes: number }[] = [];

  /** Adds a reading. The window is the last `recent` seconds (`recent-to-old-time`). */
  add(time: number, bytes: number, recent = 30): void {
    // Drop earlier readings that are at least as large as this one, because they can't be the minimum again.
    while ((this.#readings.at(-1)?.bytes ?? -1) >= bytes) this.#readings.pop();
    this.#readings.push({ time, bytes });
    while ((this.#readings[0]?.time ?? time) < time - recent) this.#readings.shift();
    assert(this.#readings.length > 0, "The newest memory reading was discarded as too old");
  }

  /** The smallest reading in the window, in bytes. */
  get old(): number {
    return this.#readings[0]?.bytes ?? 0;
  }
}

/**
 * Shared empty collections, which most workers never replace. The scheduler reads them whenever a task ends,
 * and a thousand separate empty ones would not fit into the CPU cache.
 */
const NO_TASKS: Set<TaskState> = new Set();
const NO_NEEDS: Map<TaskState, number> = new Map();
const NO_MOVES: Map<TaskState, Move | null> = new Map();

/** One worker. Only code in `scheduler/state/` writes its fields. */
export class WorkerState {
  /** Address that peers dial. */
  readonly address: Address;
  /** The address as a one-element list, reused in reports of results that only this worker holds. */
  readonly addresses: readonly [Address];
  /** Name of the worker, unique in the cluster. */
  readonly name: string;
  /** Host part of the address. */
  readonly host: string;
  /** Whether the worker accepts no connections, and is reached through the scheduler's relay. */
  readonly isRelayed: boolean;
  /** Whether the worker joined by token. */
  readonly isJoined: boolean;
  /** Whether Python workers and clients can dial this worker. */
  readonly isOpenToPython: boolean;
  /** What this worker is told to dial for results whose holders it can't dial. */
  readonly schedulerAddress: Address;
  /** The strings that can match this worker in a task's restrictions. Owned by `WorkerNames`. */
  aliases: readonly string[] = [];
  /** Pool of workers with the same runtime. */
  readonly pool: WorkerPool;
  /** Number of tasks that the worker can currently run at once; 0 while cancelled tasks hold all threads. */
  nthreads: number;
  /** Memory limit in bytes; 0 for no limit. */
  readonly memoryLimit: number;
  /** Status; only a running worker gets tasks. */
  status: WorkerStatus;
  /**
   * A set that contains only this worker. All results that no other worker holds share it as their `whoHas`.
   */
  readonly alone: Members<WorkerState> = new Members([this]);
  /** Tasks assigned to this worker. */
  readonly processing: OrderedTaskSet = new OrderedTaskSet();
  /** Tasks in `processing` that left the thread pool. */
  longRunning: Set<TaskState> = NO_TASKS;
  /** Tasks whose results this worker holds. */
  readonly hasWhat: HeldTasks = new HeldTasks();
  /** The actors among `processing` and `hasWhat`. */
  readonly actors: Set<TaskState> = new Set();
  /** Number of keys that this worker was told to free so far. */
  frees = 0;
  /**
   * Number of orders to free a key that the worker has processed, according to its last answer to a
   * `COUNT_OF_FREES` query.
   */
  freesDone = 0;
  /** Whether to send a `COUNT_OF_FREES` query after the messages in the outbox. */
  needsFreeCount = false;
  /** Recent orders to free scattered values, oldest first. */
  readonly freeing: Map<Key, FreeOrder> = new StringMap();
  /**
   * Sequence number of the latest order to free a value that no client had registered, among the orders that
   * have expired from `freeing`. A scattered value that this worker received before it processed that order
   * may have been deleted.
   */
  doubtfulBefore = 0;
  /**
   * Results that the scheduler sent to this worker and that it has not acknowledged, with the stimulus id of
   * the message. Until the acknowledgement, the worker's other reports about these keys are stale.
   */
  readonly handedOver: Map<Key, string> = new StringMap();
  /** Bytes of the results it holds. */
  nbytes = 0;
  /** Results that this worker must fetch, each with the number of its tasks that need the result. */
  needsWhat: Map<TaskState, number> = NO_NEEDS;
  /** Tasks with several inputs that were sent ahead to this worker, which may fetch those inputs, too. */
  readonly fetchingFollowers: Set<TaskState> = new Set();
  /** Bytes that this worker must fetch. */
  networkBytes = 0;
  /**
   * Bytes that this worker was asked to copy from retiring ones, or for Python. Owned by `ReplicaRequests`.
   */
  incomingBytes = 0;
  /** Bit mask of the pool's sets that contain this worker. Owned by `WorkerSet`. */
  marks = 0;
  /** Time at which this worker last started or ended a task, as far as known, in seconds since the epoch. */
  progressAt: number;
  /** The `urgency` of its most urgent task at `progressAt`, which presumably got the free thread then. */
  urgencyAtProgress = 0;
  /** Tasks in `processing` that the worker was asked to give back. It keeps those that it has started. */
  recalled: Map<TaskState, Move | null> = NO_MOVES;
  /** Number of tasks in `processing` by prefix, without long-running tasks. */
  readonly prefixCounts: Workload = new Workload();
  /** Number of tasks in `processing` by `urgency`, without long-running tasks. */
  readonly urgencyCounts: PriorityCounts = new PriorityCounts();
  /** Bytes of results that this worker has fetched from other workers. */
  fetchedBytes = 0;
  /** Number of tasks that were stolen from this worker. */
  returnedTasks = 0;
  /** The tasks for which its disk has had no room; null if there never was one. */
  noDiskFor: WeakSet<TaskState> | null = null;
  /** Time of its last message, in seconds since the epoch. */
  lastSeen: number;
  /** When it last changed its status to `paused`, in seconds since the epoch. */
  pausedAt = -Infinity;
  /** Metrics of its last heartbeat, or of its registration. */
  metrics: WorkerMetrics | null;
  /** Seconds that each of its tasks had run at its last heartbeat. */
  executing: Readonly<Record<string, number>> = {};
  /** The group of each of those tasks, which may have ended and been forgotten since. */
  executingGroups: readonly TaskGroup[] = [];
  /** Time of the last heartbeat, in seconds since the epoch. */
  reportedAt: number;
  /** Process memory that does not hold results. */
  readonly unmanaged: UnmanagedMemory = new UnmanagedMemory();
  /** Amounts of abstract resources that this worker has. */
  resources: Readonly<Record<string, number>>;
  /** Tasks in `processing` that need abstract resources; null if there are none. */
  claims: Claims<TaskState> | null = null;
  /** The worker's registration data. */
  readonly info: WorkerInfo;
  /**
   * Whether this worker is turning a Python graph into tasks. That counts as work, though it is not a task.
   */
  isMakingGraphs = false;
  /** Number of detached jobs whose programs it runs. */
  programCount = 0;
  /** When the worker's certificate expires, in seconds since the epoch; null without TLS. */
  certificateExpiry: number | null;
  /** Whether the worker's certificate has expired. Such a worker is not running. */
  isExpired = false;
  /** Whether this worker was removed. */
  hasLeft = false;
  /** How the worker left; meaningful only if `hasLeft`. */
  departure: Departure = "closed";
  /** Whether its nanny has reported that it kills this worker for exceeding its memory limit. */
  hasExceededMemory = false;
  /** Messages to be sent. Owned by `Outbox`. */
  outbox: SchedulerCommand[] = [];
  /** Messages that wait until the worker has rejoined a restarted scheduler; null unless it is absent. */
  backlog: SchedulerCommand[] | null = null;

  constructor(info: WorkerInfo, pool: WorkerPool, now: number) {
    this.address = info.address;
    this.addresses = [info.address];
    this.name = info.name;
    this.host = hostOf(info.address);
    this.isRelayed = isRelayed(info.address);
    const owner = info.owner ?? "";
    this.isJoined = credentialOf(owner) !== owner; // its credential is its token
    this.isOpenToPython = !this.isRelayed && !this.isJoined;
    this.schedulerAddress = info.schedulerAddress ?? VIA_SCHEDULER;
    this.pool = pool;
    this.nthreads = Math.max(info.nthreads, 1);
    this.memoryLimit = info.memory_limit ?? 0;
    this.status = info.status;
    this.metrics = info.metrics ?? null;
    this.resources = info.resources ?? {};
    this.info = info;
    this.certificateExpiry = info.certificateExpiry ?? null;
    this.lastSeen = now;
    this.progressAt = now;
    this.reportedAt = now;
  }

  /** Records that a task has seceded from the thread pool. */
  addLongRunning(ts: TaskState): void {
    assert(!this.longRunning.has(ts), "A task leaves the thread pool twice");
    if (this.longRunning === NO_TASKS) this.longRunning = new Set();
    this.longRunning.add(ts);
  }

  /**
   * Records that this worker was asked to give a task back. `move` is null if the task is not expected to
   * move.
   */
  addRecalled(ts: TaskState, move: Move | null): void {
    assert(this.processing.has(ts), "Cannot recall a task that is not assigned to this worker");
    if (this.recalled === NO_MOVES) this.recalled = new Map();
    this.recalled.set(ts, move);
  }

  /** Records that this worker must fetch a result for `count` of its tasks. */
  setNeeded(ts: TaskState, count: number): void {
    if (this.needsWhat === NO_NEEDS) this.needsWhat = new Map();
    this.needsWhat.set(ts, count);
  }

  /** Shifts stored times after the clock was set back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.lastSeen -= seconds;
    this.progressAt -= seconds;
    this.reportedAt -= seconds;
    this.pausedAt -= seconds;
    this.claims?.setBack(seconds);
    for (const order of this.freeing.values()) order.time -= seconds;
  }

  /** Name and address, for messages and logs. */
  get label(): string {
    return workerLabel(this.name, this.address);
  }

  /** Number of tasks that occupy threads. */
  get busy(): number {
    return this.processing.size - this.longRunning.size;
  }
}

/** Whether a worker is not about to leave. */
export function stays({ status }: WorkerState): boolean {
  return status === "running" || status === "paused";
}

/** Says that a worker's certificate has expired, and what to do. */
export function expiryText({ label, pool }: WorkerState): string {
  const cure = pool.runtime === "python" ? "renew it, and restart the worker" : "renew it";
  return `the certificate of worker ${label} has expired; ${cure}`;
}

/** Returns information about a worker as plain data. */
export function describeWorker(ws: WorkerState): WorkerDescription {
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
    ...ws.certificateExpiry !== null && { certificateExpiry: ws.certificateExpiry },
    hasActors: ws.actors.size > 0,
    ...ws.programCount > 0 && { hasJobs: true },
  };
}

/** A snapshot of the worker's state machine as plain data, with the field names of Dask's cluster dump. */

import type { Heap } from "../../internal/collections/heap.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import { TaskHeap } from "./task_heap.ts";
import { NO_GENERATION, State, stateName, type TaskState } from "./task_state.ts";

/** One task in a {@linkcode WorkerStateSnapshot}. */
export interface TaskSnapshot {
  /** The task's key. */
  readonly key: Key;
  /** Name of the current state. */
  readonly state: string;
  /**
   * If the task is cancelled or resumed, its earlier state, whose execution or transfer is still in progress.
   */
  readonly previous: string | null;
  /** State that is wanted next, if the task is resumed. */
  readonly next: string | null;
  /** Whether the execution or transfer in progress has ended. */
  readonly done: boolean;
  /** ID of the latest assignment. */
  readonly run_id: number;
  /** The scheduler's priority tuple, followed by the worker's tie-breaker (`generation`). */
  readonly priority: readonly number[];
  /** Bytes of the result, if known. */
  readonly nbytes: number | null;
  /** The peer from which the result is being fetched. */
  readonly coming_from: Address | null;
  /** Keys of the task's inputs. */
  readonly dependencies: readonly Key[];
  /** Keys of the tasks that take this result as input. */
  readonly dependents: readonly Key[];
  /** Keys of the inputs that are not on this worker yet. */
  readonly waiting_for_data: readonly Key[];
  /** Keys of the dependents that are waiting, or have waited, for this result. */
  readonly waiters: readonly Key[];
  /** Peers that are believed to hold the result. */
  readonly who_has: readonly Address[];
}

/** A worker's state. */
export interface WorkerStateSnapshot {
  /** All tasks. */
  readonly tasks: readonly TaskSnapshot[];
  /** Keys of the results on this worker. */
  readonly data: readonly Key[];
  /** Keys of the ready tasks, by priority. */
  readonly ready: readonly Key[];
  /** Keys of the ready tasks that require resources, by priority. */
  readonly constrained: readonly Key[];
  /** Keys of the tasks that are running or queued in the executor, except seceded ones. */
  readonly executing: readonly Key[];
  /** Keys of the seceded tasks. */
  readonly long_running: readonly Key[];
  /** Keys that are being fetched. */
  readonly in_flight_tasks: readonly Key[];
  /** The keys being fetched from each peer. */
  readonly in_flight_workers: Readonly<Record<Address, readonly Key[]>>;
  /** The keys that could be fetched from each peer, by priority. */
  readonly data_needed: Readonly<Record<Address, readonly Key[]>>;
  /** The keys that each peer is believed to hold. */
  readonly has_what: Readonly<Record<Address, readonly Key[]>>;
  /** Keys without a known holder. */
  readonly missing: readonly Key[];
  /** Busy peers. */
  readonly busy_workers: readonly Address[];
  /** Amount of each resource that no task holds. */
  readonly available_resources: Readonly<Record<string, number>>;
  /** Bytes of all results. */
  readonly nbytes: number;
  /** Total bytes in flight from peers. */
  readonly transfer_incoming_bytes: number;
  /** Number of requests to peers in flight. */
  readonly transfer_incoming_count: number;
  /** Number of requests to peers so far. */
  readonly transfer_incoming_count_total: number;
  readonly generation: number;
  /** False while the worker is paused. */
  readonly running: boolean;
  /** Number of task runs that have finished. */
  readonly executed_count: number;
  /** Number of tasks in `FETCH`. */
  readonly fetch_count: number;
}

/** Returns the tasks in priority order. */
function sorted(tasks: Pick<Heap<TaskState>, "values">): TaskState[] {
  return [...tasks.values()].sort(TaskHeap.compare);
}

/** Copies the state of `m`. */
export function snapshot(m: WorkerMachine): WorkerStateSnapshot {
  const tasks = [...m.tasks.values()];
  return {
    tasks: tasks.map(taskSnapshot),
    data: keysOf(tasks.filter((ts) => ts.state === State.MEMORY)),
    ready: keysOf(sorted(m.ready)),
    constrained: keysOf(sorted(m.constrained)),
    executing: keysOf(m.executing),
    long_running: keysOf(m.longRunning),
    in_flight_tasks: keysOf(m.inFlightTasks),
    in_flight_workers: byPeer(m.inFlightWorkers, (transfer) => keysOf(transfer.tasks)),
    data_needed: byPeer(m.dataNeeded, (needed) => keysOf(needed.sorted())),
    has_what: byPeer(m.hasWhat, keysOf),
    missing: keysOf(m.missing),
    busy_workers: [...m.busyWorkers.keys()],
    available_resources: Object.fromEntries(m.resources.available),
    nbytes: m.nbytes,
    transfer_incoming_bytes: m.transferIncomingBytes,
    transfer_incoming_count: m.inFlightWorkers.size,
    transfer_incoming_count_total: m.transferIncomingCountTotal,
    generation: m.generation,
    running: m.running,
    executed_count: m.executedCount,
    fetch_count: m.counts[State.FETCH] ?? 0,
  };
}

function taskSnapshot(ts: TaskState): TaskSnapshot {
  return {
    key: ts.key,
    state: stateName(ts.state),
    previous: ts.previous === State.NONE ? null : stateName(ts.previous),
    next: ts.next === State.NONE ? null : stateName(ts.next),
    done: ts.done,
    run_id: ts.runId,
    priority: ts.generation === NO_GENERATION ? ts.priority : [...ts.priority, ts.generation],
    nbytes: ts.nbytes < 0 ? null : ts.nbytes,
    coming_from: ts.comingFrom,
    dependencies: keysOf(ts.dependencies),
    dependents: keysOf(ts.dependents),
    waiting_for_data: keysOf(ts.waitingForData),
    waiters: keysOf(ts.waiters),
    who_has: [...ts.whoHas],
  };
}

function keysOf(tasks: Iterable<TaskState>): Key[] {
  return Array.from(tasks, (ts) => ts.key);
}

function byPeer<T>(map: ReadonlyMap<Address, T>, keys: (value: T) => Key[]): Record<Address, Key[]> {
  const record: Record<Address, Key[]> = {};
  for (const [peer, value] of map) record[peer] = keys(value);
  return record;
}

/**
 * A worker's record of one task; the scheduler has another record of the same name. Mirrors `TaskState` of
 * distributed/worker_state_machine.py.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import type { HeapItem } from "../../internal/collections/heap.ts";
import { type Members, NONE } from "../../internal/collections/compact_sets.ts";
import type { Address, Key, Priority } from "../../protocol/messages/types/field_validators.ts";
import type { RequestedPermissions } from "../../protocol/messages/types/sandbox.ts";
import type { SkipRule } from "../../protocol/messages/functions/cached_tasks.ts";
import type { ProgramId } from "../../protocol/messages/types/programs.ts";
import type { RunSpec } from "../../protocol/messages/types/run_spec.ts";
import type { StartStop } from "../../protocol/messages/types/start_stop.ts";
import type { ExecuteFailure, ExecuteReschedule, ExecuteSuccess, Secede } from "./stimulus.ts";
import type { ReportedPart } from "../../protocol/messages/types/part_ranges.ts";

/** Task states, as small integers that index the transition table. */
export const State = {
  /** No state; used for "nothing recommended", "no previous" and "no next". */
  NONE: 0,
  /** Known to the worker, but idle. */
  RELEASED: 1,
  /** To be run, but an input is not on this worker yet. */
  WAITING: 2,
  /** Ready to run. */
  READY: 3,
  /** Ready to run once its abstract resources are available. */
  CONSTRAINED: 4,
  /** Sent to the executor. */
  EXECUTING: 5,
  /** Running, but no longer counted as occupying a thread, because it seceded. */
  LONG_RUNNING: 6,
  /** To be fetched from a peer. */
  FETCH: 7,
  /** Being fetched. */
  FLIGHT: 8,
  /** To be fetched, but no holder is known. */
  MISSING: 9,
  /** The result is on this worker. */
  MEMORY: 10,
  /** Failed. */
  ERROR: 11,
  /** Cancelled during its execution or transfer. */
  CANCELLED: 12,
  /** Cancelled, then requested again in another way: to compute instead of to fetch, or the reverse. */
  RESUMED: 13,
  /** A transient state: the scheduler has to assign the task again. */
  RESCHEDULED: 14,
  /** Removed; the object must not be used any more. */
  FORGOTTEN: 15,
} as const;

/** One of {@linkcode State}. */
export type State = typeof State[keyof typeof State];

/** Names of {@linkcode State}, as Dask spells them, by number. */
export const STATE_NAMES = [
  "none",
  "released",
  "waiting",
  "ready",
  "constrained",
  "executing",
  "long-running",
  "fetch",
  "flight",
  "missing",
  "memory",
  "error",
  "cancelled",
  "resumed",
  "rescheduled",
  "forgotten",
] as const;

/** Name of a state. */
export type StateName = typeof STATE_NAMES[number];

/** Name of `state`, as Dask spells it. */
export function stateName(state: State): StateName {
  assert(state in STATE_NAMES, () => `State ${state} has no name`);
  return STATE_NAMES[state];
}

/** Data passed along with a recommended transition: the executor's report about the task. */
export type Payload = ExecuteSuccess | ExecuteFailure | ExecuteReschedule | Secede | null;

/**
 * The `generation` of replicas, which sorts before all other generations. This matches Dask, which appends no
 * generation to a replica's priority tuple, so that the shorter tuple sorts first.
 */
export const NO_GENERATION: number = -Infinity;

/** Data that is needed only to run a task. Dropped afterwards, because a worker can hold many results. */
export interface Run {
  /** Function and arguments. */
  readonly spec: RunSpec;
  /** Attempt number, starting at 1. */
  readonly attempt: number;
  /** Restricts the skipping of a cached task. */
  readonly skipRule: SkipRule | undefined;
  /** Whether the result is an actor, which stays with the executor. */
  readonly isActor: boolean;
  /** Maximum run time in seconds; `Infinity` for no limit. */
  readonly timeout: number;
  /** The task's own, narrower permissions; `null` for the worker's default. */
  readonly permissions: RequestedPermissions | null;
  /** The program that submitted the task, if known. */
  readonly program: ProgramId | undefined;
  /** The task's annotations. */
  readonly annotations: Readonly<Record<string, unknown>>;
}

const NO_DEPENDENCIES: readonly TaskState[] = [];
const NO_STARTSTOPS: readonly StartStop[] = [];

/**
 * The state of one task. Only the state machine modifies it. Every field is initialized in a fixed order, so
 * that all instances share one V8 hidden class.
 */
export class TaskState implements HeapItem {
  /** The task's key. */
  readonly key: Key;
  /** Current state. */
  state: State = State.RELEASED;
  /** Recommended next state, or `NONE`. */
  recommended: State = State.NONE;
  /** Data passed along with the transition to the `recommended` state. */
  payload: Payload = null;
  /**
   * If the task is cancelled or resumed, the state that is still in progress: `EXECUTING`, `LONG_RUNNING` or
   * `FLIGHT`.
   */
  previous: State = State.NONE;
  /** If the task is resumed, the state to enter next: `FETCH` or `WAITING`. */
  next: State = State.NONE;
  /** Whether the execution or transfer in progress has ended. */
  done: boolean = false;
  /** ID of the latest assignment by the scheduler. */
  runId: number = -1;
  /** ID of the assignment under which the result was last reported. It can be older than `runId`. */
  finishedRunId: number = -1;
  /** ID of the assignment that is in the executor, if any. It can be older than `runId`. */
  executingRunId: number | null = null;
  /** Time at which the task was sent to the executor. */
  executingSince: number = 0;
  /** Whether the scheduler has asked for the task back, provided that it has not started. */
  isRecalled: boolean = false;
  /** The function, arguments and run options; `null` if the task runs elsewhere or has finished. */
  run: Run | null = null;
  /** Whether a client is waiting for the result, so that a small one is sent with `task-finished`. */
  inlineResult: boolean = false;
  /** The priority tuple. Tasks with smaller tuples run first. */
  priority: Priority;
  /** Breaks priority ties. It decreases with each new task, so the newest runs first. */
  generation: number;
  /** Position in the heap of ready tasks; maintained by that heap. */
  heapIndex: number = -1;
  /** Position in the `OrderedSet` of executing or of in-flight tasks. No task is in both. */
  place: number = -1;
  /** The task's inputs, without duplicates. */
  dependencies: readonly TaskState[] = NO_DEPENDENCIES;
  /**
   * The `rangeKey` of each input of which the task takes only a range, by the input's key (`ranges.ts`); null
   * if there is none, or the task has ended.
   */
  ranges: ReadonlyMap<Key, Key> | null = null;
  /** Tasks that need this one's result. */
  dependents: Members<TaskState> = NONE;
  /** Dependencies that are not in memory. */
  waitingForData: Members<TaskState> = NONE;
  /** Dependents that had to wait for this result. */
  waiters: Members<TaskState> = NONE;
  /** Peers that are believed to hold the result. */
  whoHas: Members<Address> = NONE;
  /** The peer from which the result is being fetched. */
  comingFrom: Address | null = null;
  /**
   * Whether the result was ever fetched or scattered to this worker. If so, the worker always tells the
   * scheduler when it frees the result. Otherwise a late report of the new copy could make the scheduler
   * believe that the copy still exists: unlike `task-finished`, such a report has no run ID that would reveal
   * it as stale.
   */
  wasAdded: boolean = false;
  /** Number of consecutive failed transfers. */
  failedTransfers: number = 0;
  /** The abstract resources that the task requires. */
  resources: Readonly<Record<string, number>> | null = null;
  /** Whether the task has currently reserved its `resources`. */
  holdsResources: boolean = false;
  /** Bytes of the result; -1 if unknown. */
  nbytes: number = -1;
  /** Checksum of the result; undefined unless this worker computed it. */
  checksum: number | undefined = undefined;
  /** Checksum of what the result lacks; undefined unless this worker computed it, and it is incomplete. */
  omissions: number | undefined = undefined;
  /** Sizes of the result's parts; undefined unless this worker computed it, and it is in parts. */
  parts: readonly ReportedPart[] | undefined = undefined;
  /** Pickle of the result's type, or of its name; `null` if unknown. */
  type: Uint8Array | null = null;
  /** Name of the result's type. */
  typename: string = "";
  /** ID of the thread that ran the task. */
  thread: number | null = null;
  /** Start and stop times of the task's transfer and compute phases. */
  startstops: readonly StartStop[] = NO_STARTSTOPS;

  /** Creates a task in `RELEASED`. */
  constructor(key: Key, priority: Priority, generation: number) {
    this.key = key;
    this.priority = priority;
    this.generation = generation;
  }

  /** Returns the result's size in bytes, or `guess` if it is unknown. */
  expectedNbytes(guess: number): number {
    return this.nbytes < 0 ? guess : this.nbytes;
  }

  /** Whether the task is in `READY` or `CONSTRAINED`. */
  isReady(): boolean {
    return this.state === State.READY || this.state === State.CONSTRAINED;
  }

  /**
   * Whether the task is running on this worker, or is going to. This includes a task that must first wait for
   * its cancelled transfer to end.
   */
  isProcessing(): boolean {
    if (this.state === State.RESUMED) return this.next === State.WAITING;
    return this.state >= State.WAITING && this.state <= State.LONG_RUNNING;
  }

  /** Whether the task is in the executor and not cancelled. */
  isRunning(): boolean {
    return this.state === State.EXECUTING || this.state === State.LONG_RUNNING;
  }

  /** Adds a dependency, and the reverse edge. */
  addDependency(dependency: TaskState): void {
    if (dependency.dependents.has(this)) return;
    if (this.dependencies.length === 0) this.dependencies = [dependency];
    else (this.dependencies as TaskState[]).push(dependency);
    dependency.dependents = dependency.dependents.including(this);
  }

  /** Records that this task waits for `dependency`, and the reverse edge. */
  addWaitingFor(dependency: TaskState): void {
    assert(dependency.state !== State.MEMORY, "A task waits for a result that is already in memory");
    this.waitingForData = this.waitingForData.including(dependency);
    dependency.waiters = dependency.waiters.including(this);
  }

  /** Records that the result of `dependency` has arrived. */
  removeWaitingFor(dependency: TaskState): void {
    const before = this.waitingForData.size;
    this.waitingForData = this.waitingForData.excluding(dependency);
    if (this.waitingForData.size < before) return;
    assertTask(
      dependency.dependents.has(this),
      this,
      "stops waiting for a result that it does not depend on",
    );
  }

  /** Clears the dependencies that this task waited for, and the reverse edges. */
  clearWaitingFor(): void {
    for (const dependency of this.dependencies) dependency.waiters = dependency.waiters.excluding(this);
    this.waitingForData = NONE;
  }

  /** Removes a dependent that is being forgotten. */
  removeDependent(dependent: TaskState): void {
    const before = this.dependents.size;
    this.dependents = this.dependents.excluding(dependent);
    assertTask(this.dependents.size < before, dependent, "is removed as a dependent, but was not one");
  }

  /** Records that `peer` holds the result. */
  addHolder(peer: Address): void {
    this.whoHas = this.whoHas.including(peer);
  }

  /** Records that `peer` does not hold the result. */
  removeHolder(peer: Address): void {
    this.whoHas = this.whoHas.excluding(peer);
  }

  /** Forgets all holders of the result. */
  clearHolders(): void {
    this.whoHas = NONE;
  }

  /** Records the timing of one phase. */
  addStartStop(startstop: StartStop): void {
    this.startstops = this.startstops.length === 0 ? [startstop] : [...this.startstops, startstop];
  }

  /** Clears the timings, so that the scheduler does not count them again with the next run. */
  clearStartStops(): void {
    this.startstops = NO_STARTSTOPS;
  }

  /** Formats the state as Dask does, such as `cancelled(flight)` or `resumed(flight->waiting)`. */
  describe(): string {
    const name = stateName(this.state);
    if (this.state === State.CANCELLED) return `${name}(${stateName(this.previous)})`;
    if (this.state === State.RESUMED) return `${name}(${stateName(this.previous)}->${stateName(this.next)})`;
    return name;
  }
}

/** Returns a task's user priority, the first element of its priority tuple. Smaller runs first. */
export function urgencyOf({ priority }: TaskState): number { // hot: per task
  return priority[0] ?? 0;
}

/** The scheduler's record of one task (`distributed/scheduler.py`, `TaskState`). */

import type { TaskRow } from "../../../../protocol/messages/streams/client_to_scheduler.ts";
import type { FunctionHash, Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { ProgramId } from "../../../../protocol/messages/types/programs.ts";
import {
  isNative,
  type OpaqueSpec,
  type Reference,
  type RunSpec,
  type TaskArguments,
} from "../../../../protocol/messages/types/run_spec.ts";
import type { FrameString } from "../../../../protocol/framing/frame_strings.ts";
import { Pickled } from "../../../../protocol/msgpack/serialized.ts";
import { assert } from "../../../../internal/assert.ts";
import { hasSameBytes } from "../../../../internal/bytes.ts";
import { NO_STATE } from "../../../../runtime/machine/recommendations.ts";
import type { ClientState } from "./client_state.ts";
import { Members, NONE, withMember, withoutMember } from "../../../../internal/collections/compact_sets.ts";
import type { Counter } from "../jobs/job.ts";
import type { WorkerPool } from "./worker_pool.ts";
import { DetailedTask, type TaskDetails } from "./task_details.ts";
import type { TaskGroup } from "./task_group.ts";
import type { WorkerState } from "./worker_state.ts";
import { nbytesIn, rangesIn } from "../../../../protocol/messages/types/part_ranges.ts";

/** States as small numbers, the indexes of the table of transitions. */
export const State = {
  /** No state; used for "nothing recommended". */
  NONE: NO_STATE,
  /** Known, but not being worked on. */
  RELEASED: 1,
  /** Dependencies are missing. */
  WAITING: 2,
  /** Ready, but no worker may run it. */
  NO_WORKER: 3,
  /** Ready, but all workers are busy. */
  QUEUED: 4,
  /** Sent to a worker. */
  PROCESSING: 5,
  /** A worker holds the result. */
  MEMORY: 6,
  /** The task or one of its dependencies failed. */
  ERRED: 7,
  /** No longer known. */
  FORGOTTEN: 8,
} as const;

/** One of {@linkcode State}. */
export type State = typeof State[keyof typeof State];

/** Names of {@linkcode State}, as Dask spells them, by number. */
export const STATE_NAMES = [
  "none",
  "released",
  "waiting",
  "no-worker",
  "queued",
  "processing",
  "memory",
  "erred",
  "forgotten",
] as const;

/** Name of a state. */
export type StateName = typeof STATE_NAMES[number];

/** How far a task's result has got, whether or not a worker still holds it. */
export const Exposure = {
  /** The task has not finished, or its result was given up because an input changed. */
  NONE: 0,
  /** The task has finished. */
  COMPUTED: 1,
  /** A program may have read the result, or something computed from it. This also holds for all inputs. */
  SEEN: 2,
} as const;

/** One of {@linkcode Exposure}. */
export type Exposure = typeof Exposure[keyof typeof Exposure];

/** Shared by all tasks without inputs, so that they keep no part of their message in memory. */
const NO_REFERENCES: readonly Reference[] = [];

const NO_COUNTERS: readonly Counter[] = [];

/** Number of ticks per second. A tick is the unit of the compact timestamps that `tickOf` returns. */
const TICKS = 16_384;

/**
 * Converts a time to a 32-bit integer, which takes less memory per task than a float. It wraps around after
 * 72 hours.
 */
export function tickOf(time: number): number { // hot: per task
  return (time * TICKS) | 0;
}

/** Seconds from one tick to another. */
export function secondsBetween(from: number, to: number): number { // hot: per task
  return ((to - from) >>> 0) / TICKS;
}

/** Name of `state`, as Dask spells it. */
export function stateName(state: State): StateName {
  return STATE_NAMES[state];
}

/** Returns the bytes of a task's arguments; for a Python task, of its pickle and buffers. */
export function bytesOfArguments(args: TaskArguments | OpaqueSpec | null): number { // hot: per task
  if (args instanceof Uint8Array) return args.byteLength;
  return args instanceof Pickled ? args.totalBytes : args?.nbytes ?? 0;
}

function framesOf(args: TaskArguments | OpaqueSpec | null): readonly Uint8Array[] {
  if (args instanceof Uint8Array) return [args];
  const pickle = args instanceof Pickled ? args.header["pickled-obj"] : undefined;
  return [...pickle instanceof Uint8Array ? [pickle] : [], ...args?.frames ?? []];
}

/**
 * A task's priority: the negated user priority, the generation of its graph, and its position in the graph.
 */
export type Rank = readonly [urgency: number, generation: number, order: number];

/** The scheduler's memory that the tasks of one program take. Owned by `TaskMemory`. */
export interface MemoryAccount {
  readonly program: ProgramId;
  bytes: number;
}

/** One task. Only transitions and handlers in `scheduler/state/` write its fields. */
export class TaskState extends DetailedTask {
  /** Cluster-wide unique name. */
  readonly key: Key;
  /** The run spec without function and references; null for a value that a client stored on workers. */
  readonly #work: TaskArguments | OpaqueSpec | null;
  /** Where the results of other tasks go in the arguments. */
  readonly references: readonly Reference[];
  /** Pool of the workers that can run the task; `null` for a scattered value. */
  readonly pool: WorkerPool | null;
  /** Group of similar tasks. */
  readonly group: TaskGroup;
  /** First part of the {@linkcode Rank}: the negated user priority. Smaller runs first. */
  readonly urgency: number;
  /** Second part of the rank: the generation of the task's graph. */
  readonly generation: number;
  /** Third part of the rank: the position within the generation. */
  readonly order: number;
  /** Orders tasks of equal priority: the one that was created earlier runs first. */
  readonly sequence: number;
  /** Position in the `map` that submitted the task, from 0; -1 for none, or if several calls disagree. */
  mapIndex: number = -1;
  /** Current state. Set by {@linkcode TaskState.setState}. */
  state: State = State.RELEASED;
  /** Recommended next state, or `NONE`. Owned by `Recommendations`. */
  recommended: State = State.NONE;
  /**
   * Index in the pool's queue or in its worker's `processing`; -1 if in neither. Owned by these collections.
   */
  heapIndex: number = -1;
  /** Index in `wantsWhat` of the first client that wants the task, or -1. Owned by `WantedTasks`. */
  wantedPlace: number = -1;
  /** Index in `hasWhat` of the first worker that holds the result, or -1. Owned by `HeldTasks`. */
  heldPlace: number = -1;
  /** Tasks whose results this task takes as inputs. */
  dependencies: Members<TaskState> = NONE;
  /** Tasks that take this task's result as an input. */
  dependents: Members<TaskState> = NONE;
  /** Dependencies whose results are missing. */
  waitingOn: Members<TaskState> = NONE;
  /** Dependents that still have to run. */
  waiters: Members<TaskState> = NONE;
  /** Clients that want the result. */
  whoWants: Members<ClientState> = NONE;
  /** Workers that hold the result. */
  whoHas: Members<WorkerState> = NONE;
  /** Worker to which the task is assigned. */
  processingOn: WorkerState | null = null;
  /**
   * The worker to which this task was sent ahead while still in the state `waiting`, because its missing
   * input is being computed there (`chain_pipelining.ts`).
   */
  sentAheadTo: WorkerState | null = null;
  /** Time at which the task became ready, in ticks ({@linkcode tickOf}). */
  readyAt = 0;
  /** Id of the latest assignment to a worker. */
  runId: number = -1;
  /** Bytes of the result, -1 if unknown. */
  nbytes: number = -1;
  /** Pickle of the result's type, from the last run. */
  type: Uint8Array | null = null;
  /**
   * Copy of a small result, for inlining into dependents (`inlined_inputs.ts`). If the task has a checksum,
   * it outlasts the loss of all holders (`lost_results.ts`).
   */
  smallResult: FrameString | null = null;
  /**
   * Checksum that a recomputed result must have (`changed_results.ts`). Null if any result will do: the task
   * has not finished, is pure, creates an actor, or is Python's.
   */
  checksum: number | null = null;
  /** Whether the task has finished with a scattered value among its inputs, directly or not. */
  needsScattered = false;
  /** How far the result has got. */
  exposure: Exposure = Exposure.NONE;
  /** The account that the task counts for; null until it is counted. Owned by `TaskMemory`. */
  account: MemoryAccount | null = null;
  /** Bytes that the task adds to its account. Owned by `TaskMemory`. */
  countedBytes = 0;
  /** Where the jobs that have submitted the task count it. Owned by `Jobs`. */
  counters: readonly Counter[] = NO_COUNTERS;

  #alone: Members<TaskState> | null = null;

  /** Creates a released task without dependencies. */
  constructor(
    key: Key,
    runSpec: RunSpec | null,
    pool: WorkerPool | null,
    group: TaskGroup,
    rank: Rank,
    sequence: number,
    details: TaskDetails,
  ) {
    super(details);
    this.key = key;
    assert(
      (runSpec === null) === (pool === null),
      "A task must have a run spec if and only if it has a pool",
    );
    const isOfFunction = runSpec !== null && isNative(runSpec);
    assert(
      isOfFunction === (group.function !== null),
      "A task must have a function if and only if its group has one",
    );
    this.#work = isOfFunction ? runSpec[1] : runSpec;
    this.references = isOfFunction && runSpec[2].length > 0 ? runSpec[2] : NO_REFERENCES;
    if (this.references !== NO_REFERENCES) this.ranges = rangesIn(this.references);
    this.pool = pool;
    this.group = group;
    // The rank is stored in three fields, because an array per task would cost memory and comparison time.
    this.urgency = rank[0]; // Read by index, because destructuring would use the slower array iterator.
    this.generation = rank[1];
    this.order = rank[2];
    this.sequence = sequence;
    group.addTask();
  }

  /** Changes the state, and the counts of the group. */
  setState(state: State): void {
    assert(this.state !== State.FORGOTTEN, "A forgotten task cannot change its state");
    assert(state !== State.NONE, "`NONE` is not a valid task state");
    this.group.moveTask(this.state, state);
    this.state = state;
  }

  /**
   * A set that contains only this task. Other tasks share it wherever they need a set with just this task,
   * such as their `dependencies`.
   */
  get alone(): Members<TaskState> {
    return this.#alone ??= new Members([this]);
  }

  /** Whether `row` defines this same task: the same function, arguments and inputs. */
  isDefinedAs(hash: FunctionHash, [, args, references]: TaskRow): boolean {
    const isPython = args instanceof Pickled; // its pickle contains the function and the keys of the inputs
    if (this.isData || this.group.function !== (isPython ? null : hash)) return false;
    const [own, theirs] = [framesOf(this.#work), framesOf(args)];
    if (own.length !== theirs.length || !own.every((frame, i) => hasSameBytes(frame, theirs[i] ?? frame))) {
      return false;
    }
    return isPython || JSON.stringify(references) === JSON.stringify(this.references);
  }

  /** Whether this is a scattered value, which can't be recomputed. */
  get isData(): boolean {
    return this.#work === null;
  }

  /**
   * The run spec; null for a scattered value. Built on each access, because most tasks are sent only once.
   */
  get runSpec(): RunSpec | null { // hot: per task
    const hash = this.group.function;
    return hash === null
      ? this.#work as OpaqueSpec | null
      : [hash, this.#work as TaskArguments, this.references];
  }

  /** Bytes of the arguments; for a Python task, of its pickle and buffers. */
  get argumentBytes(): number { // hot: per task
    return bytesOfArguments(this.#work);
  }

  /** The priority as it is sent to workers. */
  get priority(): Rank {
    return [this.urgency, this.generation, this.order];
  }

  /** Name of the state, as Dask spells it. */
  get stateName(): StateName {
    return stateName(this.state);
  }

  /** Size of the result, or the assumed size. */
  get size(): number {
    return this.nbytes >= 0 ? this.nbytes : this.group.rules.dataSize;
  }

  /** Whether the task takes only a range of an input. No other task gains from the fetch of that range. */
  takesRangeOf(input: TaskState): boolean { // hot: per input
    return this.ranges?.has(input.key) === true;
  }

  /** Returns the bytes that the task takes of an input, given that all of it has `whole` bytes. */
  bytesTakenOf(input: TaskState, whole: number = input.size): number { // hot: per input
    const range = this.ranges?.get(input.key);
    return range === undefined || input.parts === null
      ? whole
      : Math.min(nbytesIn(input.parts, range), whole);
  }

  /** Sets the size of the result, and updates the sums of its holders. */
  setNbytes(nbytes: number): void {
    assert(nbytes >= 0, "A result's size is negative");
    const difference = nbytes - (this.nbytes >= 0 ? this.nbytes : 0);
    for (const ws of this.whoHas.list) ws.nbytes += difference;
    if (this.whoHas.size > 0) this.group.heldBytes += difference;
    this.group.largestBytes = Math.max(this.group.largestBytes, nbytes);
    this.nbytes = nbytes;
  }

  /** Adds a dependency, and this task as its dependent. */
  addDependency(other: TaskState): void {
    assert(other !== this, "A task depends on itself");
    assert(other.state !== State.FORGOTTEN, "A task depends on one that is forgotten");
    this.dependencies = withMember(this.dependencies, other);
    other.dependents = withMember(other.dependents, this);
    this.group.addDependency(other.group);
  }

  /** Notes that `other`'s result is missing. */
  addWaitingOn(other: TaskState): void {
    assert(this.dependencies.has(other), "A task waits for one that it does not depend on");
    assert(other.whoHas.size === 0, "A task waits for a result that is already in memory");
    this.waitingOn = withMember(this.waitingOn, other);
  }

  /** Stops waiting for `other`'s result. Returns whether this task was waiting for it. */
  removeWaitingOn(other: TaskState): boolean {
    if (!this.waitingOn.has(other)) return false;
    this.waitingOn = withoutMember(this.waitingOn, other);
    return true;
  }

  /** Notes that `other` waits for, or runs with, this result. */
  addWaiter(other: TaskState): void {
    assert(this.dependents.has(other), "A waiter is not a dependent of the task");
    if (this.waiters.size === 0) this.group.waitedFor++;
    this.waiters = withMember(this.waiters, other);
  }

  /** Notes that `other` no longer needs this result. Returns whether it did before. */
  removeWaiter(other: TaskState): boolean {
    if (!this.waiters.has(other)) return false;
    this.waiters = withoutMember(this.waiters, other);
    if (this.waiters.size === 0) this.group.waitedFor--;
    return true;
  }

  /** Notes that no task needs this result. */
  clearWaiters(): void {
    if (this.waiters.size > 0) this.group.waitedFor--;
    this.waiters = NONE;
  }

  /** Removes a dependency, without updating the `dependents` of `other`. */
  removeDependency(other: TaskState): void {
    assert(this.dependencies.has(other), "The dependency to remove does not exist");
    this.dependencies = withoutMember(this.dependencies, other);
  }

  /** Removes a dependent, without updating the `dependencies` of `other`. */
  removeDependent(other: TaskState): void {
    assert(this.dependents.has(other), "The dependent to remove does not exist");
    this.dependents = withoutMember(this.dependents, other);
  }

  /** Notes a client that wants the result. */
  addWanter(client: ClientState): void {
    assert(this.state !== State.FORGOTTEN, "A client wants a task that is forgotten");
    this.whoWants = withMember(this.whoWants, client);
  }

  /** Notes that a client no longer wants the result. Returns whether it did before. */
  removeWanter(client: ClientState): boolean {
    if (!this.whoWants.has(client)) return false;
    this.whoWants = withoutMember(this.whoWants, client);
    return true;
  }

  /** Notes a holder of the result. */
  addHolder(worker: WorkerState): void {
    assert(this.state !== State.FORGOTTEN, "A worker has the result of a forgotten task");
    if (this.whoHas.size === 0 && this.nbytes > 0) this.group.heldBytes += this.nbytes;
    this.whoHas = withMember(this.whoHas, worker);
  }

  /** Notes that a worker no longer has the result. Returns whether it did before. */
  removeHolder(worker: WorkerState): boolean {
    if (!this.whoHas.has(worker)) return false;
    this.whoHas = withoutMember(this.whoHas, worker);
    if (this.whoHas.size === 0 && this.nbytes > 0) this.group.heldBytes -= this.nbytes;
    return true;
  }

  /** Forgets all holders. */
  clearHolders(): void {
    if (this.whoHas.size > 0 && this.nbytes > 0) this.group.heldBytes -= this.nbytes;
    this.whoHas = NONE;
    this.smallResult = null;
  }

  /** Forgets all clients that want the result. */
  clearWanters(): void {
    this.whoWants = NONE;
  }

  /** Whether a dependency was forgotten, so that the task can't run. */
  get hasLostDependencies(): boolean {
    return this.lost !== null;
  }

  /** Whether a client or a dependent needs the result. */
  get needed(): boolean {
    return this.waiters.size > 0 || (this.whoWants.size > 0 && !this.isDeferred);
  }

  /** Whether the task counts as finished for its clients: the result exists, or is recomputed on demand. */
  get hasResult(): boolean {
    return this.whoHas.size > 0 || this.hasOnlyCopy || this.isDeferred;
  }

  /** Whether the scheduler has a copy of the result, and no worker has one. */
  get hasOnlyCopy(): boolean {
    return this.smallResult !== null && this.state === State.RELEASED;
  }
}

/** Returns the tasks, and all that depend on them. */
export function withDependents(tasks: Iterable<TaskState>): Set<TaskState> {
  const found = new Set(tasks);
  // also visits tasks added during the loop
  for (const ts of found) for (const dts of ts.dependents) found.add(dts);
  return found;
}

/** Whether `left` runs before `right`: smaller priority first, then the one that was created earlier. */
export function runsBefore(left: TaskState, right: TaskState): boolean {
  return comparePriority(left, right) < 0;
}

/** Order in which tasks run, for `sort`. */
export function comparePriority(left: TaskState, right: TaskState): number {
  return left.urgency - right.urgency || left.generation - right.generation || left.order - right.order ||
    left.sequence - right.sequence;
}

/** Returns the bytes that a task takes of its inputs, as far as they are known. */
export function inputBytes(ts: TaskState): number { // hot: per task
  let nbytes = 0;
  for (const dts of ts.dependencies.list) nbytes += ts.bytesTakenOf(dts, Math.max(dts.nbytes, 0));
  return nbytes;
}

/** Argument size, in bytes, above which sending the arguments costs more than the overhead of a batch. */
const LARGE_ARGUMENT_BYTES = 64 * 1024;

/**
 * Whether a task must not be sent to one worker together with related tasks. That applies in four cases:
 *
 * - The task creates an actor, which can never move to a less busy worker.
 * - A worker died while it ran the task. The task may crash the next worker too, along with the other tasks.
 * - The task may not rerun, so it fails if its worker dies, even if it was only queued there.
 * - The task has large arguments. Batching then saves almost nothing, and the first task of the batch would
 *   have to wait until the whole batch is transferred.
 */
export function mustNotBeBatched(ts: TaskState): boolean { // hot: per task
  return ts.isActor || ts.suspicious > 0 || !ts.mayRerun || ts.argumentBytes > LARGE_ARGUMENT_BYTES;
}

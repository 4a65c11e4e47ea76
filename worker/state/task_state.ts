/**
 * A worker's record of one task; the scheduler has another record of the same name. Mirrors `TaskState` of
 * distributed/worker_state_machine.py.
 *
 * @module
 */

import { assert, assertTask } from "../../internal/assert.ts";
import type { HeapItem } from "../../internal/collections/heap.ts";
import { IndexedLine } from "../../internal/collections/indexed_line.ts";
import { type Members, NONE } from "../../internal/collections/members.ts";
import type { Address, Key, Priority } from "../../protocol/messages/types/common.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";
import type { RunSpec } from "../../protocol/messages/types/run_spec.ts";
import type { StartStop } from "../../protocol/messages/types/start_stop.ts";
import type { ExecuteFailure, ExecuteSuccess, Secede } from "./stimulus.ts";

/** States as small integers: what the transition table is indexed by. */
export const State = {
  /** No state; used for "nothing recommended", "no previous" and "no next". */
  NONE: 0,
  /** Known; nothing is done with it. */
  RELEASED: 1,
  /** To be run, but a dependency is not here. */
  WAITING: 2,
  /** Could run now. */
  READY: 3,
  /** Could run now if its abstract resources were free. */
  CONSTRAINED: 4,
  /** Handed to the executor. */
  EXECUTING: 5,
  /** Still runs, and takes no slot any more: it seceded. */
  LONG_RUNNING: 6,
  /** To be gathered from a peer. */
  FETCH: 7,
  /** Being gathered. */
  FLIGHT: 8,
  /** To be gathered, but without a known holder. */
  MISSING: 9,
  /** Its result is here. */
  MEMORY: 10,
  /** Failed. */
  ERROR: 11,
  /** Cancelled during its execution or transfer. */
  CANCELLED: 12,
  /** Cancelled, then requested again in another way: to compute instead of to fetch, or the reverse. */
  RESUMED: 13,
  /** Only a step between states: the scheduler has to assign the task again. */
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

/** Data of a recommendation: what the executor said of the task. */
export type Payload = ExecuteSuccess | ExecuteFailure | Secede | null;

/**
 * Comes before every other tie-breaker: the priority of a replica has none, and a shorter tuple sorts first.
 */
export const NO_GENERATION: number = -Infinity;

/** What is needed only to run a task. A worker can hold many results, and keeps none of this for them. */
export interface Run {
  /** Function and arguments. */
  readonly spec: RunSpec;
  /** Number of this run, from 1. */
  readonly attempt: number;
  /** Whether the result is an actor, which stays with the executor. */
  readonly isActor: boolean;
  /** Seconds that it may run. */
  readonly timeout: number;
  /** What it may do, if it asks for less than others; `null` if not. */
  readonly permissions: Permissions | null;
  /** What came with it. */
  readonly annotations: Readonly<Record<string, unknown>>;
}

const NO_DEPENDENCIES: readonly TaskState[] = [];
const NO_STARTSTOPS: readonly StartStop[] = [];

/**
 * One task. Fields are changed by the state machine alone. All fields are set here, in one order: it is made
 * per task.
 */
export class TaskState implements HeapItem {
  /** Name. */
  readonly key: Key;
  /** Current state. */
  state: State = State.RELEASED;
  /** Recommended next state, or `NONE`. */
  recommended: State = State.NONE;
  /** Data of the recommendation. */
  payload: Payload = null;
  /**
   * `EXECUTING`, `LONG_RUNNING` or `FLIGHT` if it is cancelled or resumed: the state that is still in
   * progress.
   */
  previous: State = State.NONE;
  /** `FETCH` or `WAITING` if it is resumed: the state that is wanted next. */
  next: State = State.NONE;
  /** Whether the execution or transfer in progress has ended. */
  done: boolean = false;
  /** The latest assignment. */
  runId: number = -1;
  /** The assignment that the executor runs, if any. A newer assignment can have arrived meanwhile. */
  executingRunId: number | null = null;
  /** Time at which the executor got it. */
  executingSince: number = 0;
  /** Whether the scheduler wants it back, unless it has begun. */
  isRecalled: boolean = false;
  /** What to run, and how; `null` for a task that runs elsewhere, or ran. */
  run: Run | null = null;
  /** Whether a client waits for the result. */
  inlineResult: boolean = false;
  /** Smaller runs first. */
  priority: Priority;
  /** Breaks ties of priority: grows smaller with every task, so that the last comes first. */
  generation: number;
  /** Written by the heap of tasks to be run. */
  heapIndex: number = -1;
  /** Written by {@linkcode TasksUnderWay}. */
  place: number = -1;
  /** Tasks whose results this one needs, each once. */
  dependencies: readonly TaskState[] = NO_DEPENDENCIES;
  /** Tasks that need this one's result. */
  dependents: Members<TaskState> = NONE;
  /** Dependencies that are not in memory. */
  waitingForData: Members<TaskState> = NONE;
  /** Dependents that were not in memory when they began to wait. */
  waiters: Members<TaskState> = NONE;
  /** Peers that are believed to hold the result. */
  whoHas: Members<Address> = NONE;
  /** The peer it is being gathered from. */
  comingFrom: Address | null = null;
  /**
   * Whether its result was ever fetched, or given by a client. News of that can reach the scheduler after it
   * has freed the result; unlike `task-finished`, it has no number by which it is known to be old.
   */
  wasAdded: boolean = false;
  /** Number of failed transfers in a row. */
  failedTransfers: number = 0;
  /** Abstract resources that it needs to run. */
  resources: Readonly<Record<string, number>> | null = null;
  /** Whether they are taken. */
  holdsResources: boolean = false;
  /** Bytes of the result; -1 if unknown. */
  nbytes: number = -1;
  /** Pickle of the result's type, or of its name; `null` if unknown. */
  type: Uint8Array | null = null;
  /** Name of the result's type. */
  typename: string = "";
  /** Which thread ran it. */
  thread: number | null = null;
  /** Timed steps. */
  startstops: readonly StartStop[] = NO_STARTSTOPS;

  /** Makes a released task. */
  constructor(key: Key, priority: Priority, generation: number) {
    this.key = key;
    this.priority = priority;
    this.generation = generation;
  }

  /** Bytes of the result; `guess` if they are unknown. */
  expectedNbytes(guess: number): number {
    return this.nbytes < 0 ? guess : this.nbytes;
  }

  /** Whether it is ready, or would be if resources were free. */
  isReady(): boolean {
    return this.state === State.READY || this.state === State.CONSTRAINED;
  }

  /** Whether this worker has to run it, or is running it; an unwanted transfer may have to end first. */
  isProcessing(): boolean {
    if (this.state === State.RESUMED) return this.next === State.WAITING;
    return this.state >= State.WAITING && this.state <= State.LONG_RUNNING;
  }

  /** Whether the executor runs it, and it is wanted. */
  isRunning(): boolean {
    return this.state === State.EXECUTING || this.state === State.LONG_RUNNING;
  }

  /** Adds a dependency, on both sides. */
  addDependency(dependency: TaskState): void {
    if (dependency.dependents.has(this)) return;
    if (this.dependencies.length === 0) this.dependencies = [dependency];
    else (this.dependencies as TaskState[]).push(dependency);
    dependency.dependents = dependency.dependents.including(this);
  }

  /** Notes that this task waits for `dependency`, on both sides. */
  addWaitingFor(dependency: TaskState): void {
    assert(dependency.state !== State.MEMORY, "A task waits for a result that is here");
    this.waitingForData = this.waitingForData.including(dependency);
    dependency.waiters = dependency.waiters.including(this);
  }

  /** Notes that the result of `dependency` is here. */
  removeWaitingFor(dependency: TaskState): void {
    const before = this.waitingForData.size;
    this.waitingForData = this.waitingForData.excluding(dependency);
    if (this.waitingForData.size < before) return;
    assertTask(dependency.dependents.has(this), this, "is told of a result that it does not depend on");
  }

  /** Clears the dependencies that this task waited for, on both sides. */
  clearWaitingFor(): void {
    for (const dependency of this.dependencies) dependency.waiters = dependency.waiters.excluding(this);
    this.waitingForData = NONE;
  }

  /** Notes that `dependent` is forgotten. */
  removeDependent(dependent: TaskState): void {
    const before = this.dependents.size;
    this.dependents = this.dependents.excluding(dependent);
    assertTask(this.dependents.size < before, dependent, "gives up a result that it does not depend on");
  }

  /** Notes that `peer` holds the result. */
  addHolder(peer: Address): void {
    this.whoHas = this.whoHas.including(peer);
  }

  /** Notes that `peer` does not hold the result. */
  removeHolder(peer: Address): void {
    this.whoHas = this.whoHas.excluding(peer);
  }

  /** Notes that the result has no known holder. */
  clearHolders(): void {
    this.whoHas = NONE;
  }

  /** Adds a timed step. */
  addStartStop(startstop: StartStop): void {
    this.startstops = this.startstops.length === 0 ? [startstop] : [...this.startstops, startstop];
  }

  /** Forgets the timed steps: the scheduler would count them again with those of the next run. */
  clearStartStops(): void {
    this.startstops = NO_STARTSTOPS;
  }

  /** Name of the state, with the one in progress and the wanted one, as Dask prints it. */
  describe(): string {
    const name = stateName(this.state);
    if (this.state === State.CANCELLED) return `${name}(${stateName(this.previous)})`;
    if (this.state === State.RESUMED) return `${name}(${stateName(this.previous)}->${stateName(this.next)})`;
    return name;
  }
}

/** Tasks that the executor has, or those that are being fetched. Both use `place`: no task is among both. */
export class TasksUnderWay extends IndexedLine<TaskState> {
  protected override placeOf(ts: TaskState): number { // hot: per task
    return ts.place;
  }

  protected override setPlace(ts: TaskState, place: number): void { // hot: per task
    ts.place = place;
  }
}

/** The priority that the program gave a task, as the first of its numbers: smaller is more urgent. */
export function urgencyOf({ priority }: TaskState): number { // hot: per task
  return priority[0] ?? 0;
}

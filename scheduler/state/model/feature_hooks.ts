/**
 * The boundary between the core of the state machine and its features (`../features/`). The core moves tasks
 * through their states. A feature owns its state, and may call the core. The core imports no feature, and
 * reaches one only through the hooks here. `journal.ts` has those of the journal, which is optional.
 */

import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Address, FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Rate } from "../../../protocol/messages/types/task_limit.ts";
import type { ClientState } from "./records/client_state.ts";
import type { JobHooks } from "./job_hooks.ts";
import type { Rank, State, TaskState } from "./records/task_state.ts";
import type { WorkerState } from "./records/worker_state.ts";

/** Throws if `condition` is false; `what` names the broken invariant. */
export type Check = (condition: boolean, what: string) => void;

/** What the state machine does for each feature. Times are in seconds since the epoch. */
export interface Feature {
  /** Returns the time at which `tick` must be called even if no stimulus arrives; `Infinity` for never. */
  deadline?(): number;
  /** Does what is due. Called after each batch of stimuli. */
  tick?(now: number): void;
  /** Shifts stored times after the clock was set back by `seconds` (forward, if negative). */
  setBack?(seconds: number): void;
  /** Checks the feature's invariants, which must hold between stimuli. */
  validate?(check: Check): void;
}

/** All features, as the core sees them. */
export interface FeatureHooks extends Required<Feature> {
  readonly holdBack: HoldBackHooks;
  readonly retries: RetryHooks;
  readonly fairShare: FairShareHooks;
  readonly taskMemory: TaskMemoryHooks;
  readonly jobs: JobHooks;
  readonly reachability: ReachabilityHooks;
  readonly directCopies: DirectCopyHooks;
  readonly retirements: RetirementHooks;
  readonly changedResults: ChangedResultHooks;
  readonly disconnectedClients: DisconnectedClientHooks;
  readonly stallWarnings: StallWarningHooks;
  readonly workerWaits: WorkerWaitHooks;
  readonly idleTimeout: IdleTimeoutHooks;
}

/** The use of a limit on the starts of tasks. */
export interface LimitUse {
  /** Maximum number of tasks that run at once; `Infinity` for none. */
  readonly concurrency: number;
  /** The rates that apply. */
  readonly rates: readonly Rate[];
  /** Number of permits that tasks, and the calls of running tasks, hold. */
  readonly inUse: number;
  /** Time until which a server has asked to wait, in seconds since the epoch; `-Infinity` if none has. */
  readonly pausedUntil: number;
  /** The tasks that wait for a permit. */
  readonly waiting: { readonly size: number };
}

/**
 * Keeps ready tasks from starting: for a retry delay, for a limit, for copies of their inputs, or while their
 * clients are disconnected.
 */
export interface HoldBackHooks {
  /** Whether no task is held back, or needed only by disconnected clients. */
  readonly isEmpty: boolean;
  /** Whether `stops` may return true for a task. Such a task is never sent ahead. */
  mayStop(ts: TaskState): boolean;
  /** Holds back a ready task if it may not start now. Returns whether it did. */
  stops(ts: TaskState): boolean;
  /** Returns why a ready task is held back; undefined if it is not. */
  causeOf(ts: TaskState): "suspended" | "retry-delay" | "direct-copies" | "journal" | LimitUse | undefined;
  /** Whether a task that its worker gave back may go straight to another one. */
  mayMove(ts: TaskState): boolean;
  /**
   * Recommends placing the tasks that may start now, and stops those that may not any longer. Returns false
   * if nothing was due. No other recommendation may be pending.
   */
  review(): boolean;
  /** A task has left the state `start`. */
  taskMoved(ts: TaskState, start: State): void;
  /** A task started on its worker no later than `at`, in seconds since the epoch. */
  taskStarted(ts: TaskState, at: number): void;
  /** The clients or tasks that need a task have changed. */
  demandChanged(ts: TaskState): void;
  /** A waiting task has lost an input, so it is not ready. */
  inputLost(ts: TaskState): void;
}

/** Retries failed tasks. */
export interface RetryHooks {
  /** Returns whether a failed task is retried. If so, uses up one retry, and schedules the delay, if any. */
  mayRetry(ts: TaskState, failure: TaskErred): boolean;
  /** Delays a task's next run until at least the time `at`. */
  delay(ts: TaskState, at: number): void;
}

/** The position of a graph in the task order. */
export interface Place {
  /** Returns the priority of the task at index `order` in the graph. */
  priority(order: number): Rank;
  /** Reserves positions for the graph's `count` tasks. The client's next graph starts after them. */
  occupy(count: number): void;
}

/** Assigns priorities to graphs, so that clients share the cluster fairly. */
export interface FairShareHooks {
  /** Lets the first tasks of a client run ahead of `parent`, the task that opened the client. */
  giveLead(cs: ClientState, parent: TaskState): void;
  /** Returns the default `urgency` of a client's tasks: that of the task that opened the client, or 0. */
  urgencyOf(cs: ClientState): number;
  /**
   * Finds the position for a graph.
   *
   * @param urgency Negated user priority of its tasks.
   * @param graph `generation` is the one that the graph starts if it goes at the end of the order. With
   * `isJoined`, it overlaps the other graphs of its generation, as Python graphs do, instead of following
   * them.
   */
  place(cs: ClientState, urgency: number, graph: { generation: number; isJoined: boolean }): Place;
  /** A task has ended on its worker. */
  ended(ts: TaskState): void;
  /** A client has released an unfinished task, so its next graph need not wait behind that. */
  gaveUp(cs: ClientState, ts: TaskState): void;
}

/**
 * Decides about the new tasks of one message, in turn. Returns an empty string if there is room for `bytes`
 * more, and otherwise the reason for refusing them. A task with a function also needs room for that, and for
 * the group that its key selects.
 */
export type Admission = (bytes: number, hash?: FunctionHash, key?: Key) => string;

/** Counts the scheduler's memory that each program's tasks take, and refuses tasks that do not fit. */
export interface TaskMemoryHooks {
  /** Bytes that the tasks of all programs leave of the limit. */
  readonly free: number;
  /** Returns the bytes of a task that has not run. */
  estimate(key: Key, argumentBytes: number, dependencies: number): number;
  /** Begins to admit the new tasks of a message. They must be added before the next message. */
  admission(cs: ClientState): Admission;
  /**
   * Returns why a client's tasks were last refused; undefined if none ever was. That is the likely cause if
   * the client names an unknown task: it sends on until it learns of a refusal.
   */
  lastRefusal(cs: ClientState): string | undefined;
  /** Counts new tasks, once their dependencies are linked. */
  add(tasks: Iterable<TaskState>): void;
  /** Whether the program of a task has room for `bytes` more. */
  hasRoom(ts: TaskState, bytes: number): boolean;
  /**
   * Counts the error of a task that has just failed, or drops it if its program has no room. Report the error
   * to the task's clients first.
   */
  keepError(ts: TaskState): void;
  /** Counts a task again, because its error or the copy of its result has changed. */
  recount(ts: TaskState): void;
  /** Stops counting a forgotten task. */
  remove(ts: TaskState): void;
}

/** A peer that fetches results: a worker, or the scheduler itself (null). */
export type Reader = WorkerState | null;

/** Knows which workers can't fetch results from which others. */
export interface ReachabilityHooks {
  /** Whether no fetch has failed lately. */
  isFullyConnected(now: number): boolean;
  /** Returns why `reader` can't fetch from `holder`; undefined if it can. */
  failure(reader: Reader, holder: WorkerState): string | undefined;
  /** Returns why some peer can't fetch from `holder`; undefined if all can. */
  reason(holder: WorkerState): string | undefined;
  /** Whether `reader` has a result, or can fetch it from a worker. */
  canHave(reader: Reader, ts: TaskState): boolean;
  /** Returns the addresses from which `reader` can fetch a result. */
  sources(reader: WorkerState, ts: TaskState): Address[];
  /**
   * Reroutes a ready task if some worker can't fetch its inputs. Returns whether to skip normal placement.
   */
  reroutes(ts: TaskState): boolean;
  /** Forgets the failures of a worker: it has left, or has renewed its certificate. */
  forget(ws: WorkerState): void;
}

/** Copies results from relayed and joined workers to workers that Python workers can dial. */
export interface DirectCopyHooks {
  /** The worker that was asked to fetch each result, and the bytes that this adds to its `incomingBytes`. */
  readonly asked: Iterable<readonly [TaskState, { readonly receiver: WorkerState; readonly bytes: number }]>;
  /** Whether a worker was told to copy a result. */
  isToFetch(ts: TaskState, ws: WorkerState): boolean;
  /** A worker has fetched a result. */
  fetched(ts: TaskState, ws: WorkerState): void;
}

/** Drains workers before they leave. */
export interface RetirementHooks {
  /** Starts to drain a worker: it gets no more tasks, and other workers replicate its results. */
  drain(ws: WorkerState, stimulusId: string): void;
  /** Whether a worker is being drained. */
  has(ws: WorkerState): boolean;
  /** Whether a worker is about to leave, and its draining has finished. */
  isDrained(ws: WorkerState): boolean;
  /** Whether a task that has finished on `ws` must run again, because its result would leave with `ws`. */
  mustRunElsewhere(ts: TaskState, ws: WorkerState): boolean;
  /** Whether a worker was told to take over a result from one that is being drained. */
  isToFetch(ts: TaskState, ws: WorkerState): boolean;
  /** A worker has fetched a result. */
  fetched(ts: TaskState, ws: WorkerState): void;
}

/** Keeps a recomputed result from contradicting the lost one. */
export interface ChangedResultHooks {
  /** Takes over a task's current run if its result differs from the lost one. Returns whether it did. */
  intercepts(ts: TaskState, finished: TaskFinished): boolean;
  /** A failed task is retried. If a change was its failure, it and its dependents may have new results. */
  allowChange(ts: TaskState): void;
  /** A client has left, and its results count as seen. */
  clientLeft(cs: ClientState): void;
}

/** Keeps the sessions of clients whose connection broke. */
export interface DisconnectedClientHooks {
  /** Forgets a client that is being removed, whether or not it is disconnected. */
  forget(cs: ClientState): void;
}

/** Warns clients whose jobs can make no progress. */
export interface StallWarningHooks {
  /** Schedules a search for stalled tasks. Call it wherever a stall can begin. */
  scheduleCheck(): void;
  /** A worker has left with its `assigned` tasks, and with the only copies of the `lost` results. */
  workerLeft(ws: WorkerState, assigned: readonly TaskState[], lost: readonly TaskState[]): void;
}

/** Answers the requests that wait for workers. */
export interface WorkerWaitHooks {
  /** Whether a request waits for workers without naming them. */
  readonly isAnyWorkerAwaited: boolean;
  /** A worker has joined or resumed. */
  workerStarted(): void;
}

/** Detects that the scheduler has no work. */
export interface IdleTimeoutHooks {
  /** Time since which no task has been waiting or running; null while there is work, or without a timeout. */
  readonly since: number | null;
}

/**
 * The interface for extensions of the scheduler's state machine. An extension has its own operations and
 * state; hooks notify it when tasks, clients and workers come and go. Extensions are passed to the
 * constructor, and never register themselves.
 */

import type { PositionsLocated } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import { assert, assertTask } from "../../../internal/assert.ts";
import type {
  ClientReleasesFunctions,
  FireAndForget,
  UpdateGraph,
} from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { CoordinationMessage } from "../../../protocol/messages/requests/coordination.ts";
import type { Digests } from "../../../protocol/messages/monitoring/performance_metrics.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { StepRows } from "../../../protocol/messages/monitoring/jobs.ts";
import type { ProgramOutput, TaskOutput } from "../../../protocol/messages/streams/job_output.ts";
import type { JobPrograms } from "../../../protocol/messages/streams/detached_programs.ts";
import type { PendingWorkChanged } from "../../../protocol/messages/types/pending_work.ts";
import { StringSet } from "../../../internal/collections/string_map.ts";
import type { ClientState } from "./records/client_state.ts";
import type { Job } from "./jobs/job.ts";
import type { SchedulerMachine } from "./scheduler_machine.ts";
import { type ExtensionRequest, LATER, RequestError } from "./extension_requests.ts";
import type { TaskGroup } from "./records/task_group.ts";
import { State, type TaskState } from "./records/task_state.ts";
import type { WorkerState } from "./records/worker_state.ts";
import type { StoredFacts } from "./journal_facts.ts";
import type { Check } from "./feature_hooks.ts";
import type { Owners } from "./ownership.ts";

/** Maximum number of keys listed in an event. Events are kept even after their tasks are forgotten. */
export const EVENT_KEYS_MAX = 1000;

/** Messages of clients that extensions handle. The machine handles all others. */
export type ExtensionMessage =
  | ClientReleasesFunctions
  | PositionsLocated
  | CoordinationMessage
  | FireAndForget;

/** Handlers of {@linkcode ExtensionMessage}s, by operation. */
export type ExtensionHandlers = {
  readonly [Message in ExtensionMessage as Message["op"]]?: (
    m: SchedulerMachine,
    cs: ClientState,
    message: Message,
  ) => void;
};

/**
 * Handlers of requests, by operation. A handler returns the answer, or {@linkcode LATER}. If it throws a
 * {@linkcode RequestError}, that is the answer.
 */
export type RequestHandlers = {
  readonly [Request in ExtensionRequest as Request["op"]]?: (
    m: SchedulerMachine,
    request: Request,
    ask: number,
  ) => unknown;
};

/** An extension. All hooks are called while a stimulus is handled, and may send messages. */
export interface Extension {
  /** Handlers of clients' messages, by operation. */
  readonly clientStream?: ExtensionHandlers;
  /** Handlers of requests, by operation. */
  readonly requests?: RequestHandlers;
  /** A worker, a task or the scheduler logged an event for the subscribers of these topics. */
  logEvent?(m: SchedulerMachine, topics: readonly string[], msg: unknown, owners?: Owners): void;
  /** A worker sent console output of a job. */
  outputArrived?(m: SchedulerMachine, ws: WorkerState, message: TaskOutput | ProgramOutput): void;
  /** The rows of a task's steps have changed by these numbers. */
  rowsCounted?(ts: TaskState, changes: readonly StepRows[]): void;
  /** A worker listed the programs of its detached jobs. */
  programsListed?(m: SchedulerMachine, ws: WorkerState, message: JobPrograms): void;
  /** The work that a program's tasks have left pending on a worker has changed. */
  pendingWorkChanged?(m: SchedulerMachine, ws: WorkerState, message: PendingWorkChanged): void;
  /** Workers gained or lost replicas. Called once per batch of stimuli. */
  copiesChanged?(m: SchedulerMachine): void;
  /** Whether this extension told a worker to fetch a result, so that the worker's `add-keys` is trusted. */
  isToFetch?(ts: TaskState, ws: WorkerState): boolean;
  /** Returns the results for which this extension is waiting for more replicas. */
  copying?(): Iterable<TaskState>;
  /** A worker has fetched a result. */
  fetched?(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void;
  /** A worker tried to fetch a result from one of its holders, and gave up. */
  notFetched?(ts: TaskState, ws: WorkerState): void;
  /** Tasks were created or promised for keys in {@linkcode Extensions.awaitedKeys}. */
  keysAppeared?(m: SchedulerMachine, keys: readonly Key[]): void;
  /** Time at which `tick` is due, in seconds since the epoch; `Infinity` if no tick is needed. */
  readonly deadline?: number;
  /** Called when `deadline` has passed. */
  tick?(m: SchedulerMachine): void;
  /** Shifts stored times after the clock was set back by `seconds` (forward, if negative). */
  setBack?(seconds: number): void;
  /**
   * A client sent a graph; its tasks are not created yet. If `cs` is null, only the tasks keep the functions
   * alive, and not the client.
   */
  graphArrived?(m: SchedulerMachine, cs: ClientState | null, message: Pick<UpdateGraph, "functions">): void;
  /** Returns the reason for refusing all tasks that call this function; undefined if they are accepted. */
  refusal?(hash: FunctionHash): string | undefined;
  /** Returns the serialized function with this hash, if the extension stores it. */
  functionBody?(hash: FunctionHash): Uint8Array | undefined;
  /** Returns the label of a function's tasks, if the extension stores the function; see `Labeller`. */
  functionLabel?(hash: FunctionHash, name: string | undefined): string | undefined;
  /** A worker is about to be told to run a task. */
  taskPlaced?(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void;
  /** A task finished on a worker, or failed there with no retries left. */
  taskRan?(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskFinished | TaskErred): void;
  /** A run of a task failed on a worker, and the task will be retried. */
  taskRetried?(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskErred): void;
  /**
   * A task that was sent to a worker has failed with an error of its own. Its inputs are not released yet.
   */
  taskFailed?(m: SchedulerMachine, ts: TaskState): void;
  /** A client retries these failed tasks. What this hook recommends happens before they start. */
  tasksRetried?(m: SchedulerMachine, tasks: Iterable<TaskState>): void;
  /** A watched task is submitted again, or a task that it depends on has returned a different result. */
  resultOutdated?(m: SchedulerMachine, ts: TaskState): void;
  /** A task that was passed to {@linkcode Extensions.watch} changed its state. */
  taskChanged?(m: SchedulerMachine, ts: TaskState): void;
  /** The last task of a group was forgotten. */
  groupEnded?(m: SchedulerMachine, group: TaskGroup): void;
  /** A client has reconnected, and may have missed any message. */
  clientResumed?(m: SchedulerMachine, cs: ClientState): void;
  /** A client left, and all keys that it wanted were released. */
  clientLeft?(m: SchedulerMachine, cs: ClientState): void;
  /** A job has reached its final state. The tasks of a cancelled job are released afterwards. */
  jobEnded?(m: SchedulerMachine, job: Job): void;
  /** The record of an ended job was dropped, to make room for a newer one. */
  jobDropped?(m: SchedulerMachine, job: Job): void;
  /** A worker sent a heartbeat. `executing`: seconds that each of its tasks has run. */
  workerReported?(
    m: SchedulerMachine,
    ws: WorkerState,
    digests: Digests,
    executing: Readonly<Record<string, number>>,
  ): void;
  /** Whether closing a worker would lose work, even if the worker were drained first. */
  needsWorker?(ws: WorkerState): boolean;
  /** A worker left; messages to it are not sent any more. */
  workerLeft?(m: SchedulerMachine, ws: WorkerState): void;
  /**
   * Restores the facts that the extension gave to the journal. Clients, tasks and jobs are restored already.
   */
  restore?(m: SchedulerMachine, facts: StoredFacts): void;
  /** Checks the extension's invariants, which must hold between stimuli. */
  validate?(m: SchedulerMachine, check: Check): void;
}

/** The extensions of a machine, called in the order in which they were given. */
export class Extensions {
  /** Unknown keys for which extensions wait. */
  readonly awaitedKeys: Set<Key> = new StringSet();
  /** Awaited keys that became known during the current stimulus. */
  #appearedKeys: Key[] = [];
  readonly #watched = new Map<TaskState, number>();
  readonly #all: readonly Extension[];
  /** For each frequently called hook, the extensions that implement it. */
  readonly #copying: readonly Extension[];
  readonly #fetching: readonly Extension[];
  readonly #recording: readonly Extension[];
  readonly #placing: readonly Extension[];
  readonly #labelling: Extension | undefined;
  readonly #refusing: readonly Extension[];
  readonly #timed: readonly Extension[];
  readonly #arriving: readonly Extension[];
  readonly #ending: readonly Extension[];

  /** Combines extensions. No two may handle the same operation. */
  constructor(all: readonly Extension[]) {
    const ops = all.flatMap(({ clientStream = {}, requests = {} }) => [
      ...Object.keys(clientStream),
      ...Object.keys(requests),
    ]);
    assert(
      new Set(ops).size === ops.length,
      () => `Two extensions handle the same operation, among: ${ops.join(", ")}`,
    );
    this.#all = all;
    const having = (member: keyof Extension) => all.filter((extension) => member in extension);
    this.#copying = having("copiesChanged");
    this.#fetching = having("fetched");
    this.#recording = having("taskRan");
    this.#placing = having("taskPlaced");
    this.#refusing = having("refusal");
    this.#labelling = having("functionLabel")[0];
    this.#timed = having("deadline");
    this.#arriving = having("graphArrived");
    this.#ending = having("groupEnded");
  }

  /** The tasks whose state changes are reported, each with its number of watchers. */
  get watched(): ReadonlyMap<TaskState, number> {
    return this.#watched;
  }

  /** Starts reporting a task's state changes to the extensions. */
  watch(ts: TaskState): void {
    assertTask(ts.state !== State.FORGOTTEN, ts, "is watched after it was forgotten");
    this.#watched.set(ts, (this.#watched.get(ts) ?? 0) + 1);
  }

  /** Undoes one call of {@linkcode watch}. */
  unwatch(ts: TaskState): void {
    const count = this.#watched.get(ts);
    assertTask(count !== undefined, ts, "cannot be unwatched, because it is not being watched");
    if (count > 1) this.#watched.set(ts, count - 1);
    else this.#watched.delete(ts);
  }

  /** Passes a client's message to the extension that handles it. */
  handle(m: SchedulerMachine, cs: ClientState, message: ExtensionMessage): void {
    for (const { clientStream } of this.#all) {
      const handler = clientStream?.[message.op] as
        | ((m: SchedulerMachine, cs: ClientState, message: ExtensionMessage) => void)
        | undefined;
      handler?.(m, cs, message);
    }
  }

  /** Passes a request to the extension that answers it. */
  ask(m: SchedulerMachine, request: ExtensionRequest, ask: number): void {
    for (const { requests } of this.#all) {
      const handler = requests?.[request.op] as
        | ((m: SchedulerMachine, request: ExtensionRequest, ask: number) => unknown)
        | undefined;
      if (handler === undefined) continue;
      try {
        const reply = handler(m, request, ask);
        if (reply !== LATER) m.reply(ask, reply);
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
        m.refuse(ask, error);
      }
      return;
    }
    m.refuse(ask, new RequestError("RuntimeError", `No extension of this scheduler answers "${request.op}"`));
  }

  logEvent(m: SchedulerMachine, topics: readonly string[], msg: unknown, owners?: Owners): void {
    for (const extension of this.#all) extension.logEvent?.(m, topics, msg, owners);
  }

  outputArrived(m: SchedulerMachine, ws: WorkerState, message: TaskOutput | ProgramOutput): void {
    for (const extension of this.#all) extension.outputArrived?.(m, ws, message);
  }

  rowsCounted(ts: TaskState, changes: readonly StepRows[]): void {
    for (const extension of this.#all) extension.rowsCounted?.(ts, changes);
  }

  programsListed(m: SchedulerMachine, ws: WorkerState, message: JobPrograms): void {
    for (const extension of this.#all) extension.programsListed?.(m, ws, message);
  }

  pendingWorkChanged(m: SchedulerMachine, ws: WorkerState, message: PendingWorkChanged): void {
    for (const extension of this.#all) extension.pendingWorkChanged?.(m, ws, message);
  }

  copiesChanged(m: SchedulerMachine): void { // hot: per batch
    for (const extension of this.#copying) extension.copiesChanged?.(m);
  }

  /** Whether {@linkcode Extension.isToFetch} is true for any extension. */
  isToFetch(ts: TaskState, ws: WorkerState): boolean {
    return this.#all.some((extension) => extension.isToFetch?.(ts, ws) === true);
  }

  /** The union of {@linkcode Extension.copying} over all extensions. */
  copying(): Set<TaskState> {
    return new Set(this.#all.values().flatMap((extension) => extension.copying?.() ?? []));
  }

  fetched(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per copy
    for (const extension of this.#fetching) extension.fetched?.(m, ts, ws);
  }

  notFetched(ts: TaskState, ws: WorkerState): void {
    for (const extension of this.#all) extension.notFetched?.(ts, ws);
  }

  /** Records that a task was created or promised for a key. */
  noteKey(key: Key): void { // hot: per task
    if (this.awaitedKeys.size > 0 && this.awaitedKeys.delete(key)) this.#appearedKeys.push(key);
  }

  /** Whether {@linkcode Extensions.keysAppeared} has something to report. */
  get hasAppearedKeys(): boolean { // hot: per task
    return this.#appearedKeys.length > 0;
  }

  /** Reports the awaited keys that have become known. */
  keysAppeared(m: SchedulerMachine): void {
    const keys = this.#appearedKeys;
    this.#appearedKeys = [];
    for (const extension of this.#all) extension.keysAppeared?.(m, keys);
  }

  /** The earliest {@linkcode Extension.deadline}. */
  get deadline(): number { // hot: per batch
    let next = Infinity;
    for (const { deadline = Infinity } of this.#timed) next = Math.min(next, deadline);
    assert(!Number.isNaN(next), "An extension's deadline is NaN");
    return next;
  }

  /** Calls {@linkcode Extension.tick} on the extensions whose deadline has passed. */
  tick(m: SchedulerMachine): void {
    for (const extension of this.#timed) {
      if ((extension.deadline ?? Infinity) <= m.now) extension.tick?.(m);
    }
  }

  setBack(seconds: number): void {
    for (const extension of this.#all) extension.setBack?.(seconds);
  }

  graphArrived(m: SchedulerMachine, cs: ClientState | null, message: Pick<UpdateGraph, "functions">): void {
    for (const extension of this.#arriving) extension.graphArrived?.(m, cs, message);
  }

  /** The first {@linkcode Extension.refusal}; empty if there is none. */
  refusal(hash: FunctionHash): string {
    for (const extension of this.#refusing) {
      const reason = extension.refusal?.(hash);
      if (reason !== undefined) return reason;
    }
    return "";
  }

  /** The first {@linkcode Extension.functionBody}. */
  functionBody(hash: FunctionHash): Uint8Array | undefined {
    return this.#all.map((extension) => extension.functionBody?.(hash)).find((body) => body !== undefined);
  }

  /** The {@linkcode Extension.functionLabel} of the extension that stores functions. */
  functionLabel(hash: FunctionHash, name: string | undefined): string | undefined { // hot: per group
    return this.#labelling?.functionLabel?.(hash, name);
  }

  taskPlaced(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per task
    assert(
      ts.processingOn === (ts.sentAheadTo !== null ? null : ws),
      "`taskPlaced` was called with the wrong worker",
    );
    for (const extension of this.#placing) extension.taskPlaced?.(m, ts, ws);
  }

  taskRan( // hot: per task
    m: SchedulerMachine,
    ts: TaskState,
    ws: WorkerState,
    message: TaskFinished | TaskErred,
  ): void {
    for (const extension of this.#recording) extension.taskRan?.(m, ts, ws, message);
  }

  taskRetried(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskErred): void {
    for (const extension of this.#all) extension.taskRetried?.(m, ts, ws, message);
  }

  taskFailed(m: SchedulerMachine, ts: TaskState): void {
    for (const extension of this.#all) extension.taskFailed?.(m, ts);
  }

  tasksRetried(m: SchedulerMachine, tasks: Iterable<TaskState>): void {
    for (const extension of this.#all) extension.tasksRetried?.(m, tasks);
  }

  resultOutdated(m: SchedulerMachine, ts: TaskState): void {
    if (!this.#watched.has(ts)) return;
    for (const extension of this.#all) extension.resultOutdated?.(m, ts);
  }

  taskChanged(m: SchedulerMachine, ts: TaskState): void { // hot: per transition
    if (this.#watched.size === 0 || !this.#watched.has(ts)) return;
    for (const extension of this.#all) extension.taskChanged?.(m, ts);
  }

  groupEnded(m: SchedulerMachine, group: TaskGroup): void {
    assert(group.taskCount === 0, "`groupEnded` was called for a group that still has tasks");
    for (const extension of this.#ending) extension.groupEnded?.(m, group);
  }

  clientResumed(m: SchedulerMachine, cs: ClientState): void {
    for (const extension of this.#all) extension.clientResumed?.(m, cs);
  }

  clientLeft(m: SchedulerMachine, cs: ClientState): void {
    assert(cs.hasLeft, "`clientLeft` was called for a client that has not left");
    for (const extension of this.#all) extension.clientLeft?.(m, cs);
  }

  jobEnded(m: SchedulerMachine, job: Job): void {
    for (const extension of this.#all) extension.jobEnded?.(m, job);
  }

  jobDropped(m: SchedulerMachine, job: Job): void {
    for (const extension of this.#all) extension.jobDropped?.(m, job);
  }

  workerReported(
    m: SchedulerMachine,
    ws: WorkerState,
    digests: Digests,
    executing: Readonly<Record<string, number>>,
  ): void {
    assert(!ws.hasLeft, "`workerReported` was called for a removed worker");
    for (const extension of this.#all) extension.workerReported?.(m, ws, digests, executing);
  }

  /** Whether {@linkcode Extension.needsWorker} is true for any extension. */
  needsWorker(ws: WorkerState): boolean {
    return this.#all.some((extension) => extension.needsWorker?.(ws) === true);
  }

  workerLeft(m: SchedulerMachine, ws: WorkerState): void {
    assert(ws.hasLeft, "`workerLeft` was called for a worker that has not left");
    for (const extension of this.#all) extension.workerLeft?.(m, ws);
  }

  restore(m: SchedulerMachine, facts: StoredFacts): void {
    for (const extension of this.#all) extension.restore?.(m, facts);
  }

  validate(m: SchedulerMachine, check: Check): void {
    for (const extension of this.#all) extension.validate?.(m, check);
  }
}

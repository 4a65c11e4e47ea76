/**
 * Extensions of the machine. An extension has its own operations and state; hooks tell it when tasks, clients
 * and workers come and go. Extensions are passed to the constructor; none registers itself.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type {
  ClientReleasesFunctions,
  FireAndForget,
  UpdateGraph,
} from "../../../protocol/messages/streams/client_scheduler.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/common.ts";
import type { CoordinationMessage } from "../../../protocol/messages/requests/coordination.ts";
import type { Digests } from "../../../protocol/messages/types/performance.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_scheduler.ts";
import type { ClientState } from "./client_state.ts";
import type { SchedulerMachine } from "./machine.ts";
import { type ExtensionRequest, LATER, RequestError } from "./requests.ts";
import type { TaskGroup } from "./task_group.ts";
import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** Maximum number of keys in a list of an event: events are kept, also when the tasks are forgotten. */
export const EVENT_KEYS_MAX = 1000;

/** Messages of clients that extensions handle. The machine handles all others. */
export type ExtensionMessage = ClientReleasesFunctions | CoordinationMessage | FireAndForget;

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

/** Throws if `condition` is false; `what` names the broken invariant. */
export type Check = (condition: boolean, what: string) => void;

/** An extension. All hooks are called while a stimulus is handled, and may send messages. */
export interface Extension {
  /** Handlers of clients' messages, by operation. */
  readonly clientStream?: ExtensionHandlers;
  /** Handlers of requests, by operation. */
  readonly requests?: RequestHandlers;
  /** A worker, a task or the scheduler itself tells something to all who listen to these topics. */
  logEvent?(m: SchedulerMachine, topics: readonly string[], msg: unknown): void;
  /** Workers got copies of results, or lost them. Called once for a batch of stimuli. */
  copiesChanged?(m: SchedulerMachine): void;
  /** Whether a worker was told to fetch a result, so that it is believed to have it. */
  isToFetch?(ts: TaskState, ws: WorkerState): boolean;
  /** Results of which it waits for further copies. */
  copying?(): Iterable<TaskState>;
  /** A worker has fetched a result. */
  fetched?(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void;
  /** A worker tried to fetch a result from one of its holders, and gave up. */
  notFetched?(ts: TaskState, ws: WorkerState): void;
  /** Keys became known that {@linkcode SchedulerMachine.awaitedKeys} has. */
  keysAppeared?(m: SchedulerMachine, keys: readonly Key[]): void;
  /** Time at which `tick` is due, in seconds since the epoch; `Infinity` if it is not. */
  readonly deadline?: number;
  /** The deadline has passed. */
  tick?(m: SchedulerMachine): void;
  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack?(seconds: number): void;
  /**
   * A client sent a graph; its tasks are not created yet. Without the client, only they need the functions.
   */
  graphArrived?(m: SchedulerMachine, cs: ClientState | null, message: Pick<UpdateGraph, "functions">): void;
  /** Returns why no task of this function can run; undefined if they can. */
  refusal?(hash: FunctionHash): string | undefined;
  /** A worker is about to be told to run a task. */
  taskPlaced?(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void;
  /** A worker ran a task, to its result or to the error with which the task fails. */
  taskRan?(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskFinished | TaskErred): void;
  /** A task of {@linkcode SchedulerMachine.watched} went to another state. */
  taskChanged?(m: SchedulerMachine, ts: TaskState): void;
  /** The last task of a group was forgotten. */
  groupEnded?(m: SchedulerMachine, group: TaskGroup): void;
  /** A client left, and all keys that it wanted were released. */
  clientLeft?(m: SchedulerMachine, cs: ClientState): void;
  /** A worker sent a heartbeat. `executing`: seconds that each of its tasks has run. */
  workerReported?(
    m: SchedulerMachine,
    ws: WorkerState,
    digests: Digests,
    executing: Readonly<Record<string, number>>,
  ): void;
  /** Whether work would be lost with a worker, even if it were emptied first. */
  needsWorker?(ws: WorkerState): boolean;
  /** A worker left; messages to it are not sent any more. */
  workerLeft?(m: SchedulerMachine, ws: WorkerState): void;
  /** Checks what must hold between two stimuli. */
  validate?(m: SchedulerMachine, check: Check): void;
}

/** The extensions of a machine, called in the order in which they were given. */
export class Extensions {
  readonly #all: readonly Extension[];
  /** By what is called often: the extensions that have it. */
  readonly #copying: readonly Extension[];
  readonly #fetching: readonly Extension[];
  readonly #recording: readonly Extension[];
  readonly #placing: readonly Extension[];
  readonly #refusing: readonly Extension[];
  readonly #timed: readonly Extension[];
  readonly #arriving: readonly Extension[];
  readonly #ending: readonly Extension[];

  /** Joins extensions. Each operation is handled by one of them. */
  constructor(all: readonly Extension[]) {
    const ops = all.flatMap(({ clientStream = {}, requests = {} }) => [
      ...Object.keys(clientStream),
      ...Object.keys(requests),
    ]);
    assert(new Set(ops).size === ops.length, () => `Two extensions handle the same of ${ops.join(", ")}`);
    this.#all = all;
    const having = (member: keyof Extension) => all.filter((extension) => member in extension);
    this.#copying = having("copiesChanged");
    this.#fetching = having("fetched");
    this.#recording = having("taskRan");
    this.#placing = having("taskPlaced");
    this.#refusing = having("refusal");
    this.#timed = having("deadline");
    this.#arriving = having("graphArrived");
    this.#ending = having("groupEnded");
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

  /** See {@linkcode Extension.logEvent}. */
  logEvent(m: SchedulerMachine, topics: readonly string[], msg: unknown): void {
    for (const extension of this.#all) extension.logEvent?.(m, topics, msg);
  }

  /** See {@linkcode Extension.copiesChanged}. */
  copiesChanged(m: SchedulerMachine): void { // hot: per batch
    for (const extension of this.#copying) extension.copiesChanged?.(m);
  }

  /** Whether one of them says so; see {@linkcode Extension.isToFetch}. */
  isToFetch(ts: TaskState, ws: WorkerState): boolean {
    return this.#all.some((extension) => extension.isToFetch?.(ts, ws) === true);
  }

  /** Those of all of them; see {@linkcode Extension.copying}. */
  copying(): Set<TaskState> {
    return new Set(this.#all.values().flatMap((extension) => extension.copying?.() ?? []));
  }

  /** See {@linkcode Extension.fetched}. */
  fetched(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per copy
    for (const extension of this.#fetching) extension.fetched?.(m, ts, ws);
  }

  /** See {@linkcode Extension.notFetched}. */
  notFetched(ts: TaskState, ws: WorkerState): void {
    for (const extension of this.#all) extension.notFetched?.(ts, ws);
  }

  /** See {@linkcode Extension.keysAppeared}. */
  keysAppeared(m: SchedulerMachine, keys: readonly Key[]): void {
    assert(keys.length > 0, "No key appeared");
    for (const extension of this.#all) extension.keysAppeared?.(m, keys);
  }

  /** The earliest {@linkcode Extension.deadline}. */
  get deadline(): number { // hot: per batch
    let next = Infinity;
    for (const { deadline = Infinity } of this.#timed) next = Math.min(next, deadline);
    assert(!Number.isNaN(next), "An extension is to be ticked at no time");
    return next;
  }

  /** Calls {@linkcode Extension.tick} of those whose deadline has passed. */
  tick(m: SchedulerMachine): void {
    for (const extension of this.#timed) {
      if ((extension.deadline ?? Infinity) <= m.now) extension.tick?.(m);
    }
  }

  /** See {@linkcode Extension.setBack}. */
  setBack(seconds: number): void {
    for (const extension of this.#all) extension.setBack?.(seconds);
  }

  /** See {@linkcode Extension.graphArrived}. */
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

  /** See {@linkcode Extension.taskPlaced}. */
  taskPlaced(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per task
    assert(
      ts.processingOn === (ts.sentAheadTo !== null ? null : ws),
      "A task is said to be placed where it is not",
    );
    for (const extension of this.#placing) extension.taskPlaced?.(m, ts, ws);
  }

  /** See {@linkcode Extension.taskRan}. */
  taskRan( // hot: per task
    m: SchedulerMachine,
    ts: TaskState,
    ws: WorkerState,
    message: TaskFinished | TaskErred,
  ): void {
    for (const extension of this.#recording) extension.taskRan?.(m, ts, ws, message);
  }

  /** See {@linkcode Extension.taskChanged}. */
  taskChanged(m: SchedulerMachine, ts: TaskState): void {
    assert(m.watched.has(ts), "An extension is told of a task that nobody watches");
    for (const extension of this.#all) extension.taskChanged?.(m, ts);
  }

  /** See {@linkcode Extension.groupEnded}. */
  groupEnded(m: SchedulerMachine, group: TaskGroup): void {
    assert(group.taskCount === 0, "A group ends that has tasks");
    for (const extension of this.#ending) extension.groupEnded?.(m, group);
  }

  /** See {@linkcode Extension.clientLeft}. */
  clientLeft(m: SchedulerMachine, cs: ClientState): void {
    assert(cs.hasLeft, "A client is said to have left, and is there");
    for (const extension of this.#all) extension.clientLeft?.(m, cs);
  }

  /** See {@linkcode Extension.workerReported}. */
  workerReported(
    m: SchedulerMachine,
    ws: WorkerState,
    digests: Digests,
    executing: Readonly<Record<string, number>>,
  ): void {
    assert(!ws.hasLeft, "A worker reports that has left");
    for (const extension of this.#all) extension.workerReported?.(m, ws, digests, executing);
  }

  /** Whether one of them says so; see {@linkcode Extension.needsWorker}. */
  needsWorker(ws: WorkerState): boolean {
    return this.#all.some((extension) => extension.needsWorker?.(ws) === true);
  }

  /** See {@linkcode Extension.workerLeft}. */
  workerLeft(m: SchedulerMachine, ws: WorkerState): void {
    assert(ws.hasLeft, "A worker is said to have left, and is there");
    for (const extension of this.#all) extension.workerLeft?.(m, ws);
  }

  /** See {@linkcode Extension.validate}. */
  validate(m: SchedulerMachine, check: Check): void {
    for (const extension of this.#all) extension.validate?.(m, check);
  }
}

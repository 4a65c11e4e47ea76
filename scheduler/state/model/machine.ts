/**
 * The data of the state machine. All modules of this folder work on it.
 *
 * @module
 */

import { assert, assertTask } from "../../../internal/assert.ts";
import { hasSameBytes } from "../../../internal/bytes.ts";
import { Recommendations } from "../../../internal/machine/recommendations.ts";
import { Story } from "../../../internal/machine/story.ts";
import { KeyTable } from "../../../internal/collections/key_table.ts";
import { TextMap, TextSet } from "../../../internal/collections/text_map.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/common.ts";
import { type RunSpec, type Runtime, runtimeOf } from "../../../protocol/messages/types/run_spec.ts";
import { AwayClients } from "./away_clients.ts";
import type { ClientState } from "./client_state.ts";
import type { Answer, SchedulerEvent } from "./effects.ts";
import { type Extension, Extensions } from "./extension.ts";
import { LostValues } from "./losses.ts";
import { MoveTotals } from "./moving_costs.ts";
import { OpenRequests, type RequestError } from "./requests.ts";
import { OutboxBuilder } from "./outbox.ts";
import type { MemoryMeasure } from "../../../protocol/messages/requests/diagnostics.ts";
import { LatestFailures } from "./latest_failures.ts";
import { Pool } from "./pool.ts";
import { Postponed } from "./postponed.ts";
import { Reach } from "./reach.ts";
import type { Retirement, RetireRequest } from "./retirement.ts";
import { Pauses } from "./retries.ts";
import type { Span } from "./spans.ts";
import { Stranded } from "./stranded.ts";
import type { ErrorPayload, TaskDetails } from "./task_details.ts";
import { GROUP_RULES, type GroupRules, type TaskGroup } from "./task_group.ts";
import { TaskGroups } from "./task_groups.ts";
import { comparePriority, type Rank, State, STATE_NAMES, type StateName, TaskState } from "./task_state.ts";
import { Turns } from "./turns.ts";
import { WorkerNames } from "./worker_names.ts";
import type { WorkerState } from "./worker_state.ts";

/** Options; the names follow Dask's configuration. */
export interface SchedulerStateOptions {
  /** Whether each changed task is checked after each stimulus. Default: false. */
  readonly validate?: boolean;
  /**
   * Number of root-ish tasks per thread that a worker gets; the others stay queued (`worker-saturation`).
   * `Infinity` turns queuing off. Default: 1.1.
   */
  readonly workerSaturation?: number;
  /**
   * Seconds of work that a worker may hold beyond `workerSaturation`, if its tasks are known to be short. 0
   * turns it off. Default: 0.1. See `placement.ts`, `isWorkerFull`.
   */
  readonly workerQueueTime?: number;
  /** Seconds that a task is assumed to take before the first one has run, by the function part of its key. */
  readonly defaultTaskDurations?: Readonly<Record<string, number>>;
  /** Assumed seconds of tasks of which nothing is known (`unknown-task-duration`). Default: 0.5. */
  readonly unknownTaskDuration?: number;
  /**
   * Number of workers that may die while they run a task, before the task fails (`allowed-failures`).
   * Default: 3.
   */
  readonly allowedFailures?: number;
  /**
   * Seconds between two looks for tasks that wait behind others while a thread idles elsewhere
   * (`work-stealing-interval`). `Infinity` turns that off, and `spreading.ts` with it (`work-stealing`).
   * Default: 0.1.
   */
  readonly stealingInterval?: number;
  /**
   * Number of transitions after which the machine fails, to find endless loops in tests. Default: 0, never.
   */
  readonly transitionCounterMax?: number;
  /** Number of errors of tasks that are kept (`erred-tasks.max-history`). Default: 100. */
  readonly failuresKept?: number;
  /** Number of transitions that are kept for stories. Default: 16384. */
  readonly transitionLogLength?: number;
  /** Assumed bytes per second between workers, until it is measured. Default: 100 MB/s. */
  readonly bandwidth?: number;
  /** What counts for the placement of groups. Default: as in Dask. */
  readonly groupRules?: Partial<GroupRules>;
  /** By which measure workers are compared that could take or drop copies. Default: as in Dask. */
  readonly memoryMeasure?: MemoryMeasure;
  /** Seconds for which new memory that no result needs may be temporary. Default: 30. */
  readonly recentToOldTime?: number;
  /** Seconds without a message after which a worker is removed (`worker-ttl`). Default: never. */
  readonly workerTtl?: number;
  /**
   * Seconds without a task that waits or runs, after which the scheduler is to end (`idle-timeout`). Default:
   * never.
   */
  readonly idleTimeout?: number;
  /** Clients of one host that are waited for at a time after their links broke. Default: 4096. */
  readonly awayPerHost?: number;
  /**
   * Number of tasks of a chain that a worker is given before their input is there; of short ones more
   * (`followers.ts`). Default: 0, as in Dask.
   */
  readonly followersMax?: number;
  /**
   * Number of inputs from which on a task carries the small ones (`many-inputs`). Default: never, as in Dask.
   */
  readonly manyInputs?: number;
  /** Encodes an error that the scheduler raises for a task. Default: its message. */
  readonly encodeError?: (error: Error) => ErrorPayload;
}

/** A request that waits for workers. */
export interface Wait {
  /** Number of workers that it waits for. */
  readonly count: number;
  /** Addresses, names or hosts that count; null: all workers do. */
  readonly among: ReadonlySet<string> | null;
  /** Only workers that run tasks of this kind count; undefined: all. */
  readonly runtime: Runtime | undefined;
  /** Deadline, in seconds since the epoch; `Infinity` for none. */
  deadline: number;
}

/** A request that waits until a worker has freed values. */
export interface FreeWait {
  /** The worker. */
  readonly worker: Address;
  /** The values. */
  readonly keys: readonly Key[];
  /** Deadline, in seconds since the epoch. */
  deadline: number;
}

/** Work that is left for after the transitions that a stimulus recommended. */
export type Afterwards = (() => void) | void;

/** Maximum size of the pickle of a type's name, in bytes, and maximum number of names that are cached. */
const TYPE_BYTES = 4096;
const TYPES_MAX = 1000;

/** Most stimuli bring no answer and no event. */
const NONE: readonly never[] = [];

/** The scheduler's state. */
export class SchedulerMachine {
  /** See {@linkcode SchedulerStateOptions.validate}. */
  readonly validate: boolean;
  /** See {@linkcode SchedulerStateOptions.workerSaturation}. */
  readonly workerSaturation: number;
  /** See {@linkcode SchedulerStateOptions.workerQueueTime}. */
  readonly workerQueueTime: number;
  /** See {@linkcode SchedulerStateOptions.allowedFailures}. */
  readonly allowedFailures: number;
  /** See {@linkcode SchedulerStateOptions.stealingInterval}. */
  readonly stealingInterval: number;
  /** See {@linkcode SchedulerStateOptions.transitionCounterMax}. */
  readonly transitionCounterMax: number;
  /** See {@linkcode SchedulerStateOptions.memoryMeasure}. */
  readonly memoryMeasure: MemoryMeasure;
  /** See {@linkcode SchedulerStateOptions.recentToOldTime}. */
  readonly recentToOldTime: number;
  /** See {@linkcode SchedulerStateOptions.workerTtl}. */
  readonly workerTtl: number;
  /** See {@linkcode SchedulerStateOptions.idleTimeout}. */
  readonly idleTimeout: number;
  /** See {@linkcode SchedulerStateOptions.awayPerHost}. */
  readonly awayPerHost: number;
  /** See {@linkcode SchedulerStateOptions.followersMax}. */
  readonly followersMax: number;
  /** See {@linkcode SchedulerStateOptions.manyInputs}. */
  readonly manyInputs: number;
  /** See {@linkcode SchedulerStateOptions.encodeError}. */
  readonly encodeError: (error: Error) => ErrorPayload;

  /** All known tasks. */
  readonly tasks: KeyTable<Key, TaskState> = new KeyTable();
  /** Scattered values that were lost lately. */
  readonly lostValues: LostValues = new LostValues();
  /** Which workers can't fetch from which others. */
  readonly reach: Reach = new Reach();
  /** Registered workers. */
  readonly workers: Map<Address, WorkerState> = new TextMap();
  /** Registered clients. */
  readonly clients: Map<ClientId, ClientState> = new TextMap();
  /** Clients whose link broke, and that may come back. */
  readonly away: AwayClients = new AwayClients();
  /** Groups of tasks. */
  readonly groups: TaskGroups;
  /** Extensions of the machine. */
  readonly extensions: Extensions;

  /** Workers by what restrictions call them. */
  readonly workersByName: WorkerNames = new WorkerNames();
  /** All pools that have had workers or tasks. */
  readonly pools: Pool[] = [];
  readonly #types: Map<string, Uint8Array> = new TextMap();

  /** Bytes per second between workers. */
  bandwidth: number;
  /** Number of the last assignment. */
  runId = 0;
  /** Grows with every task made. */
  sequence = 0;
  /** Number of the last graph, or group of graphs. */
  generation = 0;
  /** Time of the last change of `generation`. */
  generationTime: number = -Infinity;
  /** Order of the tasks of several clients. */
  readonly turns: Turns = new Turns(this);
  /**
   * Number of batches of clients' messages so far, which tells them apart as causes. To write a time instead
   * would take longer than most messages take.
   */
  heard = 0;
  /** Number of transitions so far. */
  transitionCounter = 0;

  /** Workers that are being emptied. */
  readonly retirements: Map<WorkerState, Retirement> = new Map();
  /** Requests that wait for workers to be retired, by the number of the answer. */
  readonly retireRequests: Map<number, RetireRequest> = new Map();
  /** Results that have, or had lately, more than one holder. */
  readonly copied: Set<TaskState> = new Set();
  /** Whether copies or workers changed since the retirements were last checked. */
  hasReplicaNews = false;
  /** Whether workers began to run since the waits for them were looked at. */
  hasWorkerNews = false;
  /** Requests that wait for workers to run, by the number of the answer. */
  readonly waits: Map<number, Wait> = new Map();
  /** Requests that wait until a worker has freed values, by the number of the answer. */
  readonly freeWaits: Map<number, FreeWait> = new Map();
  /** Requests that wait for an extension, by the number of the answer. */
  readonly requests: OpenRequests = new OpenRequests();
  /** Tasks of which extensions are told when they go to another state, with the number of those who asked. */
  readonly watched: Map<TaskState, number> = new Map();
  /** Unknown keys for which extensions wait. */
  readonly awaitedKeys: Set<Key> = new TextSet();
  /** Those of them that became known during this stimulus. */
  appearedKeys: Key[] = [];
  /** Spans by their ids, the oldest first. */
  readonly spans: Map<string, Span> = new TextMap();
  /** Number of tasks with a {@linkcode TaskState.sentAheadTo}. */
  followerCount = 0;
  /** The worker of each thread that ran out of work in this batch; see `spreading.ts`. */
  readonly freedThreads: WorkerState[] = [];
  /** Ready tasks that are placed after their siblings. */
  readonly postponed: Postponed = new Postponed();
  /** Seconds that urgent tasks waited on the workers that they were recalled from; see `overtaking.ts`. */
  readonly urgentWaits: WeakMap<TaskState, number> = new WeakMap();
  /** Tasks that were placed by the current stimulus, and that something may follow. */
  placed: TaskState[] = [];
  /** Failed tasks that run again later. */
  readonly pauses: Pauses = new Pauses();
  /** Tasks and graphs that no worker can run. */
  readonly stranded: Stranded = new Stranded();
  /** Time of the next look for tasks to move; `Infinity` while no worker could take any. */
  stealAt: number = Infinity;
  /** Time of the last look for tasks to move. */
  stoleAt: number = -Infinity;
  /**
   * Seconds from then until the next one, at least. It begins as a fraction: if a field of whole numbers gets
   * one later, V8 compiles all code of the machine again.
   */
  stealingPause = 0.1;
  /** Time of the last look for silent workers; -1 if there was none. */
  lastSilenceLook = -1;
  /** Time since which no task waits or runs; null while one does. */
  idleSince: number | null = null;
  /** Number of looks for tasks to move. */
  looks = 0;
  /** Tasks that workers were asked to give back to others. */
  readonly moves: MoveTotals = new MoveTotals();

  /** Recommended transitions. */
  readonly recommendations: Recommendations<State, TaskState> = new Recommendations();
  /** Messages to send. */
  readonly outbox: OutboxBuilder = new OutboxBuilder();
  /** The latest errors of tasks, also of those that were forgotten or ran again since. */
  readonly failures: LatestFailures;
  /** The latest transitions. */
  readonly story: Story<StateName>;
  /** Tasks that are checked at the end of the stimulus. */
  readonly touched: Set<TaskState> = new Set();

  /** Time of the last call, in seconds since the epoch. */
  latest: number = -Infinity;
  /** Time of the current stimulus, in seconds since the epoch. */
  now = 0;
  /** Id of the current stimulus. */
  stimulusId = "";

  /** Makes an empty machine. */
  constructor(options: SchedulerStateOptions, extensions: readonly Extension[]) {
    this.extensions = new Extensions(extensions);
    this.groups = new TaskGroups(options.defaultTaskDurations ?? {}, options.unknownTaskDuration, {
      ...GROUP_RULES,
      ...options.groupRules,
    });
    this.validate = options.validate ?? false;
    this.workerSaturation = options.workerSaturation ?? 1.1;
    this.workerQueueTime = Math.max(options.workerQueueTime ?? 0.1, 0);
    this.allowedFailures = options.allowedFailures ?? 3;
    this.stealingInterval = options.stealingInterval ?? 0.1;
    this.transitionCounterMax = options.transitionCounterMax ?? 0;
    this.memoryMeasure = options.memoryMeasure ?? "optimistic";
    this.recentToOldTime = options.recentToOldTime ?? 30;
    this.workerTtl = options.workerTtl ?? Infinity;
    this.idleTimeout = options.idleTimeout ?? Infinity;
    this.awayPerHost = options.awayPerHost ?? 4096;
    this.bandwidth = options.bandwidth ?? 100e6;
    this.followersMax = options.followersMax ?? 0;
    this.manyInputs = options.manyInputs ?? Infinity;
    this.encodeError = options.encodeError ?? ((error) => error.message);
    this.failures = new LatestFailures(options.failuresKept ?? 100);
    this.story = new Story(STATE_NAMES, options.transitionLogLength ?? 16384);
  }

  #answers: (readonly [ask: number, answer: Answer])[] = [];
  #events: SchedulerEvent[] = [];

  /** Number of ready tasks that wait for a worker. */
  get queuedCount(): number {
    let count = 0;
    for (const { queued, unrunnable } of this.pools) count += queued.size + unrunnable.size;
    return count;
  }

  /** Whether no task waits or runs, nor a graph that will be tasks. */
  get isIdle(): boolean {
    if (this.queuedCount > 0 || this.stranded.graphs.size > 0 || this.pauses.size > 0) return false;
    for (const ws of this.workers.values()) if (ws.processing.size > 0 || ws.isMakingGraphs) return false;
    return true;
  }

  /** Answers the question with the number `ask`. */
  answer(ask: number, answer: Answer): void {
    assert(Number.isInteger(ask), () => `"${answer.op}" answers a question without a number`);
    this.#answers.push([ask, answer]);
  }

  /** Answers a request of an extension. */
  reply(ask: number, reply: unknown): void {
    this.requests.end(ask);
    this.answer(ask, { op: "request", reply });
  }

  /** Answers a request of an extension with an error. */
  refuse(ask: number, { name, message }: RequestError): void {
    this.requests.end(ask);
    this.answer(ask, { op: "request", error: { name, message } });
  }

  /** Has extensions told when a task goes to another state. */
  watch(ts: TaskState): void {
    assertTask(ts.state !== State.FORGOTTEN, ts, "is watched after it was forgotten");
    this.watched.set(ts, (this.watched.get(ts) ?? 0) + 1);
  }

  /** Ends one {@linkcode watch}. */
  unwatch(ts: TaskState): void {
    const count = this.watched.get(ts);
    assertTask(count !== undefined, ts, "is not watched");
    if (count > 1) this.watched.set(ts, count - 1);
    else this.watched.delete(ts);
  }

  /** Emits an event. */
  tell(event: SchedulerEvent): void {
    this.#events.push(event);
  }

  /** Returns the collected answers and events, and clears them. */
  takeAnswers(): {
    readonly answers: readonly (readonly [ask: number, answer: Answer])[];
    readonly events: readonly SchedulerEvent[];
  } {
    const answers = this.#answers.length > 0 ? this.#answers : NONE;
    const events = this.#events.length > 0 ? this.#events : NONE;
    if (answers !== NONE) this.#answers = [];
    if (events !== NONE) this.#events = [];
    return { answers, events };
  }

  /** Begins to handle a stimulus. */
  begin(stimulusId: string, now: number): void {
    this.stimulusId = stimulusId;
    this.now = now;
  }

  /**
   * Returns one shared copy of a result's type for all results of that type. The argument is a view of a
   * whole message, which it would keep in memory.
   *
   * @param type Unchecked.
   */
  typeOf(typename: string, type: unknown): Uint8Array | null { // hot: per task
    if (!(type instanceof Uint8Array) || type.byteLength > TYPE_BYTES) return null;
    const known = this.#types.get(typename);
    if (known !== undefined && hasSameBytes(known, type)) return known;
    const copy = type.slice();
    if (this.#types.size >= TYPES_MAX) this.#types.clear();
    this.#types.set(typename, copy);
    return copy;
  }

  /** Whether the type of a result is known to have this name. */
  hasType(ts: TaskState, typename: string): boolean {
    return this.#types.get(typename) === ts.type;
  }

  /** Names of the types that {@linkcode SchedulerMachine.typeOf} returned lately. */
  typenames(): ReadonlyMap<Uint8Array | null, string> {
    return new Map(Array.from(this.#types, ([name, type]) => [type, name]));
  }

  /** Returns the pool of workers that run tasks of a runtime. */
  pool(runtime: Runtime): Pool { // hot: per task
    for (const pool of this.pools) if (pool.runtime === runtime) return pool;
    const pool = new Pool(runtime);
    this.pools.push(pool);
    return pool;
  }

  /** Recommends a state for each of `tasks`, which it sorts: the most urgent one goes there first. */
  recommendAll(tasks: TaskState[], state: State): void {
    tasks.sort(comparePriority);
    // The last recommendation is followed first.
    for (let i = tasks.length - 1; i >= 0; i--) this.recommendations.add(tasks[i] as TaskState, state);
  }

  /** Creates a released task. A task without a run spec is a value, which never runs. */
  addTask( // hot: per task
    key: Key,
    runSpec: RunSpec | null,
    group: TaskGroup,
    rank: Rank,
    details: TaskDetails,
  ): TaskState {
    const pool = runSpec === null ? null : this.pool(runtimeOf(runSpec));
    const ts = new TaskState(key, runSpec, pool, group, rank, this.sequence++, details);
    const count = this.tasks.size;
    this.tasks.set(key, ts);
    assertTask(this.tasks.size > count, ts, "is made twice");
    if (this.awaitedKeys.size > 0 && this.awaitedKeys.delete(key)) this.appearedKeys.push(key);
    return ts;
  }

  /**
   * Returns the task of a key, which mostly is `likely`. Among a million tasks, the table would have to be
   * fetched from memory in several places.
   */
  find(key: Key, likely: TaskState | undefined): TaskState | undefined { // hot: per task
    return likely?.key === key ? likely : this.tasks.get(key);
  }
}

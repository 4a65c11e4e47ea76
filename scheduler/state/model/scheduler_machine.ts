/** The data and options of the scheduler's state machine. All modules in `scheduler/state/` operate on it. */

import { assert, assertTask } from "../../../internal/assert.ts";
import type { TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { hasSameBytes } from "../../../internal/bytes.ts";
import { Recommendations } from "../../../runtime/machine/recommendations.ts";
import { Story } from "../../../runtime/machine/story.ts";
import { KeyTable } from "../../../internal/collections/string_hash_table.ts";
import { StringMap, StringSet } from "../../../internal/collections/string_map.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { type ProgramId, programOf } from "../../../protocol/messages/types/programs.ts";
import { type RunSpec, type Runtime, runtimeOf } from "../../../protocol/messages/types/run_spec.ts";
import { DisconnectedClients } from "./disconnected_clients.ts";
import type { ClientState } from "./client_state.ts";
import type { Answer, SchedulerEvent } from "./effects.ts";
import { type Extension, Extensions } from "./extension.ts";
import { LostValues } from "./lost_values.ts";
import { MoveTotals } from "../features/stealing/stealing_costs.ts";
import { OpenRequests, type RequestError } from "./extension_requests.ts";
import { OutboxBuilder } from "./outbox.ts";
import type { MemoryMeasure } from "../../../protocol/messages/requests/diagnostics.ts";
import { LatestFailures } from "./recent_failures.ts";
import { Pool } from "./worker_pool.ts";
import { StealingSchedule } from "../features/stealing/stealing_schedule.ts";
import { Reachability } from "../features/reachability/reachability.ts";
import type { Retirement, RetireRequest } from "./retirement.ts";
import { RetryDelays } from "../features/retries/retries.ts";
import type { Span } from "./spans.ts";
import { PromisedKeys } from "./promised_keys.ts";
import { StallWarnings } from "../features/stalls/unrunnable_tasks.ts";
import type { ErrorPayload, TaskDetails } from "./task_details.ts";
import { GROUP_RULES, type GroupRules, type TaskGroup } from "./task_group.ts";
import { TaskGroups } from "./task_groups.ts";
import { comparePriority, type Rank, State, STATE_NAMES, type StateName, TaskState } from "./task_state.ts";
import { FairShare } from "../features/fair_share/fair_share.ts";
import { WorkerNames } from "./worker_names.ts";
import type { WorkerState } from "./worker_state.ts";
import { Limiters } from "../features/limits/limiters.ts";
import { SuspendedTasks } from "../features/disconnected_clients/suspended_tasks.ts";
import { TaskMemory } from "../features/task_memory/task_memory.ts";
import type { Journal } from "./journal.ts";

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
   * A worker may get more tasks than `workerSaturation` allows, as long as all its tasks are expected to
   * finish within this number of seconds. 0 turns this off. Default: 0.1. See `isWorkerFull` in
   * `worker_load.ts`.
   */
  readonly workerQueueTime?: number;
  /** Assumed seconds per task until the first one has run, by key prefix. */
  readonly defaultTaskDurations?: Readonly<Record<string, number>>;
  /** Assumed seconds per task when its duration is unknown (`unknown-task-duration`). Default: 0.5. */
  readonly unknownTaskDuration?: number;
  /**
   * Number of workers that may die while they run a task, before the task fails (`allowed-failures`).
   * Default: 3.
   */
  readonly allowedFailures?: number;
  /**
   * Seconds between periodic work-stealing scans (`work-stealing-interval`). With `Infinity`, tasks never
   * move away from their inputs (`work-stealing`). Default: 0.1.
   */
  readonly stealingInterval?: number;
  /**
   * Number of transitions after which the state machine throws an error, so that tests can detect endless
   * loops. Default: 0, for no limit.
   */
  readonly transitionCounterMax?: number;
  /** Maximum number of task errors to keep (`erred-tasks.max-history`). Default: 100. */
  readonly failuresKept?: number;
  /** Number of transitions that are kept for stories. Default: 16384. */
  readonly transitionLogLength?: number;
  /** Assumed bytes per second between workers, until it is measured. Default: 100 MB/s. */
  readonly bandwidth?: number;
  /** Thresholds for root-ish task groups, and the default result size. Default: as in Dask. */
  readonly groupRules?: Partial<GroupRules>;
  /** Memory measure by which workers are compared when replicas are added or dropped. Default: as in Dask. */
  readonly memoryMeasure?: MemoryMeasure;
  /** Seconds after which unmanaged memory counts as old rather than recent. Default: 30. */
  readonly recentToOldTime?: number;
  /** Seconds without a message after which a worker is removed (`worker-ttl`). Default: never. */
  readonly workerTtl?: number;
  /**
   * Seconds without a waiting or running task after which the scheduler shuts down (`idle-timeout`). Default:
   * never.
   */
  readonly idleTimeout?: number;
  /**
   * Seconds that a client has to reconnect after a restart. Default: as long as after a broken connection.
   */
  readonly restoredClientTtl?: number;
  /** Maximum number of disconnected clients per host that may wait to reconnect. Default: 4096. */
  readonly awayPerHost?: number;
  /**
   * Maximum number of tasks of a chain that are sent to a worker before their input is ready; four times as
   * many if they are short (`chain_pipelining.ts`). Default: 0, as in Dask.
   */
  readonly followersMax?: number;
  /**
   * Minimum number of inputs at which a task's small inputs are inlined into its message (`many-inputs`).
   * Default: never, as in Dask.
   */
  readonly manyInputs?: number;
  /** Bytes of the scheduler's memory that tasks may take (`task-memory`). Default: no limit. */
  readonly taskMemory?: number;
  /** Encodes an error that the scheduler raises for a task. Default: its message. */
  readonly encodeError?: (error: Error) => ErrorPayload;
}

/** A request that waits for workers. */
export interface Wait {
  /** Number of running workers to wait for. */
  readonly count: number;
  /** Addresses, names or hosts of the workers that count; null for all. */
  readonly among: ReadonlySet<string> | null;
  /** Runtime of the workers that count; undefined for all. */
  readonly runtime: Runtime | undefined;
  /** Deadline, in seconds since the epoch; `Infinity` for none. */
  deadline: number;
}

/** A request that waits until a worker has freed values. */
export interface FreeWait {
  /** Address of the worker. */
  readonly worker: Address;
  /** Keys of the values. */
  readonly keys: readonly Key[];
  /** Deadline, in seconds since the epoch. */
  deadline: number;
}

/** A run whose result differs from the lost one; see `handlers/changed_results.ts`. */
export interface ChangedRun {
  /** The task. */
  readonly ts: TaskState;
  /** The worker's report. */
  readonly finished: TaskFinished;
  /** The keys of which each client has yet to say whether it has read them. */
  readonly unanswered: Map<ClientState, Set<Key>>;
}

/** An optional callback to run after the transitions that a stimulus recommended. */
export type Afterwards = (() => void) | void;

/**
 * Maximum size of a result's pickled Python type, in bytes, and maximum number of such types in the cache.
 */
const TYPE_BYTES = 4096;
const TYPES_MAX = 1000;

/** Shared empty list: most stimuli produce no answers and no events. */
const NONE: readonly never[] = [];

/** The scheduler's state. */
export class SchedulerMachine {
  readonly validate: boolean;
  readonly workerSaturation: number;
  readonly workerQueueTime: number;
  readonly allowedFailures: number;
  readonly stealingInterval: number;
  readonly transitionCounterMax: number;
  readonly memoryMeasure: MemoryMeasure;
  readonly recentToOldTime: number;
  readonly workerTtl: number;
  readonly idleTimeout: number;
  readonly restoredClientTtl: number | undefined;
  readonly awayPerHost: number;
  readonly followersMax: number;
  readonly manyInputs: number;
  readonly encodeError: (error: Error) => ErrorPayload;

  /** All known tasks. */
  readonly tasks: KeyTable<Key, TaskState> = new KeyTable();
  /** Recently lost scattered values. */
  readonly lostValues: LostValues = new LostValues();
  /** Which workers can't fetch from which others. */
  readonly reach: Reachability = new Reachability();
  /** Registered workers. */
  readonly workers: Map<Address, WorkerState> = new StringMap();
  /** Registered clients. */
  readonly clients: Map<ClientId, ClientState> = new StringMap();
  /** Disconnected clients that may still reconnect. */
  readonly away: DisconnectedClients = new DisconnectedClients();
  /** Groups of tasks. */
  readonly groups: TaskGroups;
  /** The memory that each program's tasks take. */
  readonly taskMemory: TaskMemory;
  /** Extensions of the machine. */
  readonly extensions: Extensions;

  /** Workers by address, name and host, as used in restrictions. */
  readonly workersByName: WorkerNames = new WorkerNames();
  /** All pools that have had workers or tasks. */
  readonly pools: Pool[] = [];
  readonly #types: Map<string, Uint8Array> = new StringMap();

  /** Estimated bandwidth between workers, in bytes per second. */
  bandwidth: number;
  /** Run id of the latest assignment of a task to a worker. */
  runId = 0;
  /** Sequence number for the next task that is created. */
  sequence = 0;
  /** Generation of the latest graph. Graphs that arrive close together share one. */
  generation = 0;
  /** Time of the last change of `generation`. */
  generationTime: number = -Infinity;
  /** Fair-share order of the tasks of different clients. */
  readonly turns: FairShare = new FairShare(this);
  /**
   * Number of client message batches so far, used in stimulus ids. Formatting a timestamp instead would take
   * longer than handling most messages.
   */
  clientBatches = 0;
  /** Number of transitions so far. */
  transitionCounter = 0;

  /** Workers that are being drained. */
  readonly retirements: Map<WorkerState, Retirement> = new Map();
  /** Requests that wait for workers to be retired, by `ask` id. */
  readonly retireRequests: Map<number, RetireRequest> = new Map();
  /** Results that have, or recently had, more than one holder. */
  readonly copied: Set<TaskState> = new Set();
  /** Whether replicas or workers have changed since the retirements were last checked. */
  replicasChanged = false;
  /** Whether a worker has started running since `waits` was last checked. */
  hasNewRunningWorker = false;
  /** Requests that wait for running workers, by `ask` id. */
  readonly waits: Map<number, Wait> = new Map();
  /** Requests that wait until a worker has freed values, by `ask` id. */
  readonly freeWaits: Map<number, FreeWait> = new Map();
  /** Requests that wait for an extension's answer, by `ask` id. */
  readonly requests: OpenRequests = new OpenRequests();
  /** Tasks whose state changes are reported to extensions, each with its number of watchers. */
  readonly watched: Map<TaskState, number> = new Map();
  /** Keys of Python graphs that have no tasks yet. */
  readonly promised: PromisedKeys = new PromisedKeys();
  /** Unknown keys for which extensions wait. */
  readonly awaitedKeys: Set<Key> = new StringSet();
  /** Awaited keys that became known during the current stimulus. */
  appearedKeys: Key[] = [];
  /** Spans by their ids, the oldest first. */
  readonly spans: Map<string, Span> = new StringMap();
  /** Number of tasks with a {@linkcode TaskState.sentAheadTo}. */
  followerCount = 0;
  /**
   * Tasks placed during the current stimulus whose dependent may be sent ahead; see `chain_pipelining.ts`.
   */
  placed: TaskState[] = [];
  /** Runs that returned a changed result, and wait for the answers of clients, by run id. */
  readonly changedRuns: Map<number, ChangedRun> = new Map();
  /** Tasks that may be waiting only for the scheduler's copies of results; see `lost_results.ts`. */
  readonly restoring: Set<TaskState> = new Set();
  /** Failed tasks that are waiting out their retry delay. */
  readonly pauses: RetryDelays = new RetryDelays();
  /** Limits on the starts of tasks, with the tasks that wait for them. */
  readonly limiters: Limiters = new Limiters(this);
  /** Unfinished tasks that only disconnected clients need. */
  readonly suspended: SuspendedTasks = new SuspendedTasks(this.away);
  /** Collects the facts that survive a restart; null without a journal. */
  journal: Journal | null = null;
  /** Time at which the workers that a journal lists are removed, unless they have rejoined. */
  rejoinDeadline = Infinity;
  /** Tasks and graphs that make no progress. */
  readonly stranded: StallWarnings = new StallWarnings();
  /** Times of work-stealing scans. */
  readonly stealing: StealingSchedule;
  /** Time of the last check for silent workers; -1 if there was none. */
  lastTtlCheck = -1;
  /** Time since which no task has been waiting or running; null while there is work. */
  idleSince: number | null = null;
  /** Totals of the tasks that were recalled from workers by work stealing. */
  readonly moves: MoveTotals = new MoveTotals();

  /** Recommended transitions. */
  readonly recommendations: Recommendations<State, TaskState> = new Recommendations();
  /** Messages to send. */
  readonly outbox: OutboxBuilder = new OutboxBuilder();
  /** The most recent task errors, including those of tasks that were since forgotten or retried. */
  readonly failures: LatestFailures;
  /** The latest transitions. */
  readonly story: Story<StateName>;
  /** Tasks to validate at the end of the stimulus. */
  readonly touched: Set<TaskState> = new Set();

  /** Time of the last call of `handle`, in seconds since the epoch. */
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
    this.taskMemory = new TaskMemory(this, options.taskMemory ?? Infinity);
    this.validate = options.validate ?? false;
    this.workerSaturation = options.workerSaturation ?? 1.1;
    this.workerQueueTime = Math.max(options.workerQueueTime ?? 0.1, 0);
    this.allowedFailures = options.allowedFailures ?? 3;
    this.stealingInterval = options.stealingInterval ?? 0.1;
    this.stealing = new StealingSchedule(this.stealingInterval);
    this.transitionCounterMax = options.transitionCounterMax ?? 0;
    this.memoryMeasure = options.memoryMeasure ?? "optimistic";
    this.recentToOldTime = options.recentToOldTime ?? 30;
    this.workerTtl = options.workerTtl ?? Infinity;
    this.idleTimeout = options.idleTimeout ?? Infinity;
    this.restoredClientTtl = options.restoredClientTtl;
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

  /** The programs that are connected, or may still reconnect. */
  get programs(): ProgramId[] {
    const first = this.clients.values().filter(({ id, isHolder }) =>
      !isHolder && id === programOf(id) as string
    );
    return Array.from(first, ({ id }) => programOf(id));
  }

  /** Number of ready tasks that wait for a worker. */
  get queuedCount(): number {
    let count = this.restoring.size;
    for (const { queued, unrunnable } of this.pools) count += queued.size + unrunnable.size;
    return count;
  }

  /** Whether no task is waiting or running, and no graph is still being turned into tasks. */
  get isIdle(): boolean {
    if (this.queuedCount > 0 || this.stranded.graphs.size > 0 || this.pauses.size > 0) return false;
    if (this.suspended.size > 0 || this.limiters.hasWaiting) return false;
    for (const ws of this.workers.values()) if (ws.processing.size > 0 || ws.isMakingGraphs) return false;
    return true;
  }

  /** Whether `transitions/hold_back.ts` may keep a task from starting. Such a task is never sent ahead. */
  mayBeHeldBack(ts: TaskState): boolean { // hot: per task
    return ts.limit !== null || (this.pauses.size > 0 && this.pauses.has(ts)) || this.suspended.has(ts);
  }

  /** Answers the stimulus with the id `ask`. */
  answer(ask: number, answer: Answer): void {
    assert(Number.isInteger(ask), () => `The answer to "${answer.op}" has no integer id`);
    this.#answers.push([ask, answer]);
  }

  /** Answers a request that an extension handles. */
  reply(ask: number, reply: unknown): void {
    this.requests.end(ask);
    this.journal?.requestEnded(ask, { reply });
    this.answer(ask, { op: "request", reply });
  }

  /** Sends an error as the answer to a request that an extension handles. */
  refuse(ask: number, { name, message }: RequestError): void {
    this.requests.end(ask);
    this.journal?.requestEnded(ask);
    this.answer(ask, { op: "request", error: { name, message } });
  }

  /** Starts reporting a task's state changes to extensions. */
  watch(ts: TaskState): void {
    assertTask(ts.state !== State.FORGOTTEN, ts, "is watched after it was forgotten");
    this.watched.set(ts, (this.watched.get(ts) ?? 0) + 1);
  }

  /** Undoes one call of {@linkcode watch}. */
  unwatch(ts: TaskState): void {
    const count = this.watched.get(ts);
    assertTask(count !== undefined, ts, "cannot be unwatched, because it is not being watched");
    if (count > 1) this.watched.set(ts, count - 1);
    else this.watched.delete(ts);
  }

  /** Emits an event. */
  emit(event: SchedulerEvent): void {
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

  /** Sets the id and time of the stimulus that is about to be handled. */
  begin(stimulusId: string, now: number): void {
    this.stimulusId = stimulusId;
    this.now = now;
  }

  /**
   * Interns a result's pickled type, so that all results of that type share one copy. The argument is a view
   * into a whole message, and keeping it would keep that message in memory.
   *
   * @param type Not validated by the parser.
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

  /** Returns the names of the types that {@linkcode SchedulerMachine.typeOf} has cached. */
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

  /** Recommends a state for each of `tasks`, highest priority first. Sorts `tasks` in place. */
  recommendAll(tasks: TaskState[], state: State): void {
    tasks.sort(comparePriority);
    // Recommendations are a stack, so push in reverse order.
    for (let i = tasks.length - 1; i >= 0; i--) this.recommendations.add(tasks[i] as TaskState, state);
  }

  /** Creates a released task. A task without a run spec is a scattered value, which never runs. */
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
    assertTask(this.tasks.size > count, ts, "is created twice");
    this.journal?.taskAdded(ts, details);
    if (this.awaitedKeys.size > 0 && this.awaitedKeys.delete(key)) this.appearedKeys.push(key);
    return ts;
  }

  /**
   * Returns the task with this key. The caller's guess, `likely`, is checked first, because a lookup in a
   * table of a million tasks causes several CPU cache misses.
   */
  find(key: Key, likely: TaskState | undefined): TaskState | undefined { // hot: per task
    return likely?.key === key ? likely : this.tasks.get(key);
  }
}

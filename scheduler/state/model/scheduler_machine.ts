/** The data and options of the core of the scheduler's state machine. */

import { assert, assertTask } from "../../../internal/assert.ts";
import { hasSameBytes } from "../../../internal/bytes.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import type { MemoryMeasure } from "../../../protocol/messages/requests/diagnostics.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { type ProgramId, programOf } from "../../../protocol/messages/types/programs.ts";
import { type RunSpec, type Runtime, runtimeOf } from "../../../protocol/messages/types/run_spec.ts";
import { Recommendations } from "../../../runtime/machine/recommendations.ts";
import { Story } from "../../../runtime/machine/story.ts";
import type { ClientState } from "./records/client_state.ts";
import type { Answer, SchedulerEvent } from "./effects.ts";
import { type Extension, Extensions } from "./extension.ts";
import { OpenRequests, type RequestError } from "./extension_requests.ts";
import type { FeatureHooks } from "./feature_hooks.ts";
import type { Journal } from "./journal.ts";
import { LostValues } from "./lost_values.ts";
import { Outbox } from "./outbox.ts";
import { PromisedKeys } from "./promised_keys.ts";
import { RecentFailures } from "./recent_failures.ts";
import { Spans } from "./spans.ts";
import type { ErrorPayload, TaskDetails } from "./records/task_details.ts";
import { GROUP_RULES, type GroupRules, type TaskGroup } from "./records/task_group.ts";
import { TaskGroups } from "./records/task_groups.ts";
import {
  comparePriority,
  type Rank,
  type State,
  STATE_NAMES,
  type StateName,
  TaskState,
} from "./records/task_state.ts";
import { WorkerNames } from "./records/worker_names.ts";
import { WorkerPool } from "./records/worker_pool.ts";
import type { WorkerState } from "./records/worker_state.ts";

/** Options of the core; the names follow Dask's configuration. */
export interface MachineOptions {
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
  /**
   * Maximum number of tasks of a chain that are sent to a worker before their input is ready; four times as
   * many if they are short (`chain_pipelining.ts`). Default: 0, as in Dask.
   */
  readonly pipelineDepth?: number;
  /**
   * Minimum number of inputs at which a task's small inputs are inlined into its message (`many-inputs`).
   * Default: never, as in Dask.
   */
  readonly manyInputs?: number;
  /** Encodes an error that the scheduler raises for a task. Default: its message. */
  readonly encodeError?: (error: Error) => ErrorPayload;
  /** Returns the ticket by which workers know a program. Default: its id. */
  readonly ticketOf?: (program: ProgramId) => ProgramId;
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

/**
 * The tasks, workers and clients of a scheduler, and the stimulus that is being handled. State that one
 * feature owns is in {@linkcode SchedulerMachine.features}. The core knows only their hooks, which is the
 * default type.
 */
export class SchedulerMachine<Features extends FeatureHooks = FeatureHooks> {
  readonly validate: boolean;
  readonly workerSaturation: number;
  readonly workerQueueTime: number;
  readonly allowedFailures: number;
  readonly stealingInterval: number;
  readonly transitionCounterMax: number;
  readonly memoryMeasure: MemoryMeasure;
  readonly recentToOldTime: number;
  readonly pipelineDepth: number;
  readonly manyInputs: number;
  readonly encodeError: (error: Error) => ErrorPayload;
  /** Returns the ticket by which workers know a program. No client may learn it. */
  readonly ticketOf: (program: ProgramId) => ProgramId;

  /** The built-in features. */
  readonly features: Features;
  /** Extensions of the machine. */
  readonly extensions: Extensions;
  /** Collects the facts that survive a restart; null without a journal. */
  journal: Journal | null = null;

  /** All known tasks. */
  readonly tasks: Map<Key, TaskState> = new StringMap();
  /** Recently lost scattered values. */
  readonly lostValues: LostValues = new LostValues();
  /** Registered workers. */
  readonly workers: Map<Address, WorkerState> = new StringMap();
  /** Registered clients. */
  readonly clients: Map<ClientId, ClientState> = new StringMap();
  /** Groups of tasks. */
  readonly groups: TaskGroups;
  /** Workers by address, name and host, as used in restrictions. */
  readonly workersByName: WorkerNames = new WorkerNames();
  /** All pools that have had workers or tasks. */
  readonly pools: WorkerPool[] = [];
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
  /**
   * Number of client message batches so far, used in stimulus ids. Formatting a timestamp instead would take
   * longer than handling most messages.
   */
  clientBatches = 0;
  /** Number of transitions so far. */
  transitionCounter = 0;

  /** Results that have, or recently had, more than one holder. */
  readonly copied: Set<TaskState> = new Set();
  /** Whether replicas or workers have changed since the end of the last batch of stimuli. */
  replicasChanged = false;
  /** Requests that wait for an extension's answer, by `ask` id. */
  readonly requests: OpenRequests = new OpenRequests();
  /** Keys of Python graphs that have no tasks yet. */
  readonly promised: PromisedKeys = new PromisedKeys();
  /** Spans: the names under which user code has grouped tasks. */
  readonly spans: Spans = new Spans();
  /** Number of tasks with a {@linkcode TaskState.sentAheadTo}. */
  followerCount = 0;
  /**
   * Tasks placed during the current stimulus whose dependent may be sent ahead; see `chain_pipelining.ts`.
   */
  placed: TaskState[] = [];
  /** Tasks that may be waiting only for the scheduler's copies of results; see `lost_results.ts`. */
  readonly restoring: Set<TaskState> = new Set();

  /** Recommended transitions. */
  readonly recommendations: Recommendations<State, TaskState> = new Recommendations();
  /** Messages to send. */
  readonly outbox: Outbox = new Outbox();
  /** The most recent task errors, including those of tasks that were since forgotten or retried. */
  readonly failures: RecentFailures;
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

  /** @param makeFeatures Creates the features, which may keep the machine, but can't use it yet. */
  constructor(
    options: MachineOptions,
    extensions: readonly Extension[],
    makeFeatures: (m: SchedulerMachine<Features>) => Features,
  ) {
    this.extensions = new Extensions(extensions);
    this.groups = new TaskGroups(
      options.defaultTaskDurations ?? {},
      options.unknownTaskDuration,
      { ...GROUP_RULES, ...options.groupRules },
      (hash, name) => this.extensions.functionLabel(hash, name),
    );
    this.validate = options.validate ?? false;
    this.workerSaturation = options.workerSaturation ?? 1.1;
    this.workerQueueTime = Math.max(options.workerQueueTime ?? 0.1, 0);
    this.allowedFailures = options.allowedFailures ?? 3;
    this.stealingInterval = options.stealingInterval ?? 0.1;
    this.transitionCounterMax = options.transitionCounterMax ?? 0;
    this.memoryMeasure = options.memoryMeasure ?? "optimistic";
    this.recentToOldTime = options.recentToOldTime ?? 30;
    this.bandwidth = options.bandwidth ?? 100e6;
    this.pipelineDepth = options.pipelineDepth ?? 0;
    this.manyInputs = options.manyInputs ?? Infinity;
    this.encodeError = options.encodeError ?? ((error) => error.message);
    this.ticketOf = options.ticketOf ?? ((program) => program);
    this.failures = new RecentFailures(options.failuresKept ?? 100);
    this.story = new Story(STATE_NAMES, options.transitionLogLength ?? 16384);
    this.features = makeFeatures(this);
  }

  #answers: (readonly [ask: number, answer: Answer])[] = [];
  #events: SchedulerEvent[] = [];

  /** The programs that are connected, or may still reconnect. */
  get programs(): ProgramId[] {
    const first = this.clients.values().filter(({ id, isInternal }) =>
      !isInternal && id === programOf(id) as string
    );
    return Array.from(first, ({ id }) => programOf(id));
  }

  /** Number of clients, without the internal ones. */
  get clientCount(): number {
    return this.clients.values().reduce((count, { isInternal }) => isInternal ? count : count + 1, 0);
  }

  /** Number of ready tasks that wait for a worker. */
  get queuedCount(): number {
    let count = this.restoring.size;
    for (const { queued, unrunnable } of this.pools) count += queued.size + unrunnable.size;
    return count;
  }

  /**
   * Whether no task is waiting or running, no graph is still being turned into tasks, and no job is detached.
   */
  get isIdle(): boolean {
    if (this.queuedCount > 0 || this.promised.graphs.size > 0 || !this.features.holdBack.isEmpty) {
      return false;
    }
    for (const ws of this.workers.values()) {
      if (ws.processing.size > 0 || ws.isMakingGraphs || ws.programCount > 0) return false;
    }
    return true;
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

  /** Records the time of a call of `handle`. If the clock went backwards, shifts all stored times with it. */
  noteTime(now: number): void { // hot: per batch
    assert(Number.isFinite(now), "The current time is not a finite number");
    const back = this.latest - now;
    this.latest = now;
    if (back > 0) this.setBack(back);
    assert(this.generationTime <= now, "The time of the last graph is in the future");
  }

  /** Shifts all stored times after the clock was set back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    assert(Number.isFinite(seconds), "The clock jump is not a finite number");
    // Clamp to the current time, because rounding in the subtraction could give a time in the future.
    this.generationTime = Math.min(this.generationTime - seconds, this.latest);
    for (const ws of this.workers.values()) ws.setBack(seconds);
    for (const cs of this.clients.values()) cs.lastSeen -= seconds;
    this.features.setBack(seconds);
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
  pool(runtime: Runtime): WorkerPool { // hot: per task
    for (const pool of this.pools) if (pool.runtime === runtime) return pool;
    const pool = new WorkerPool(runtime);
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
    this.extensions.noteKey(key);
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

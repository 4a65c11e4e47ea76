/**
 * The mutable data of the worker's state machine, and the helpers that keep its collections consistent.
 * Private to this folder; other code uses {@linkcode WorkerState}.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import { Heap } from "../../internal/collections/heap.ts";
import { OrderedSet } from "../../internal/collections/intrusive_ordered_set.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Address, Key, Priority } from "../../protocol/messages/types/field_validators.ts";
import { seedOf } from "../../internal/random.ts";
import { Recommendations } from "../../runtime/machine/recommendations.ts";
import { Story } from "../../runtime/machine/story.ts";
import type { CancelledRun } from "./cancelled_runs.ts";
import type { TimedRun } from "./task_timeouts.ts";
import { PrefetchDepth } from "./prefetch_depth.ts";
import { PrefetchSizeLimit } from "./prefetch_size_limit.ts";
import type { Instruction } from "./instruction.ts";
import { ConstrainedTasks, Resources } from "./resources.ts";
import { isBefore, TaskHeap } from "./task_heap.ts";
import {
  NO_GENERATION,
  type Payload,
  State,
  STATE_NAMES,
  type StateName,
  TaskState,
  urgencyOf,
} from "./task_state.ts";
import { PrefetchPriorityGuard } from "./prefetch_priority_guard.ts";

/** Options of a worker's state machine. */
export interface WorkerStateOptions {
  /** Contact address of this worker, which never fetches from itself. */
  readonly address: Address;
  /** Number of threads. Several short tasks may be queued per thread; see `prefetch_depth.ts`. */
  readonly nthreads: number;
  /** Maximum number of concurrent async tasks per thread. Default 1. */
  readonly tasksPerThread?: number;
  /** Seconds that a cancelled or timed-out task has to stop before it is abandoned. Default 1. */
  readonly cancelGrace?: number;
  /**
   * Whether the key of a cancelled task may later be used for a different task. This can happen even with
   * hashed keys, because the hash covers only the keys of the inputs, and users may choose those. If true,
   * the result of a cancelled run or transfer is not reused. Default false, as in Dask.
   */
  readonly keysAreReused?: boolean;
  /** Whether to check all invariants after each batch of stimuli. Slow. Default false. */
  readonly validate?: boolean;
  /** Amount of each abstract resource. Default none. */
  readonly resources?: Readonly<Record<string, number>>;
  /** Maximum bytes per request to a peer; the first key is exempt. Default 50 MB. */
  readonly transferMessageBytesLimit?: number;
  /** Maximum number of concurrent requests to peers, applied once 10 MB are in flight. Default 10. */
  readonly transferIncomingCountLimit?: number;
  /** Maximum total bytes in flight; the first key is exempt. Default unlimited. */
  readonly transferIncomingBytesLimit?: number;
  /** Maximum total bytes of the inputs of running tasks; the first task is exempt. Default unlimited. */
  readonly runningInputBytesLimit?: number;
  /** Assumed bytes of a result while its size is unknown. Default 1024. */
  readonly defaultDataSize?: number;
  /** Number of entries kept for {@linkcode WorkerState.story}. Default 1000. */
  readonly logLength?: number;
  /** The state machine throws after this many transitions, to detect endless loops. Default unlimited. */
  readonly transitionCounterMax?: number;
}

/** A request to a peer that is in flight. */
export interface Transfer {
  /**
   * The tasks whose results were requested. A task is removed if its value is scattered to this worker before
   * the reply arrives.
   */
  tasks: readonly TaskState[];
  /** Expected size in bytes, counted against the transfer limits. */
  readonly nbytes: number;
  /** Tasks that were cancelled in flight, and whose keys may now name different tasks. */
  stale: Set<TaskState> | undefined;
}

/** The state machine's data. Mirrors the attributes of Dask's `WorkerState`. */
export class WorkerMachine {
  /** Contact address of this worker. */
  readonly address: Address;
  readonly validate: boolean;
  readonly keysAreReused: boolean;
  /** All tasks. */
  readonly tasks = new StringMap<Key, TaskState>();
  /** The records among `tasks` that are ranges to fetch, with the keys of their results; see `ranges.ts`. */
  readonly ranges = new Map<TaskState, Key>();
  /** Number of tasks in each state. */
  readonly counts: number[] = STATE_NAMES.map(() => 0);
  /** Tasks in `READY`, by priority. A task's priority must not change while it is in the heap. */
  readonly ready = new Heap<TaskState>(isBefore);
  /** Tasks in `CONSTRAINED`: ready, but requiring abstract resources. */
  readonly constrained = new ConstrainedTasks();
  /**
   * Tasks that count towards the executor's capacity: those in `EXECUTING`, or cancelled or resumed from it.
   */
  readonly executing = new OrderedSet<TaskState>();
  /** Seceded tasks: those in `LONG_RUNNING`, or cancelled or resumed from that state. */
  readonly longRunning = new Set<TaskState>();
  /** Cancelled tasks that are still in the executor; see `cancelled_runs.ts`. */
  readonly cancelledRuns = new Map<TaskState, CancelledRun>();
  /** Running tasks that have a timeout; see `task_timeouts.ts`. */
  readonly timedRuns = new Map<TaskState, TimedRun>();
  /** The results that each peer is believed to hold. */
  readonly hasWhat = new Map<Address, Set<TaskState>>();
  /** The tasks in `FETCH` that each peer could provide. */
  readonly dataNeeded = new Map<Address, TaskHeap>();
  /** Tasks in `MISSING`. */
  readonly missing = new Set<TaskState>();
  /** Tasks in `FLIGHT`, or cancelled or resumed from that state. */
  readonly inFlightTasks = new OrderedSet<TaskState>();
  /** The request in flight to each peer; at most one per peer. */
  readonly inFlightWorkers = new Map<Address, Transfer>();
  /** Busy peers, with the time at which they may be asked again. */
  readonly busyWorkers = new Map<Address, number>();
  /** Time of the last "busy" reply, and the back-off in seconds that followed. Shared by all peers. */
  refusedAt = -Infinity;
  busyPause = 0;
  /** Total and available abstract resources. */
  readonly resources: Resources;
  /** Log of recent transitions. */
  readonly story: Story<StateName>;
  /** Number of keys that the scheduler has asked this worker to free so far. */
  frees = 0;
  /** Recommended transitions. */
  readonly recommendations = new Recommendations<State, TaskState>();

  readonly transferMessageBytesLimit: number;
  readonly transferIncomingCountLimit: number;
  readonly transferIncomingBytesLimit: number;
  readonly runningInputBytesLimit: number;
  readonly transitionCounterMax: number;
  readonly tasksPerThread: number;
  readonly defaultDataSize: number;
  readonly cancelGrace: number;

  /** Number of threads that run tasks, excluding lost ones. */
  nthreads: number;
  /** The task concurrency last reported to the scheduler; it excludes threads held by cancelled tasks. */
  reportedThreads: number;
  /** Tasks whose threads could not be replaced, with the time at which each was cancelled or timed out. */
  lostThreads: ReadonlyMap<string, number> = new Map();

  /** Computes how many tasks may be in the executor at a time. */
  readonly prefetchDepth: PrefetchDepth;
  /** The large inputs of the tasks in `executing`. */
  readonly largeInputs = new PrefetchSizeLimit();
  /**
   * The lowest user priority (highest {@linkcode urgencyOf}) among the tasks that were sent to the executor
   * and not withdrawn.
   */
  leastUrgent = -Infinity;
  readonly #chain = new PrefetchPriorityGuard(this.tasks);
  /** When to next ask the scheduler for the holders of missing results. */
  findMissingAt = Infinity;
  /** False while the worker is paused. */
  running = true;
  /** Total size of all results, in bytes. */
  nbytes = 0;
  /** Number of task runs that have finished. */
  executedCount = 0;
  /** Decremented for each new task; see {@linkcode TaskState.generation}. */
  generation = 0;
  /** Total bytes in flight from peers. */
  transferIncomingBytes = 0;
  /** Number of requests to peers so far. */
  transferIncomingCountTotal = 0;
  /** Number of transitions so far. */
  transitionCounter = 0;
  /** State of the random number generator that breaks ties between peers. */
  random: number;

  /** Released or cancelled tasks that others may be waiting for, and so may have to be fetched again. */
  readonly releasedNeeded: TaskState[] = [];
  /** Tasks with ranges that may have ended during the current stimulus. */
  readonly endedWithRanges: TaskState[] = [];
  /** Instructions collected during the current `handle` call. */
  instructions: Instruction[] = [];
  /** Keys of the `add-keys` message for the current stimulus; null if there is none yet. */
  addedKeys: Key[] | null = null;
  /** Whether the current stimulus is a `free-keys` with `quiet` set, which needs no confirmation. */
  isQuiet = false;
  /** ID of the current stimulus. */
  stimulusId = "";
  /** Time of the current stimulus, in seconds. */
  now = -Infinity;

  constructor(options: WorkerStateOptions) {
    this.address = options.address;
    this.tasksPerThread = options.tasksPerThread ?? 1;
    this.prefetchDepth = new PrefetchDepth(options.nthreads, this.tasksPerThread);
    this.nthreads = options.nthreads;
    this.reportedThreads = this.nthreads * this.tasksPerThread;
    this.defaultDataSize = options.defaultDataSize ?? 1024;
    this.cancelGrace = options.cancelGrace ?? 1;
    this.validate = options.validate ?? false;
    this.keysAreReused = options.keysAreReused ?? false;
    this.resources = new Resources(options.resources ?? {});
    this.story = new Story(STATE_NAMES, options.logLength ?? 1000);
    // Dask: distributed.worker.transfer.message-bytes-limit, distributed.worker.connections.outgoing
    this.transferMessageBytesLimit = options.transferMessageBytesLimit ?? 50_000_000;
    this.transferIncomingCountLimit = options.transferIncomingCountLimit ?? 10;
    this.transferIncomingBytesLimit = options.transferIncomingBytesLimit ?? Infinity;
    this.runningInputBytesLimit = options.runningInputBytesLimit ?? Infinity;
    this.transitionCounterMax = options.transitionCounterMax ?? Infinity;
    this.random = seedOf(options.address);
  }

  /** Recommends a transition of `ts` to `finish`. It replaces an earlier recommendation for `ts`. */
  recommend(ts: TaskState, finish: State, payload: Payload = null): void {
    assert(ts.state !== State.FORGOTTEN, "Recommending a transition for a forgotten task");
    this.recommendations.add(ts, finish);
    ts.payload = payload;
  }

  /** Sets the state of `ts`, and updates the per-state counts. */
  setState(ts: TaskState, state: State): void { // hot: per transition
    assert(state !== State.NONE && state !== State.RESCHEDULED, "A task cannot stay in a transient state");
    const left = (this.counts[ts.state] ?? 0) - 1;
    assert(left >= 0, "A state's task count is negative");
    this.counts[ts.state] = left;
    this.counts[state] = (this.counts[state] ?? 0) + 1;
    ts.state = state;
  }

  /** Adds an event about `ts` to the story. */
  note(ts: TaskState, event: string): void {
    this.story.add(ts.key, ts.state, State.NONE, ts.state, this.stimulusId, this.now, event);
  }

  /** Returns the task with this key, creating it if necessary. */
  ensureTask(key: Key, priority: Priority, generation: number = NO_GENERATION): TaskState {
    let ts = this.tasks.get(key);
    if (ts === undefined) {
      ts = new TaskState(key, priority, generation);
      this.tasks.set(key, ts);
      this.counts[State.RELEASED] = (this.counts[State.RELEASED] ?? 0) + 1;
    }
    return ts;
  }

  /** Removes `ts` from the state machine. */
  forget(ts: TaskState): void {
    assertTask(ts.dependents.size === 0, ts, "is forgotten before its dependents");
    assertTask(ts.executingRunId === null, ts, "is forgotten while the executor has it");
    assertTask(!this.inFlightTasks.has(ts), ts, "is forgotten while it is in flight");
    this.setState(ts, State.FORGOTTEN);
    this.counts[State.FORGOTTEN] = 0;
    this.tasks.delete(ts.key);
    if (this.ranges.size > 0) this.ranges.delete(ts);
  }

  /** Records that `peer` holds the result of `ts`. */
  addHolder(ts: TaskState, peer: Address): void {
    assertTask(peer !== this.address, ts, "lists this worker as a peer that holds it");
    ts.addHolder(peer);
    const held = this.hasWhat.get(peer);
    if (held === undefined) this.hasWhat.set(peer, new Set([ts]));
    else held.add(ts);
    if (ts.state === State.FETCH) this.addNeeded(ts, peer);
  }

  /** Records that `peer` does not hold the result of `ts`. */
  removeHolder(ts: TaskState, peer: Address): void {
    ts.removeHolder(peer);
    this.#removeHeld(ts, peer);
    if (ts.state === State.FETCH) this.dataNeeded.get(peer)?.remove(ts);
  }

  /** Forgets all holders of `ts`. */
  clearHolders(ts: TaskState): void { // hot: per task
    if (ts.whoHas.size === 0) return;
    for (const worker of ts.whoHas.list) this.#removeHeld(ts, worker);
    ts.clearHolders();
  }

  /** Adds `ts` to the tasks that `peer` could be asked for. */
  addNeeded(ts: TaskState, peer: Address): void {
    assertTask(ts.state === State.FETCH, ts, "is added to dataNeeded, but is not in state fetch");
    let needed = this.dataNeeded.get(peer);
    if (needed === undefined) this.dataNeeded.set(peer, needed = new TaskHeap());
    needed.add(ts);
  }

  #removeHeld(ts: TaskState, peer: Address): void {
    const held = this.hasWhat.get(peer);
    if (held?.delete(ts) && held.size === 0) this.hasWhat.delete(peer);
  }

  /** Updates the holders of known results, as the scheduler reports them (`_update_who_has`). */
  updateWhoHas(whoHas: Readonly<Record<string, readonly Address[]>>): void {
    for (const key in whoHas) {
      const ts = this.tasks.get(key as Key);
      if (ts !== undefined) this.updateHolders(ts, whoHas[key] as readonly Address[]);
    }
    for (const [ts, key] of this.ranges) {
      if (Object.hasOwn(whoHas, key)) this.updateHolders(ts, whoHas[key] as readonly Address[]);
    }
  }

  /**
   * Replaces the list of peers that hold a result. Unlike in Dask, every such update moves the task from
   * `MISSING` to `FETCH` if it gained a holder, and from `FETCH` to `MISSING` if it lost its last holder.
   */
  updateHolders(ts: TaskState, workers: readonly Address[]): void { // hot: per dependency
    this.#matchHolders(ts, workers);
    if (ts.state === State.MISSING) this.recommend(ts, State.FETCH);
    else if (ts.state === State.FETCH && ts.whoHas.size === 0) this.recommend(ts, State.MISSING);
  }

  /** Sets the holders of `ts` to `workers`. Optimized for the usual case that nothing changed. */
  #matchHolders(ts: TaskState, workers: readonly Address[]): void { // hot: per dependency
    let known = 0;
    for (let i = 0; i < workers.length; i++) {
      const worker = workers[i] as Address;
      // Skip this worker's own address. The scheduler may still list it, if it has not yet learned that this
      // worker dropped its copy.
      if (worker === this.address) continue;
      if (!ts.whoHas.has(worker)) this.addHolder(ts, worker);
      known++;
    }
    if (ts.whoHas.size === known) return;
    for (const worker of ts.whoHas.list) {
      if (!workers.includes(worker)) this.removeHolder(ts, worker);
    }
  }

  /** Removes `ts` from all collections and resets it (Dask: `_purge_state`). */
  purge(ts: TaskState): void {
    if (ts.state === State.MEMORY) {
      this.instructions.push({ op: "drop-data", key: ts.key });
      ts.clearStartStops(); // timings of failed attempts are kept until there is a result, as in Dask
    }
    if (ts.state === State.FETCH) {
      for (const worker of ts.whoHas.list) this.dataNeeded.get(worker)?.remove(ts);
    }
    this.clearHolders(ts);
    ts.clearWaitingFor();
    ts.nbytes = -1;
    ts.checksum = ts.omissions = ts.parts = undefined;
    ts.previous = State.NONE;
    ts.next = State.NONE;
    ts.done = false;
    ts.comingFrom = null;
    ts.failedTransfers = 0;
    if (ts.state === State.READY) this.ready.remove(ts);
    else if (ts.state === State.CONSTRAINED) this.constrained.remove(ts);
    else if (ts.state === State.MISSING) this.missing.delete(ts);
    if (this.inFlightTasks.size > 0) this.inFlightTasks.delete(ts);
    if (ts.executingRunId !== null) this.freeSlot(ts);
  }

  /** Releases the executor capacity and the resources that a task held, once it has left the executor. */
  freeSlot(ts: TaskState): void { // hot: per task
    if (this.executing.delete(ts)) this.largeInputs.delete(ts);
    else this.longRunning.delete(ts);
    if (this.cancelledRuns.size > 0) this.cancelledRuns.delete(ts);
    if (this.timedRuns.size > 0) this.timedRuns.delete(ts);
    ts.executingRunId = null;
    if (ts.holdsResources) this.resources.release(ts);
  }

  /**
   * Returns the next task to run, whether or not the executor has room for it; `undefined` if none can run.
   */
  nextReady(): TaskState | undefined { // hot: per task
    const constrained = this.constrained.next(this.resources);
    const ready = this.ready.peek();
    if (constrained === undefined) return ready;
    return ready === undefined || isBefore(constrained, ready) ? constrained : ready;
  }

  /** Whether `ts` may be sent to the executor now, to run or to be queued in a thread. */
  hasSlotFor(ts: TaskState): boolean { // hot: per task
    const { atOnce, slots } = this.prefetchDepth;
    const { size } = this.executing;
    if (size < atOnce) return size === 0 || this.largeInputs.haveRoomFor(ts, this.runningInputBytesLimit);
    return size < slots && this.largeInputs.haveRoomFor(ts) && !this.#chain.wouldBreak(ts, this.now);
  }

  /** Feeds a task's duration into the prefetch heuristics. */
  noteDuration(ts: TaskState, seconds: number): void { // hot: per task
    this.prefetchDepth.add(seconds);
    this.#chain.ended(ts, seconds);
  }

  /** Takes a ready task off its queue, counts it as executing, and reserves its resources. */
  takeSlot(ts: TaskState): void { // hot: per task
    assertTask(this.running, ts, "gets a slot while the worker is paused");
    const heap = ts.state === State.READY ? this.ready : this.constrained;
    assertTask(heap.remove(ts), ts, "gets a slot, but was not ready");
    if (ts.resources !== null) this.resources.take(ts);
    this.executing.add(ts);
    this.largeInputs.add(ts);
    this.leastUrgent = Math.max(this.leastUrgent, urgencyOf(ts));
    this.#chain.handedOut(ts, this.now);
  }

  /**
   * Returns a pseudo-random number in [0, 1). Each worker has its own seed, so that workers do not all choose
   * the same peer.
   */
  nextRandom(): number {
    this.random = (Math.imul(this.random, 1664525) + 1013904223) >>> 0; // Numerical Recipes' generator
    return this.random / 2 ** 32;
  }
}

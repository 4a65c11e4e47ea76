/**
 * The collections of a worker's state machine, and the small steps that keep them consistent. Only this
 * folder uses it; the outside sees {@linkcode WorkerState}.
 *
 * @module
 */

import { assert, assertTask } from "../../internal/assert.ts";
import { Heap } from "../../internal/collections/heap.ts";
import { KeyTable } from "../../internal/collections/key_table.ts";
import type { Address, Key, Priority } from "../../protocol/messages/types/common.ts";
import { seedOf } from "../../internal/random.ts";
import { Recommendations } from "../../internal/machine/recommendations.ts";
import { Story } from "../../internal/machine/story.ts";
import type { CancelledRun } from "./cancelled_runs.ts";
import type { TimedRun } from "./timed_runs.ts";
import { FeedAhead } from "./feed_ahead.ts";
import { LargeInputs } from "./large_inputs.ts";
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
  TasksUnderWay,
  urgencyOf,
} from "./task_state.ts";
import { UrgentChain } from "./urgent_chain.ts";

/** Options of a worker's state machine. */
export interface WorkerStateOptions {
  /** Contact address of this worker; a replica here is never gathered. */
  readonly address: Address;
  /** Threads. Short tasks are handed out several per thread, see `feed_ahead.ts`. */
  readonly nthreads: number;
  /** Asynchronous tasks that overlap in a thread. Default 1. */
  readonly tasksPerThread?: number;
  /** Seconds that a task has to end by itself after it was told to. Default 1. */
  readonly cancelGrace?: number;
  /**
   * Whether a key may mean another task once it was cancelled here. A token does not rule that out: it is
   * made of the keys of inputs, which a program may choose. Default false, as in Dask, which takes what the
   * cancelled run or transfer brings.
   */
  readonly keysAreReused?: boolean;
  /** Checks everything after every stimulus. Slow. Default false. */
  readonly validate?: boolean;
  /** Abstract resources and how much there is of each. Default none. */
  readonly resources?: Readonly<Record<string, number>>;
  /** Bytes to gather by one request, beyond the first key. Default 50 MB. */
  readonly transferMessageBytesLimit?: number;
  /** Requests to peers at a time, once 10 MB are under way. Default 10. */
  readonly transferIncomingCountLimit?: number;
  /** Bytes under way at a time, beyond the first key. Default unlimited. */
  readonly transferIncomingBytesLimit?: number;
  /** Assumed bytes of a result while its size is unknown. Default 1024. */
  readonly defaultDataSize?: number;
  /** Entries kept for {@linkcode WorkerState.story}. Default 1000. */
  readonly logLength?: number;
  /** Throws at that many transitions, to find an endless loop. Default unlimited. */
  readonly transitionCounterMax?: number;
}

/** A request to a peer that has not come to its end. */
export interface Transfer {
  /** What was asked for, without values that were given since. */
  tasks: readonly TaskState[];
  /** Bytes that it counts for. */
  readonly nbytes: number;
  /** Those that were cancelled meanwhile, and whose keys may mean other tasks now. */
  stale: Set<TaskState> | undefined;
}

/** Collections of the state machine. Mirrors the attributes of Dask's `WorkerState`. */
export class WorkerMachine {
  /** Contact address of this worker. */
  readonly address: Address;
  /** Whether everything is checked after every stimulus. */
  readonly validate: boolean;
  /** Whether what was cancelled may be of another task than the one that is wanted later under its key. */
  readonly keysAreReused: boolean;
  /** All tasks. */
  readonly tasks = new KeyTable<Key, TaskState>();
  /** Number of tasks in each state. */
  readonly counts: number[] = STATE_NAMES.map(() => 0);
  /** Tasks to be run, first by priority first. Their priority does not change. */
  readonly ready = new Heap<TaskState>(isBefore);
  /** Tasks to be run that need abstract resources. */
  readonly constrained = new ConstrainedTasks();
  /** Tasks that take a slot: `EXECUTING`, and cancelled or resumed from it. */
  readonly executing = new TasksUnderWay();
  /** Tasks that run without a slot: `LONG_RUNNING`, and cancelled or resumed from it. */
  readonly longRunning = new Set<TaskState>();
  /** Tasks of both that were cancelled; see `cancelled_runs.ts`. */
  readonly cancelledRuns = new Map<TaskState, CancelledRun>();
  /** Tasks of `executing` with a time-out; see `timed_runs.ts`. */
  readonly timedRuns = new Map<TaskState, TimedRun>();
  /** Tasks by peer that is believed to hold them. */
  readonly hasWhat = new Map<Address, Set<TaskState>>();
  /** Tasks in `FETCH` by peer. */
  readonly dataNeeded = new Map<Address, TaskHeap>();
  /** Tasks in `MISSING`. */
  readonly missing = new Set<TaskState>();
  /** Tasks in `FLIGHT`, and cancelled or resumed from it. */
  readonly inFlightTasks = new TasksUnderWay();
  /** Requests under way; a peer gets no second one. */
  readonly inFlightWorkers = new Map<Address, Transfer>();
  /** Busy peers, with the time at which they may be asked again. */
  readonly busyWorkers = new Map<Address, number>();
  /** When any peer was last busy, and the seconds of that pause. Refusals of all peers count together. */
  refusedAt = -Infinity;
  busyPause = 0;
  /** Abstract resources. */
  readonly resources: Resources;
  /** The latest transitions. */
  readonly story: Story<StateName>;
  /** Number of keys that the scheduler told this worker to free. */
  frees = 0;
  /** Recommended transitions. */
  readonly recommendations = new Recommendations<State, TaskState>();

  /** See {@linkcode WorkerStateOptions.transferMessageBytesLimit}. */
  readonly transferMessageBytesLimit: number;
  /** See {@linkcode WorkerStateOptions.transferIncomingCountLimit}. */
  readonly transferIncomingCountLimit: number;
  /** See {@linkcode WorkerStateOptions.transferIncomingBytesLimit}. */
  readonly transferIncomingBytesLimit: number;
  /** See {@linkcode WorkerStateOptions.transitionCounterMax}. */
  readonly transitionCounterMax: number;
  /** See {@linkcode WorkerStateOptions.tasksPerThread}. */
  readonly tasksPerThread: number;
  /** See {@linkcode WorkerStateOptions.defaultDataSize}. */
  readonly defaultDataSize: number;
  /** See {@linkcode WorkerStateOptions.cancelGrace}. */
  readonly cancelGrace: number;

  /** Number of threads that run tasks, without lost ones. */
  nthreads: number;
  /** Number of tasks at a time that the scheduler counts on: without those that cancelled tasks hold up. */
  toldThreads: number;
  /** Tasks whose threads could not be replaced, and when each was cancelled, or its time was over. */
  lostThreads: ReadonlyMap<string, number> = new Map();

  /** Number of tasks that may be with the executor at a time. */
  readonly feedAhead: FeedAhead;
  /** What the tasks of `executing` hold. */
  readonly largeInputs = new LargeInputs();
  /** {@linkcode urgencyOf} the least urgent task that the executor was given and not asked back for. */
  leastUrgent = -Infinity;
  readonly #chain = new UrgentChain(this.tasks);
  /** When the scheduler is asked for what is missing. */
  findMissingAt = Infinity;
  /** False while paused. */
  running = true;
  /** Bytes of all results. */
  nbytes = 0;
  /** Tasks that came to an end in a thread. */
  executedCount = 0;
  /** Counts down per task; see {@linkcode TaskState.generation}. */
  generation = 0;
  /** Bytes under way. */
  transferIncomingBytes = 0;
  /** Requests ever made. */
  transferIncomingCountTotal = 0;
  /** Transitions ever made. */
  transitionCounter = 0;
  /** State of the tie-breaker between peers. */
  random: number;

  /** Tasks that were released or cancelled although others may wait for them. */
  readonly releasedNeeded: TaskState[] = [];
  /** Instructions of the current call. */
  instructions: Instruction[] = [];
  /** Keys of the `add-keys` message of the running stimulus. */
  addedKeys: Key[] | null = null;
  /** Whether the running stimulus is a `free-keys` that is `quiet`. */
  isQuiet = false;
  /** Id of the running stimulus. */
  stimulusId = "";
  /** Time of the running stimulus, in seconds. */
  now = -Infinity;

  /** Makes an idle machine. */
  constructor(options: WorkerStateOptions) {
    this.address = options.address;
    this.tasksPerThread = options.tasksPerThread ?? 1;
    this.feedAhead = new FeedAhead(options.nthreads, this.tasksPerThread);
    this.nthreads = options.nthreads;
    this.toldThreads = this.nthreads * this.tasksPerThread;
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
    this.transitionCounterMax = options.transitionCounterMax ?? Infinity;
    this.random = seedOf(options.address);
  }

  /** Recommends a transition of `ts` to `finish`. It replaces an earlier recommendation for `ts`. */
  recommend(ts: TaskState, finish: State, payload: Payload = null): void {
    assert(ts.state !== State.FORGOTTEN, "A forgotten task is recommended for something");
    this.recommendations.add(ts, finish);
    ts.payload = payload;
  }

  /** Moves `ts` to `state`, for the counts. */
  setState(ts: TaskState, state: State): void { // hot: per transition
    assert(state !== State.NONE && state !== State.RESCHEDULED, "That is no state to rest in");
    const left = (this.counts[ts.state] ?? 0) - 1;
    assert(left >= 0, "A task leaves a state in which there is none");
    this.counts[ts.state] = left;
    this.counts[state] = (this.counts[state] ?? 0) + 1;
    ts.state = state;
  }

  /** Adds a note about `ts` to the story. */
  note(ts: TaskState, event: string): void {
    this.story.add(ts.key, ts.state, State.NONE, ts.state, this.stimulusId, this.now, event);
  }

  /** The task named `key`, made if there is none. */
  ensureTask(key: Key, priority: Priority, generation: number = NO_GENERATION): TaskState {
    let ts = this.tasks.get(key);
    if (ts === undefined) {
      ts = new TaskState(key, priority, generation);
      this.tasks.set(key, ts);
      this.counts[State.RELEASED] = (this.counts[State.RELEASED] ?? 0) + 1;
    }
    return ts;
  }

  /** Removes `ts` for good. */
  forget(ts: TaskState): void {
    assertTask(ts.dependents.size === 0, ts, "is forgotten before its dependents");
    assertTask(ts.executingRunId === null, ts, "is forgotten while the executor has it");
    assertTask(!this.inFlightTasks.has(ts), ts, "is forgotten while it is in flight");
    this.setState(ts, State.FORGOTTEN);
    this.counts[State.FORGOTTEN] = 0;
    this.tasks.delete(ts.key);
  }

  /** Notes that `peer` holds `ts`. */
  addHolder(ts: TaskState, peer: Address): void {
    assertTask(peer !== this.address, ts, "is said to be held by this worker as by a peer");
    ts.addHolder(peer);
    const held = this.hasWhat.get(peer);
    if (held === undefined) this.hasWhat.set(peer, new Set([ts]));
    else held.add(ts);
    if (ts.state === State.FETCH) this.addNeeded(ts, peer);
  }

  /** Notes that `peer` does not hold `ts`. */
  removeHolder(ts: TaskState, peer: Address): void {
    ts.removeHolder(peer);
    this.#removeHeld(ts, peer);
    if (ts.state === State.FETCH) this.dataNeeded.get(peer)?.remove(ts);
  }

  /** Notes that no peer is known to hold `ts`. */
  clearHolders(ts: TaskState): void { // hot: per task
    if (ts.whoHas.size === 0) return;
    for (const worker of ts.whoHas.list) this.#removeHeld(ts, worker);
    ts.clearHolders();
  }

  /** Adds `ts` to the tasks that `peer` could be asked for. */
  addNeeded(ts: TaskState, peer: Address): void {
    assertTask(ts.state === State.FETCH, ts, "is to be asked for, and not to be fetched");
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
  }

  /**
   * Updates the holders of a result. Ours: whatever message told them, it is gathered if it got a holder, and
   * missing if it lost the last one.
   */
  updateHolders(ts: TaskState, workers: readonly Address[]): void { // hot: per dependency
    this.#matchHolders(ts, workers);
    if (ts.state === State.MISSING) this.recommend(ts, State.FETCH);
    else if (ts.state === State.FETCH && ts.whoHas.size === 0) this.recommend(ts, State.MISSING);
  }

  /** Mostly nothing changed. */
  #matchHolders(ts: TaskState, workers: readonly Address[]): void { // hot: per dependency
    let known = 0;
    for (let i = 0; i < workers.length; i++) {
      const worker = workers[i] as Address;
      // The scheduler may still believe in a replica here whose release is on its way to it.
      if (worker === this.address) continue;
      if (!ts.whoHas.has(worker)) this.addHolder(ts, worker);
      known++;
    }
    if (ts.whoHas.size === known) return;
    for (const worker of ts.whoHas.list) {
      if (!workers.includes(worker)) this.removeHolder(ts, worker);
    }
  }

  /** Takes `ts` out of all collections and resets it (Dask: `_purge_state`). */
  purge(ts: TaskState): void {
    if (ts.state === State.MEMORY) {
      this.instructions.push({ op: "drop-data", key: ts.key });
      ts.clearStartStops(); // those of failed attempts stay until there is a result, as in Dask
    }
    if (ts.state === State.FETCH) {
      for (const worker of ts.whoHas.list) this.dataNeeded.get(worker)?.remove(ts);
    }
    this.clearHolders(ts);
    ts.clearWaitingFor();
    ts.nbytes = -1;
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

  /** Ends the execution of `ts`: gives back its slot and its resources. */
  freeSlot(ts: TaskState): void { // hot: per task
    if (this.executing.delete(ts)) this.largeInputs.delete(ts);
    else this.longRunning.delete(ts);
    if (this.cancelledRuns.size > 0) this.cancelledRuns.delete(ts);
    if (this.timedRuns.size > 0) this.timedRuns.delete(ts);
    ts.executingRunId = null;
    if (ts.holdsResources) this.resources.giveBack(ts);
  }

  /** The task to be handed out next, whether there is a slot or not; `undefined` if none can run. */
  nextReady(): TaskState | undefined { // hot: per task
    const constrained = this.constrained.next(this.resources);
    const ready = this.ready.peek();
    if (constrained === undefined) return ready;
    return ready === undefined || isBefore(constrained, ready) ? constrained : ready;
  }

  /** Whether the executor may have `ts` as well. */
  hasSlotFor(ts: TaskState): boolean { // hot: per task
    const { atOnce, slots } = this.feedAhead;
    const { size } = this.executing;
    if (size < atOnce) return true;
    return size < slots && this.largeInputs.haveRoomFor(ts) && !this.#chain.wouldBreak(ts, this.now);
  }

  /** Learns from the seconds that a task took how many to hand out. */
  noteDuration(ts: TaskState, seconds: number): void { // hot: per task
    this.feedAhead.add(seconds);
    this.#chain.ended(ts, seconds);
  }

  /** Gives `ts`, which was ready, a slot and its resources. */
  takeSlot(ts: TaskState): void { // hot: per task
    assertTask(this.running, ts, "gets a slot while the worker is paused");
    const heap = ts.state === State.READY ? this.ready : this.constrained;
    assertTask(heap.remove(ts), ts, "gets a slot, and was not ready");
    if (ts.resources !== null) this.resources.take(ts);
    this.executing.add(ts);
    this.largeInputs.add(ts);
    this.leastUrgent = Math.max(this.leastUrgent, urgencyOf(ts));
    this.#chain.handedOut(ts, this.now);
  }

  /**
   * Returns the next number of a sequence in [0, 1). Each worker has another sequence, so that they do not
   * all choose the same peer.
   */
  nextRandom(): number {
    this.random = (Math.imul(this.random, 1664525) + 1013904223) >>> 0; // Numerical Recipes' generator
    return this.random / 2 ** 32;
  }
}

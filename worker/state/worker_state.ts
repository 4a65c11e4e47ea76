/**
 * The worker's state machine: stimuli in, effects out. It has no I/O, clock or source of randomness. It
 * tracks tasks and the sizes of results; the results themselves are in the store.
 *
 * Mirrors `WorkerState` of distributed/worker_state_machine.py (2026.8), with these additions:
 * - {@linkcode Withdraw}, so that the executor can hold more tasks than it has threads;
 * - {@linkcode Abandon}, so that no task waits behind a cancelled one that does not stop;
 * - `recall-tasks`, which this package's scheduler sends instead of `steal-request`;
 * - a single `tick` with deadlines, instead of one event type per timer.
 *
 * Other differences from Dask are noted where they occur.
 *
 * The driver must:
 * - carry out all instructions in order before it passes in the next stimulus;
 * - store a result before its `execute-success`, `gather-success` or `update-data`, and delete it on
 *   `drop-data`;
 * - answer every `execute` and `gather-dep` with exactly one stimulus;
 * - send `tick` at the next deadline.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import type { StoryEntry } from "../../runtime/machine/story.ts";
import type { RunSpec } from "../../protocol/messages/types/run_spec.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { heldThreads, reportThreads } from "./cancelled_runs.ts";
import { nextDeadline } from "./timers.ts";
import type { Instruction } from "./instruction.ts";
import { ensureCommunicating } from "./gather.ts";
import { WorkerMachine, type WorkerStateOptions } from "./worker_machine.ts";
import { snapshot, type WorkerStateSnapshot } from "./snapshot.ts";
import { handleStimulus } from "./stimulus_dispatch.ts";
import type { Stimulus } from "./stimulus.ts";
import { State, STATE_NAMES, type StateName, type TaskState, urgencyOf } from "./task_state.ts";
import { validateMachine } from "./validate.ts";
import { transition } from "./transitions.ts";

export type { WorkerStateOptions, WorkerStateSnapshot };

/**
 * If the worker has more than this many seconds of ready work, it may delay `task-finished` messages to batch
 * them, because it will not run out of tasks meanwhile.
 */
const BACKLOG_SECONDS = 0.02;

/** The return value of `WorkerState.handle`. */
export interface WorkerEffects {
  /** The driver must carry out all of these, in order, before it passes in the next stimulus. */
  readonly instructions: readonly Instruction[];
  /** Time at which a `tick` is due, in the unit of `now`; `Infinity` if never. */
  readonly nextDeadline: number;
}

/** The state machine of one worker. */
export class WorkerState {
  readonly #machine: WorkerMachine;

  /** Creates an unpaused state machine with no tasks. */
  constructor(options: WorkerStateOptions) {
    this.#machine = new WorkerMachine(options);
  }

  /**
   * Handles stimuli in order. This is the only way to change the state. Tasks and transfers start only after
   * the last stimulus, so that priority decides their order and requests to a peer are batched.
   *
   * @param now Monotonic time in seconds, from any origin.
   */
  handle(stimuli: readonly Stimulus[], now: number): WorkerEffects { // hot: per batch
    const m = this.#machine;
    assert(now >= m.now, () => `A worker's time went back from ${m.now} to ${now}`);
    m.now = now;
    for (let i = 0; i < stimuli.length; i++) handleStimulus(m, stimuli[i] as Stimulus);
    ensureComputing(m);
    ensureCommunicating(m);
    reportThreads(m);
    assert(m.recommendations.pop() === undefined, "Recommendations remain after all stimuli were handled");
    if (m.validate) validateMachine(m);
    const { instructions } = m;
    m.instructions = [];
    return { instructions, nextDeadline: nextDeadline(m) };
  }

  /** Contact address of this worker. */
  get address(): Address {
    return this.#machine.address;
  }

  /** Number of known tasks. */
  get taskCount(): number {
    return this.#machine.tasks.size;
  }

  /** Total size of all results on this worker, in bytes. */
  get nbytes(): number {
    return this.#machine.nbytes;
  }

  /** Number of keys that the scheduler has asked this worker to free so far. */
  get frees(): number {
    return this.#machine.frees;
  }

  /** Total bytes in flight from peers. */
  get transferIncomingBytes(): number {
    return this.#machine.transferIncomingBytes;
  }

  /** Number of requests to peers in flight. */
  get transferIncomingCount(): number {
    return this.#machine.inFlightWorkers.size;
  }

  /** Number of requests to peers so far. */
  get transferIncomingCountTotal(): number {
    return this.#machine.transferIncomingCountTotal;
  }

  /**
   * Whether the worker has more work after task `key`: either a dependent of that task, or a backlog of ready
   * tasks.
   */
  staysBusyAfter(key: Key): boolean { // hot: per task
    const { prefetchDepth, ready, tasks } = this.#machine;
    const ts = tasks.get(key);
    const next = ready.peek();
    if (ts === undefined) return false;
    // A backlog of lower-priority tasks does not count. Delaying the report would make this task's dependents
    // wait behind those tasks.
    const hasBacklog = next !== undefined && urgencyOf(next) <= urgencyOf(ts) &&
      ready.size >= prefetchDepth.slots;
    if (hasBacklog && prefetchDepth.secondsFor(ready.size) > BACKLOG_SECONDS) return true;
    for (const dependent of ts.dependents.list) if (dependent.isProcessing()) return true;
    return false;
  }

  /** State of a task; `undefined` if it is not known. */
  stateOf(key: Key): StateName | undefined {
    const ts = this.#machine.tasks.get(key);
    return ts === undefined ? undefined : STATE_NAMES[ts.state];
  }

  /** Returns the run spec and attempt number of a running task. */
  executingTask(
    key: Key,
  ): { readonly runSpec: RunSpec; readonly attempt: number; readonly retries: number } | undefined {
    const ts = this.#machine.tasks.get(key);
    if (ts === undefined || ts.run === null || !ts.isRunning()) return undefined;
    const { spec: runSpec, attempt, annotations: { retries } } = ts.run;
    return { runSpec, attempt, retries: typeof retries === "number" ? retries : 0 };
  }

  /** Yields the key and size of each result on this worker. */
  *data(): IterableIterator<[key: Key, nbytes: number]> {
    for (const ts of this.#machine.tasks.values()) if (ts.state === State.MEMORY) yield [ts.key, ts.nbytes];
  }

  /** Maps each running task that is not cancelled to the seconds since it was sent to the executor. */
  executing(now: number): Record<Key, number> {
    const seconds: Record<Key, number> = {};
    const { executing, longRunning } = this.#machine;
    for (const tasks of [executing, longRunning]) {
      for (const ts of tasks) if (ts.isRunning()) seconds[ts.key] = now - ts.executingSince;
    }
    return seconds;
  }

  /** Maps each cancelled task that still occupies a thread to the seconds since its cancellation. */
  heldThreads(now: number): Record<string, number> {
    return heldThreads(this.#machine, now);
  }

  /** Number of tasks by state; states without tasks are left out. */
  counts(): Partial<Record<StateName, number>> {
    const counts: Partial<Record<StateName, number>> = {};
    this.#machine.counts.forEach((count, state) => {
      const name = STATE_NAMES[state];
      if (count > 0 && name !== undefined) counts[name] = count;
    });
    return counts;
  }

  /** Returns the latest transitions of a task or of a stimulus; without an argument, all of them. */
  story(keyOrStimulus?: string): StoryEntry<StateName>[] {
    return this.#machine.story.of(keyOrStimulus);
  }

  /** Returns the story entries added since the last call; see `Story.takeNewEntries`. */
  takeNewEntries(): readonly StoryEntry<StateName>[] {
    return this.#machine.story.takeNewEntries();
  }

  /** Returns a copy of the state as plain data, for dumps and tests. */
  snapshot(): WorkerStateSnapshot {
    return snapshot(this.#machine);
  }
}

/**
 * Sends ready tasks to the executor in priority order, as long as it has room for them. Dask calls
 * `_ensure_computing` during transitions. Here it runs after all of them, so that the newly ready task with
 * the highest priority starts first.
 */
function ensureComputing(m: WorkerMachine): void { // hot: per batch
  if (!m.running) return;
  let ts = m.nextReady();
  if (ts === undefined) return;
  if (urgencyOf(ts) < m.leastUrgent) withdrawFor(m, ts);
  for (; ts !== undefined && m.hasSlotFor(ts); ts = m.nextReady()) {
    m.takeSlot(ts);
    transition(m, ts, State.EXECUTING, null);
    assertTask(ts.state === State.EXECUTING, ts, "was given a slot, but is not executing");
  }
}

/**
 * Withdraws the queued tasks that have a lower user priority than `urgent` from the executor. Each thread has
 * a queue of short tasks, and `urgent` would otherwise wait for all of them. Tasks that have started are not
 * affected.
 */
function withdrawFor(m: WorkerMachine, urgent: TaskState): void {
  assert(
    urgencyOf(urgent) < m.leastUrgent,
    "Tasks are being withdrawn for a task that does not have a higher priority",
  );
  m.leastUrgent = urgencyOf(urgent);
  for (const ts of m.executing) {
    if (ts.state !== State.EXECUTING || urgencyOf(ts) <= m.leastUrgent) continue;
    m.instructions.push({ op: "withdraw", key: ts.key });
  }
}

/**
 * State machine of a worker: stimuli in, effects out. No I/O, no clock, no randomness of its own. It knows
 * tasks and sizes of results; the shell keeps the results themselves.
 *
 * Mirrors `WorkerState` of distributed/worker_state_machine.py (2026.8). Added: {@linkcode Withdraw}, so that
 * more tasks than there are threads may be handed out; {@linkcode Abandon}, so that none of them waits behind
 * a cancelled one that does not end; `recall-tasks`, which this package's scheduler sends in place of
 * `steal-request`; time, instead of events for each thing that waits for some. Further differences are marked
 * "Ours" where they are.
 *
 * Contract with the shell:
 * - instructions are done in order, and all of them before the next stimulus is handled;
 * - a result is stored before its `execute-success`, `gather-success` or `update-data` is handled, and
 *   deleted at `drop-data`;
 * - every `execute` and `gather-dep` ends as exactly one stimulus;
 * - `tick` is said at the next deadline.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import type { StoryEntry } from "../../internal/machine/story.ts";
import type { RunSpec } from "../../protocol/messages/types/run_spec.ts";
import type { Address, Key } from "../../protocol/messages/types/common.ts";
import { heldThreads, tellThreads } from "./cancelled_runs.ts";
import { ensureComputing } from "./compute.ts";
import { nextDeadline } from "./deadlines.ts";
import type { WorkerEffects } from "./effects.ts";
import { ensureCommunicating } from "./gather.ts";
import { WorkerMachine, type WorkerStateOptions } from "./machine.ts";
import { snapshot, type WorkerStateSnapshot } from "./snapshot.ts";
import { handleStimulus } from "./stimuli.ts";
import type { Stimulus } from "./stimulus.ts";
import { State, STATE_NAMES, type StateName, urgencyOf } from "./task_state.ts";
import { validateMachine } from "./validate.ts";

export type { WorkerStateOptions, WorkerStateSnapshot };

/** Seconds of ready tasks with which a worker stays busy, though its scheduler hears late of an end. */
const BACKLOG_SECONDS = 0.02;

/** Tasks and decisions of one worker. */
export class WorkerState {
  readonly #machine: WorkerMachine;

  /** Makes a running state machine without tasks. */
  constructor(options: WorkerStateOptions) {
    this.#machine = new WorkerMachine(options);
  }

  /**
   * Handles stimuli in order. This is the only way to change the state. Tasks are handed out and transfers
   * begin after the last stimulus, so that priority decides, and one request to a peer is for all of them.
   *
   * @param stimuli What happened.
   * @param now Seconds since any moment; never goes back.
   */
  handle(stimuli: readonly Stimulus[], now: number): WorkerEffects { // hot: per batch
    const m = this.#machine;
    assert(now >= m.now, () => `A worker's time went back from ${m.now} to ${now}`);
    m.now = now;
    for (let i = 0; i < stimuli.length; i++) handleStimulus(m, stimuli[i] as Stimulus);
    ensureComputing(m);
    ensureCommunicating(m);
    tellThreads(m);
    assert(m.recommendations.pop() === undefined, "Transitions are left when all is said");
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

  /** Bytes of all results that are here. */
  get nbytes(): number {
    return this.#machine.nbytes;
  }

  /** Number of keys that the scheduler told this worker to free. */
  get frees(): number {
    return this.#machine.frees;
  }

  /** Bytes of running transfers from peers. */
  get transferIncomingBytes(): number {
    return this.#machine.transferIncomingBytes;
  }

  /** Number of running requests to peers. */
  get transferIncomingCount(): number {
    return this.#machine.inFlightWorkers.size;
  }

  /** Number of requests to peers so far. */
  get transferIncomingCountTotal(): number {
    return this.#machine.transferIncomingCountTotal;
  }

  /** Whether the worker has enough to do after a task: one that takes its result, or many others. */
  goesOnAfter(key: Key): boolean { // hot: per task
    const { feedAhead, ready, tasks } = this.#machine;
    const ts = tasks.get(key);
    const next = ready.peek();
    if (ts === undefined) return false;
    // What follows a more urgent task must not wait behind the others.
    const hasBacklog = next !== undefined && urgencyOf(next) <= urgencyOf(ts) &&
      ready.size >= feedAhead.slots;
    if (hasBacklog && feedAhead.secondsFor(ready.size) > BACKLOG_SECONDS) return true;
    for (const dependent of ts.dependents.list) if (dependent.isProcessing()) return true;
    return false;
  }

  /** State of a task; `undefined` if it is not known. */
  stateOf(key: Key): StateName | undefined {
    const ts = this.#machine.tasks.get(key);
    return ts === undefined ? undefined : STATE_NAMES[ts.state];
  }

  /** Run spec and number of the run of a task that the executor has. */
  executingTask(key: Key): { readonly runSpec: RunSpec; readonly attempt: number } | undefined {
    const ts = this.#machine.tasks.get(key);
    if (ts === undefined || ts.run === null || !ts.isRunning()) return undefined;
    return { runSpec: ts.run.spec, attempt: ts.run.attempt };
  }

  /** Bytes of every result that is here. */
  *data(): IterableIterator<[key: Key, nbytes: number]> {
    for (const ts of this.#machine.tasks.values()) if (ts.state === State.MEMORY) yield [ts.key, ts.nbytes];
  }

  /** Seconds since the executor got each wanted task, by key. */
  executing(now: number): Record<Key, number> {
    const seconds: Record<Key, number> = {};
    const { executing, longRunning } = this.#machine;
    for (const tasks of [executing, longRunning]) {
      for (const ts of tasks) if (ts.isRunning()) seconds[ts.key] = now - ts.executingSince;
    }
    return seconds;
  }

  /** Seconds since their cancellation by key, for cancelled tasks that still hold a thread at `now`. */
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

  /** Returns what happened to tasks since the last call; see `Story.takeNews`. */
  takeNews(): readonly StoryEntry<StateName>[] {
    return this.#machine.story.takeNews();
  }

  /** Returns a copy of the state as plain data, for dumps and tests. */
  snapshot(): WorkerStateSnapshot {
    return snapshot(this.#machine);
  }
}

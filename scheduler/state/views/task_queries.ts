/** Answers questions about tasks and their results. */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { WaitingFacts } from "../../../protocol/messages/monitoring/cluster_info.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { StoryEntry } from "../../../runtime/machine/story.ts";
import { holders } from "../dispatch/task_messages.ts";
import { stallsByReason } from "../features/stalls/stall_causes.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { TaskFailure } from "../model/records/task_details.ts";
import { State, type StateName } from "../model/records/task_state.ts";
import { describeTask, type TaskDescription } from "./task_info.ts";
import { ADMINISTRATOR, type Caller, recordFor } from "../model/ownership.ts";
import type { SharedRecord } from "../../../protocol/messages/requests/coordination.ts";

/** Read-only access to the tasks of a state machine. */
export class TaskQueries {
  readonly #m: SchedulerMachine;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  /** Number of ready tasks that wait for a worker. */
  get queuedCount(): number {
    return this.#m.queuedCount;
  }

  /** Number of transitions so far. If it does not grow, no task is making progress. */
  get transitionCount(): number {
    return this.#m.transitionCounter;
  }

  /** Whether no task waits or runs (`check_idle`). */
  get isIdle(): boolean {
    return this.#m.isIdle;
  }

  /** Numbers of tasks and graphs that no worker can run, by reason. */
  get unrunnable(): WaitingFacts[] {
    return stallsByReason(this.#m).map(({ reason, tasks, graphs }) => ({ reason, tasks, graphs }));
  }

  /** Whether there is a task or a value with this key. */
  has(key: Key): boolean {
    return this.#m.tasks.has(key);
  }

  /** Returns the address of the worker that a task is assigned to; undefined if there is none. */
  runnerOf(key: Key): Address | undefined {
    return this.#m.tasks.get(key)?.processingOn?.address;
  }

  /**
   * Finds the processing tasks that are among `keys`, or that the tasks with these keys are waiting for.
   * Returns their keys by worker. If `keys` is null, maps every worker to null.
   */
  runningFor(keys: readonly Key[] | null): Map<Address, Key[] | null> {
    const { workers, tasks } = this.#m;
    if (keys === null) return new Map(Array.from(workers.keys(), (address) => [address, null]));
    const found = new StringMap<Address, Key[]>();
    const seen = new Set(keys.flatMap((key) => tasks.get(key) ?? []));
    for (const ts of seen) { // also visits tasks added during the loop
      if (ts.state === State.WAITING) { for (const dts of ts.dependencies) seen.add(dts); }
      if (ts.processingOn === null) continue;
      const { address } = ts.processingOn;
      const running = found.get(address);
      if (running === undefined) found.set(address, [ts.key]);
      else running.push(ts.key);
    }
    return found;
  }

  /** Returns the addresses of the workers that hold a result; none for an unknown key. */
  holdersOf(key: Key): readonly Address[] { // hot: per request
    const ts = this.#m.tasks.get(key);
    return ts === undefined ? [] : holders(ts);
  }

  /** Returns the size of a result in bytes, as its worker has reported it; 0 for an unknown key. */
  sizeOf(key: Key): number {
    return this.#m.tasks.get(key)?.size ?? 0;
  }

  /**
   * Returns the addresses of the workers that hold each result. An unknown key has none. Without keys: all
   * results.
   */
  whoHas(keys?: readonly Key[] | null): Map<Key, readonly Address[]> {
    const found = new StringMap<Key, readonly Address[]>();
    for (const key of keys ?? this.#m.tasks.keys()) {
      // Skip duplicates, because a peer can name a key many times.
      if (!found.has(key)) found.set(key, this.holdersOf(key));
    }
    return found;
  }

  /**
   * Lazily yields the holders of every result, like {@linkcode TaskQueries.whoHas}. State may change
   * between items.
   */
  *allHolders(): Generator<readonly [Key, readonly Address[]], undefined> {
    for (const [key, ts] of this.#m.tasks) yield [key, holders(ts)];
  }

  /** Returns information about a task; undefined if it is not known. */
  describe(key: Key, caller: Caller = ADMINISTRATOR): TaskDescription | undefined {
    return describeTask(this.#m, key, caller);
  }

  /**
   * Returns the most recent task errors, newest first, including those of tasks that were since forgotten.
   */
  latestFailures(caller: Caller = ADMINISTRATOR): TaskFailure[] {
    return this.#m.failures.list(caller);
  }

  /** Returns the value of a variable or queue as the caller may read it. */
  recordFor(record: SharedRecord, caller: Caller): SharedRecord {
    return recordFor(this.#m, record, caller);
  }

  /** Returns the number of tasks in each state, by the name of the tasks (`get_task_prefix_states`). */
  prefixStates(): Record<string, Record<string, number>> {
    return Object.fromEntries(this.#m.groups.countsByName());
  }

  /** Returns the bytes of the results that workers hold, by the name of the tasks. */
  prefixBytes(): Record<string, number> {
    return Object.fromEntries(this.#m.groups.bytesByName());
  }

  /**
   * Returns the latest transitions of a task or of a stimulus, or without an argument all of them; oldest
   * first.
   */
  story(keyOrStimulus?: string): StoryEntry<StateName>[] {
    return this.#m.story.of(keyOrStimulus);
  }
}

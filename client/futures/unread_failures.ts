/**
 * Tracks the failures that a program has not read, for which closing its client rejects.
 *
 * A task counts if the program submitted it, and it failed, was refused, or was cancelled by something other
 * than the program. It stops counting when the program reads its outcome or that of a dependent, when a read
 * of its `map` or graph throws, when it finishes after all, and when the program cancels it, releases it or
 * hands it over. A read counts from its call, and garbage collection changes nothing, so that the result does
 * not depend on timing.
 */

import { StringMap } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { KeyState, Siblings } from "../state/key_state.ts";
import { ALONE, walkInputs } from "./unawaited_tasks.ts";
import type { UnobservedFailureLog } from "./unobserved_failures.ts";

/** Number of failures beyond which those of garbage collected Futures are only counted, to bound memory. */
const KEPT_MAX = 1000;

/** The unread failures of one client. */
export class UnreadFailures {
  readonly #held: () => Iterable<KeyState>;
  readonly #log: UnobservedFailureLog;
  /** The failed tasks, in the order of their ends. Some may have been read since. */
  readonly #kept = new StringMap<Key, KeyState>();
  #counted = new CountedFailures();

  /** @param held Yields all key references that have Futures. */
  constructor(held: () => Iterable<KeyState>, log: UnobservedFailureLog) {
    this.#held = held;
    this.#log = log;
  }

  /** Records that the outcomes of tasks, and so those of their transitive inputs, reach user code. */
  markRead(states: readonly KeyState[]): void { // hot: per task
    walkInputs(states, "isHandled", this.#isEmpty ? undefined : this.#forget);
  }

  /** Records that the program has got the error of a task. Its dependents' errors are then not logged. */
  markReceived(state: KeyState): void {
    this.markRead([state]);
    if (state.status === "error") this.#log.skipCause(state);
  }

  /** Records that a read of these tasks has thrown, which covers the rest of their `map` or graph. */
  markReadFailed(states: readonly KeyState[]): void {
    this.markRead(states);
    for (const { siblings = ALONE } of states) {
      if (siblings === ALONE || siblings.isHandled) continue;
      siblings.isHandled = true;
      this.#counted.deleteAll(siblings);
    }
  }

  /** Handles a task that has ended. */
  onEnded(state: KeyState): void { // hot: per task
    if (state.status === "finished") {
      if (this.#isEmpty) state.isHandled = true;
      else this.markRead([state]); // its inputs may have been retried
      return;
    }
    if (state.status === "error") this.#log.noteFailure(state);
    if (isUnread(state)) this.#kept.set(state.key, state);
  }

  /** Handles the release of a Future by the program. */
  onReleased(state: KeyState): void { // hot: per task
    if (state.status === "finished") return;
    this.#logUnread(state);
    if (this.#kept.get(state.key) === state) this.#kept.delete(state.key);
  }

  /** Handles the release of a Future that was garbage collected. */
  onCollected(state: KeyState): void { // hot: per task
    if (state.status === "finished") return;
    this.#logUnread(state);
    if (this.#kept.get(state.key) !== state || (isUnread(state) && this.#kept.size <= KEPT_MAX)) return;
    this.#kept.delete(state.key);
    if (isUnread(state)) this.#counted.add(state);
  }

  /** Returns the number of unread failures, and the earliest of those whose errors were kept. */
  summary(): { readonly count: number; readonly first: KeyState | undefined } {
    const unread = new StringMap<Key, KeyState>();
    for (const state of this.#failed()) if (isUnread(state)) unread.set(state.key, state);
    return { count: unread.size + this.#counted.size, first: unread.values().next().value };
  }

  /** Logs the unread failures, and stops tracking all present tasks. */
  clear(): void {
    const failed = this.#failed().filter(({ status }) => status === "error");
    // A program that reads its Futures in order stops at the first error, so equal ones are only counted.
    for (const state of failed) if (state.isHandled) this.#log.noteReceived(state);
    for (const state of failed) this.#logUnread(state);
    this.#log.flush();
    this.#kept.clear();
    this.#counted = new CountedFailures();
    for (const state of this.#held()) state.isHandled = true;
  }

  get #isEmpty(): boolean {
    return this.#kept.size === 0 && this.#counted.size === 0;
  }

  readonly #forget = (state: KeyState): void => {
    this.#kept.delete(state.key);
    this.#counted.delete(state);
  };

  /** Returns the tasks that ended without a result, after marking what failed reads have covered. */
  #failed(): KeyState[] {
    const all = [...this.#kept.values(), ...Iterator.from(this.#held()).filter(hasNoResult)];
    this.markRead(all.filter(isCovered));
    return all;
  }

  #logUnread(state: KeyState): void {
    if (isCovered(state)) this.markRead([state]);
    else if (state.status === "error" && !state.isHandled) this.#log.add(state);
  }
}

/** Counts failures without keeping them in memory. A dependent or a sibling can still have them read. */
class CountedFailures {
  size = 0;
  readonly #groups = new WeakMap<Siblings, { size: number }>();
  readonly #groupOf = new WeakMap<KeyState, { size: number }>();

  add(state: KeyState): void {
    const { siblings = ALONE } = state;
    const group = this.#groups.get(siblings) ?? { size: 0 };
    this.#groups.set(siblings, group);
    this.#groupOf.set(state, group);
    group.size++;
    this.size++;
  }

  delete(state: KeyState): void {
    const group = this.#groupOf.get(state);
    this.#groupOf.delete(state);
    if (group === undefined || group.size === 0) return;
    group.size--;
    this.size--;
  }

  deleteAll(siblings: Siblings): void {
    const group = this.#groups.get(siblings);
    if (group === undefined) return;
    this.size -= group.size;
    group.size = 0;
  }
}

function hasNoResult({ ended, status }: KeyState): boolean {
  return ended && status !== "finished";
}

/** Whether a read of the task's `map` or graph has thrown. */
function isCovered({ siblings }: KeyState): boolean {
  return siblings?.isHandled === true;
}

function isUnread(state: KeyState): boolean {
  return hasNoResult(state) && state.siblings !== undefined && !state.isHandled &&
    !state.isCancelledByProgram;
}

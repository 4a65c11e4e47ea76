/**
 * Tracks the tasks that a program submitted and has not waited for. Like promises that nobody awaits, they
 * run to their end: garbage collection does not cancel them, and closing the client waits for them.
 *
 * A task stops being tracked when it finishes, when the program waits for it or for a dependent, and when the
 * program cancels or releases it. The marks are fields of `KeyState`, so that a task costs no allocation.
 */

import type { KeyState, Siblings } from "../state/key_state.ts";

/** The {@linkcode Siblings} of all tasks that were submitted one by one. Its marks are never set. */
export const ALONE: Siblings = newSiblings();

/** Returns the {@linkcode Siblings} of a new `map` or graph. */
export function newSiblings(): Siblings {
  return { isLeft: false, isHandled: false };
}

/** What {@linkcode UnawaitedTasks} needs from its session. */
interface Host {
  /** Yields all key references that have Futures. */
  states(): Iterable<KeyState>;
  /** Releases one garbage collected Future of each of `states`. */
  release(states: readonly KeyState[]): void;
}

/** The unawaited tasks of one client. */
export class UnawaitedTasks {
  readonly #host: Host;
  /** Pending tasks whose Futures were garbage collected. Each keeps one Future's hold on its key. */
  readonly #orphans = new Set<KeyState>();
  /** Pending tasks that the program put into a dataset, queue or variable. */
  readonly #shared = new Set<KeyState>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Records the inputs of a task, as far as waiting for the task, or reading it, will matter to them. */
  addInputs(state: KeyState, inputs: readonly KeyState[]): void { // hot: per task
    if (inputs.some(needsMark)) state.inputs = inputs.filter(needsMark);
  }

  /** Starts tracking a task that the program has a new Future of. */
  add(state: KeyState, siblings: Siblings): void { // hot: per task
    state.siblings = siblings;
  }

  /** Tracks failed tasks anew, because they run again. */
  addAgain(states: readonly KeyState[]): void {
    for (const state of states) {
      state.isAwaited = state.isHandled = false;
      state.siblings = ALONE;
    }
  }

  /**
   * Stops tracking tasks and their transitive inputs: the program waits for them, or has handed them over.
   */
  markAwaited(states: readonly KeyState[]): void {
    if (this.#orphans.size === 0) return walkInputs(states, "isAwaited");
    const unheld: KeyState[] = [];
    walkInputs(states, "isAwaited", (state) => this.#orphans.delete(state) && unheld.push(state));
    if (unheld.length > 0) this.#host.release(unheld);
  }

  /** Stops tracking tasks whose wait has thrown, and the rest of their `map` or graph. */
  markWaitFailed(states: readonly KeyState[]): void {
    this.markAwaited(states);
    let hasLeft = false;
    for (const { siblings = ALONE } of states) {
      if (siblings !== ALONE && !siblings.isLeft) hasLeft = siblings.isLeft = true;
    }
    if (!hasLeft) return;
    const left = [...this.#orphans].filter((state) => !isUnawaited(state));
    for (const state of left) this.#orphans.delete(state);
    this.#host.release(left);
  }

  /** Records that a task was put into a dataset, queue or variable, whose readers get its outcome. */
  markShared(state: KeyState): void {
    if (state.ended) this.markAwaited([state]);
    else if (!state.isAwaited && needsMark(state)) this.#shared.add(state);
  }

  /** Stops tracking all tasks. */
  clear(): void {
    this.markAwaited([...this.#host.states()]);
  }

  /** Releases a Future that was garbage collected; if its task is unawaited, only once that has ended. */
  onCollected(state: KeyState): void { // hot: per task
    if (!state.ended && isUnawaited(state) && !this.#orphans.has(state)) this.#orphans.add(state);
    else this.#host.release([state]);
  }

  /** Handles a task that has ended. Returns whether a garbage collected Future of it must be released. */
  onEnded(state: KeyState): boolean { // hot: per task
    if (this.#shared.size > 0 && this.#shared.delete(state)) this.markAwaited([state]);
    if (state.status === "finished") {
      state.isAwaited = true;
      state.inputs = undefined;
    }
    return this.#orphans.size > 0 && this.#orphans.delete(state);
  }

  /** Returns the unawaited tasks that have not ended. */
  pending(): KeyState[] {
    return Iterator.from(this.#host.states()).filter((state) => !state.ended && isUnawaited(state)).toArray();
  }

  /** Returns the pending tasks that were put into a dataset, queue or variable. */
  shared(): KeyState[] {
    return [...this.#shared];
  }
}

/** Sets a mark on tasks and on their transitive inputs, and calls `onMarked` with each. */
// hot: per task
export function walkInputs(
  states: readonly KeyState[],
  mark: "isAwaited" | "isHandled",
  onMarked?: (state: KeyState) => void,
): void {
  const stack: KeyState[] = []; // not recursive, because chains can be very long
  for (const first of states) {
    for (let state: KeyState | undefined = first; state !== undefined; state = stack.pop()) {
      if (mark === "isAwaited") state.isAwaited = true;
      else state.isHandled = true;
      onMarked?.(state);
      if (state.inputs === undefined) continue;
      for (const input of state.inputs) if (!input[mark]) stack.push(input);
      if (state.isAwaited && state.isHandled) state.inputs = undefined;
    }
  }
}

function isUnawaited({ siblings, isAwaited }: KeyState): boolean {
  return siblings !== undefined && !siblings.isLeft && !isAwaited;
}

function needsMark(state: KeyState): boolean {
  return state.inputs !== undefined ||
    (state.siblings !== undefined && !(state.isAwaited && state.isHandled));
}

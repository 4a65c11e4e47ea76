/**
 * Tracks the tasks that a program submitted and has not waited for. Like promises that nobody awaits, they
 * run to their end: garbage collection does not cancel them, and closing the client waits for them.
 *
 * A task stops being tracked when it finishes, when the program waits for it or for a dependent, and when the
 * program cancels or releases it. The marks are fields of `KeyState`, so that a task costs no allocation.
 */

import type { KeyState, Siblings } from "../state/key_state.ts";

/** The {@linkcode Siblings} of all tasks that were submitted one by one. It is never left. */
export const ALONE: Siblings = { isLeft: false };

/** Number of failures beyond which those of garbage collected Futures are only logged, to bound memory. */
const FAILURES_MAX = 1000;

/** What {@linkcode UnawaitedTasks} needs from its session. */
interface Host {
  /** Yields all key references that have Futures. */
  states(): Iterable<KeyState>;
  /** Releases one Future of each of `states`. */
  release(states: readonly KeyState[]): void;
}

/** The unawaited tasks of one client. */
export class UnawaitedTasks {
  readonly #host: Host;
  /** Pending tasks whose Futures were garbage collected. Each keeps one Future's hold on its key. */
  readonly #orphans = new Set<KeyState>();
  /** Tasks that failed, or that something other than the program cancelled, in the order of their ends. */
  readonly #failures = new Set<KeyState>();
  /** Pending tasks that the program put into a dataset, queue or variable. */
  readonly #shared = new Set<KeyState>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Records the inputs of a task, as far as waiting for the task will matter to them. */
  addInputs(state: KeyState, inputs: readonly KeyState[]): void { // hot: per task
    if (inputs.some(needsMark)) state.inputs = inputs.filter(needsMark);
  }

  /** Starts tracking a task that the program has a new Future of. */
  add(state: KeyState, siblings: Siblings): void { // hot: per task
    state.siblings = siblings;
    if (state.ended) this.#end(state);
  }

  /** Tracks failed tasks anew, because they run again. */
  addAgain(states: readonly KeyState[]): void {
    for (const state of states) {
      this.#failures.delete(state);
      state.isAwaited = false;
      state.siblings = ALONE;
    }
  }

  /**
   * Stops tracking tasks and their transitive inputs: the program waits for them, or has handed them over.
   */
  markAwaited(states: readonly KeyState[]): void {
    const stack: KeyState[] = []; // not recursive, because chains can be very long
    const unheld: KeyState[] = [];
    for (const first of states) { // hot: per task
      for (let state: KeyState | undefined = first; state !== undefined; state = stack.pop()) {
        state.isAwaited = true;
        if (this.#failures.size > 0) this.#failures.delete(state);
        if (this.#orphans.size > 0 && this.#orphans.delete(state)) unheld.push(state);
        if (state.inputs === undefined) continue;
        for (const input of state.inputs) stack.push(input);
        state.inputs = undefined;
      }
    }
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
    else if (needsMark(state)) this.#shared.add(state);
  }

  /** Stops tracking all tasks. */
  clear(): void {
    this.markAwaited([...this.#host.states()]);
    this.#failures.clear();
  }

  /** Handles the release of a Future by the program. */
  onReleased(state: KeyState): void { // hot: per task
    if (this.#failures.size > 0) this.#failures.delete(state);
  }

  /** Releases a Future that was garbage collected; if its task is unawaited, only once that has ended. */
  onCollected(state: KeyState): void { // hot: per task
    if (!state.ended && isUnawaited(state) && !this.#orphans.has(state)) this.#orphans.add(state);
    else this.#dropCollected([state]);
  }

  /** Handles tasks that have ended. Returns those among them whose Futures were garbage collected. */
  onEnded(states: readonly KeyState[]): readonly KeyState[] {
    const orphans: KeyState[] = [];
    for (const state of states) { // hot: per task
      if (!state.ended) continue; // it runs again already
      if (this.#shared.size > 0 && this.#shared.delete(state)) this.markAwaited([state]);
      this.#end(state);
      if (this.#orphans.size > 0 && this.#orphans.delete(state)) orphans.push(state);
    }
    if (orphans.length > 0) this.#dropCollected(orphans);
    return orphans;
  }

  /** Returns the unawaited tasks that have not ended. */
  pending(): KeyState[] {
    return Iterator.from(this.#host.states()).filter((state) => !state.ended && isUnawaited(state)).toArray();
  }

  /** Returns the pending tasks that were put into a dataset, queue or variable. */
  shared(): KeyState[] {
    return [...this.#shared];
  }

  /** Returns the unawaited tasks that ended without a result, earliest first. */
  failures(): KeyState[] {
    return [...this.#failures].filter(hasFailed);
  }

  #end(state: KeyState): void { // hot: per task
    if (state.status === "finished") {
      state.isAwaited = true;
      state.inputs = undefined;
    } else if (hasFailed(state)) this.#failures.add(state);
  }

  #dropCollected(states: readonly KeyState[]): void {
    for (const state of states) if (this.#failures.size > FAILURES_MAX) this.#failures.delete(state);
    this.#host.release(states);
  }
}

function isUnawaited({ siblings, isAwaited }: KeyState): boolean {
  return siblings !== undefined && !siblings.isLeft && !isAwaited;
}

function needsMark(state: KeyState): boolean {
  return state.inputs !== undefined || isUnawaited(state);
}

function hasFailed(state: KeyState): boolean {
  return state.ended && state.status !== "finished" && !state.isCancelledByProgram && isUnawaited(state);
}

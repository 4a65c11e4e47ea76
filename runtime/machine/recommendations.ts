/**
 * Recommendations: follow-up transitions that a transition requests. They are applied last in, first out.
 *
 * Dask keeps them in a dict that it pops from the end, so a second recommendation for a task replaces the
 * first and keeps its position. Here the order is kept in a stack and the target state in the task, which
 * avoids allocations.
 */

import { assert } from "../../internal/assert.ts";

/** The state code that means "no state" in every state machine. */
export const NO_STATE = 0;

/** A task that can have a recommendation. */
export interface Recommendable<State extends number> {
  /**
   * The recommended next state, or {@linkcode NO_STATE}. Only {@linkcode Recommendations} writes this field.
   */
  recommended: State | typeof NO_STATE;
}

/** The pending recommendations of one machine. */
export class Recommendations<State extends number, Task extends Recommendable<State>> {
  readonly #stack: Task[] = [];

  /** Size of the stack, including tasks whose recommendation was withdrawn. */
  get depth(): number { // hot: per transition
    return this.#stack.length;
  }

  /** Recommends that `ts` goes to `state`. */
  add(ts: Task, state: State): void { // hot: per task
    assert(state !== NO_STATE, "A recommendation must have a target state");
    if (ts.recommended === NO_STATE) this.#stack.push(ts);
    ts.recommended = state;
  }

  /** Clears and returns the recommendation for `ts`; {@linkcode NO_STATE} if there is none. */
  take(ts: Task): State | typeof NO_STATE {
    const state = ts.recommended;
    ts.recommended = NO_STATE;
    return state;
  }

  /**
   * Pops the next task that has a recommendation. Read and clear it with {@linkcode Recommendations.take}.
   */
  pop(): Task | undefined { // hot: per task
    for (;;) {
      const ts = this.#stack.pop();
      if (ts === undefined || ts.recommended !== NO_STATE) return ts;
    }
  }
}

/**
 * The transition table of a state machine: maps a pair of states to the function that performs the
 * transition.
 */

import { assert } from "../../internal/assert.ts";

/** One row: `step` moves a task from state `start` to state `finish`. */
export type TransitionRow<State extends number, Step> = readonly [start: State, finish: State, step: Step];

/** All direct transitions of a state machine. */
export class TransitionTable<State extends number, Step> {
  readonly #width: number;
  readonly #steps: (Step | undefined)[];

  /**
   * Creates a table.
   *
   * @param width Number of states. All state codes must be smaller.
   * @param rows The transitions, at most one per pair of states.
   */
  constructor(width: number, rows: readonly TransitionRow<State, Step>[]) {
    this.#width = width;
    this.#steps = new Array<Step | undefined>(width * width).fill(undefined);
    for (const [start, finish, step] of rows) {
      assert(
        start < width && finish < width,
        () => `Transition ${start} → ${finish} has a state code that is not below ${width}`,
      );
      assert(!this.has(start, finish), () => `Transition ${start} → ${finish} is defined twice`);
      this.#steps[start * width + finish] = step;
    }
  }

  /** The step from `start` to `finish`; `undefined` if there is no direct one. */
  get(start: State, finish: State): Step | undefined { // hot: per transition
    return this.#steps[start * this.#width + finish];
  }

  /** Whether there is a direct step from `start` to `finish`. */
  has(start: State, finish: State): boolean {
    return this.get(start, finish) !== undefined;
  }
}

/** Advances virtual time: for a duration, until an event, or until a condition holds. */

import { check, SimulationFailure, type World } from "../../../testing/world/world.ts";

/** Virtual seconds after the last fault, within which all must end, also if no worker gives its results. */
const PATIENCE = 300;
/** Virtual seconds in which what is under way arrives … */
const CALM = 0.5;
/** … and the longest that anything takes which follows from it, such as to end a cancelled task. */
const CALM_MOST = 2.5;

/** Share of such waits after which it is looked again. */
const SECOND_LOOKS = 0.1;

/** The waits of one run. */
export class Waits {
  readonly #world: World;
  /** What has not come to an end, in words. */
  readonly #describePending: () => string;

  /** Waits in `world`. */
  constructor(world: World, describePending: () => string) {
    this.#world = world;
    this.#describePending = describePending;
  }

  /** Lets virtual seconds pass. */
  async pass(seconds: number): Promise<void> {
    let isOver = false;
    this.#world.schedule(seconds, () => isOver = true);
    while (!isOver) await this.#world.step();
  }

  /** Waits until something has happened. It must. */
  async until(isEnough: () => boolean): Promise<void> {
    const end = this.#world.now + PATIENCE;
    while (!isEnough()) {
      check(this.#world.now < end && await this.#world.step(), () => {
        return `It does not come to an end: ${this.#describePending()}`;
      });
    }
  }

  /** Lets time pass until `work` has ended. It must. */
  async during<Result>(work: Promise<Result>): Promise<Result> {
    let isOver = false;
    work.then(() => isOver = true, (error) => this.#world.fail(error));
    this.#world.schedule(0, () => {}); // `work` may not have scheduled its first event yet
    await this.until(() => isOver);
    return await work;
  }

  /**
   * Waits until everything has calmed down, and `holds` throws nothing. In some runs it looks once more when
   * nothing can change any more.
   */
  async untilCalm(holds: () => void): Promise<void> {
    const end = this.#world.now + CALM_MOST;
    for (let isCalm = false; !isCalm;) {
      await this.pass(CALM);
      try {
        holds();
        isCalm = true;
      } catch (error) {
        if (!(error instanceof SimulationFailure) || this.#world.now >= end) throw error;
      }
    }
    if (!this.#world.random.chance(SECOND_LOOKS)) return;
    await this.pass(Math.max(end - this.#world.now, 0));
    holds();
  }
}

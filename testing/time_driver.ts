/**
 * Advances virtual time: as fast as possible while user code waits for the cluster, and not at all otherwise.
 * So real time spent between two waits does not affect the simulation.
 */

import type { ExternalIo } from "./external_io.ts";
import type { World } from "./world/world.ts";

/** Options of a {@linkcode TimeDriver}. */
export interface TimeDriverOptions {
  /** The world whose time is advanced. */
  readonly world: World;
  /** External I/O, for which virtual time pauses. */
  readonly outside: ExternalIo;
  /** Maximum virtual seconds without progress of user code or a task. */
  readonly limit: number;
  /** Whether a program waits for the cluster. */
  readonly isWanted: () => boolean;
  /** Called when the limit is reached. */
  readonly onStall: () => void;
}

/** Advances the virtual time of one cluster. */
export class TimeDriver {
  readonly #parts: TimeDriverOptions;
  #waits = 0;
  #lastStep = 0;
  /**
   * Number of pending {@linkcode TimeDriver.pass} calls. While there are any, passing time counts as
   * progress.
   */
  #passing = 0;
  #isStopped = false;
  #wake: () => void = () => {};
  /** Pending conditions, each with the callback to call once it holds. */
  readonly #conditions = new Map<() => boolean, () => void>();

  /** Starts the loop, which runs until {@linkcode TimeDriver.stop}. */
  constructor(parts: TimeDriverOptions) {
    this.#parts = parts;
    void this.#run(); // an error in an event is a bug, which the test runner reports
  }

  /** Wakes the loop, because user code has started waiting. */
  wake(): void {
    this.#wake();
  }

  /** Records progress, which resets the stall limit. */
  step(): void {
    this.#lastStep = this.#parts.world.now;
  }

  /** Advances time until `promise` settles. */
  async during<T>(promise: Promise<T>): Promise<T> {
    this.step();
    this.#waits++;
    this.#wake();
    try {
      return await promise;
    } finally {
      this.#waits--;
    }
  }

  /** Advances time by `milliseconds`. */
  async pass(milliseconds: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#parts.world.schedule(milliseconds / 1000, resolve);
    this.#passing++;
    try {
      await this.during(promise);
    } finally {
      this.#passing--;
    }
  }

  /** Advances time until `holds` returns true. */
  async until(holds: () => boolean): Promise<void> {
    if (holds()) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#conditions.set(holds, resolve);
    await this.during(promise);
  }

  /** Stops advancing time for good. */
  stop(): void {
    this.#isStopped = true;
    this.#wake();
  }

  async #run(): Promise<void> {
    const { world, outside, limit, isWanted, onStall } = this.#parts;
    while (!this.#isStopped) {
      if (this.#waits === 0 && !isWanted()) {
        await new Promise<void>((resolve) => this.#wake = resolve);
        continue;
      }
      await outside.settled();
      if (this.#isStopped) return;
      await world.step();
      this.#checkConditions();
      if (this.#passing > 0) this.step();
      if (world.now - this.#lastStep <= limit) continue;
      this.step();
      onStall();
    }
  }

  #checkConditions(): void {
    for (const [holds, tell] of this.#conditions) {
      if (!holds()) continue;
      this.#conditions.delete(holds);
      tell();
    }
  }
}

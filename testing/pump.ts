/**
 * Lets virtual time pass: as fast as the machine can while somebody waits for it, and not at all otherwise.
 * So what a program does in real time between two waits does not change what the cluster does.
 *
 * @module
 */

import type { Outside } from "./outside.ts";
import type { World } from "./world/world.ts";

/** Parts of a {@linkcode Pump}. */
export interface PumpParts {
  /** The time. */
  readonly world: World;
  /** What it stands still for. */
  readonly outside: Outside;
  /** Seconds that may pass without a step of the program or of a task. */
  readonly limit: number;
  /** Whether a program waits for the cluster. */
  readonly isWanted: () => boolean;
  /** Called when the limit is reached. */
  readonly onStall: () => void;
}

/** Drives one cluster. */
export class Pump {
  readonly #parts: PumpParts;
  #waits = 0;
  #lastStep = 0;
  /** Calls of {@linkcode Pump.pass} that have not ended: the time itself is what they wait for. */
  #passing = 0;
  #isStopped = false;
  #wake: () => void = () => {};
  /** What has to hold, and who is told when it does. */
  readonly #hopes = new Map<() => boolean, () => void>();

  /** Runs until it is stopped. */
  constructor(parts: PumpParts) {
    this.#parts = parts;
    void this.#run(); // what is thrown in an event is a bug, and seen by the test runner
  }

  /** Somebody waits: looks again. */
  wake(): void {
    this.#wake();
  }

  /** Notes that something went on. */
  step(): void {
    this.#lastStep = this.#parts.world.now;
  }

  /** Lets time pass until a promise has settled. */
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

  /** Lets that much time pass. */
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

  /** Lets time pass until something holds. */
  async until(holds: () => boolean): Promise<void> {
    if (holds()) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#hopes.set(holds, resolve);
    await this.during(promise);
  }

  /** Time stands still from now on. */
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
      this.#tellHopes();
      if (this.#passing > 0) this.step();
      if (world.now - this.#lastStep <= limit) continue;
      this.step();
      onStall();
    }
  }

  #tellHopes(): void {
    for (const [holds, tell] of this.#hopes) {
      if (!holds()) continue;
      this.#hopes.delete(holds);
      tell();
    }
  }
}

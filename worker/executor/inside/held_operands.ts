/**
 * Holds decoded operands that tasks go on using, so that they outlast collections of garbage. Else a thread
 * would spend most of its time decoding a large table: that causes the next collection.
 *
 * @module
 */

import { setTimeout } from "node:timers";
import { freeDropped, noteDropped } from "../../../internal/shared_memory.ts";

/** Smaller operands are decoded again sooner than garbage is collected. */
const HELD_BYTES_MIN = 256 * 1024;
/** An operand is released if no task took it for a whole period of this length. */
const PERIOD_MS = 2000;

/** A decoded operand. */
export interface Operand {
  /** Bytes of its frames. */
  readonly nbytes: number;
}

/** The operands that one thread holds. */
export class HeldOperands {
  /** The least recently used first, each with whether it was used in this period. */
  readonly #held = new Map<Operand, boolean>();
  readonly #most: number;
  readonly #later: (act: () => void, ms: number) => unknown;
  #nbytes = 0;
  #hasPeriod = false;

  /**
   * @param most Bytes that the frames of all may have.
   * @param later Sets a timer.
   */
  constructor(most: number, later: (act: () => void, ms: number) => unknown = setTimeout) {
    this.#most = most;
    this.#later = later;
  }

  /** Bytes of the frames of all. */
  get nbytes(): number {
    return this.#nbytes;
  }

  /** A task takes an operand that others took before. */
  use(operand: Operand): void {
    if (operand.nbytes < HELD_BYTES_MIN || operand.nbytes > this.#most) return;
    if (!this.#held.delete(operand)) this.#nbytes += operand.nbytes;
    this.#held.set(operand, true);
    while (this.#nbytes > this.#most) this.#release(this.#held.keys().next().value as Operand);
    if (!this.#hasPeriod) this.#beginPeriod();
  }

  /** Releases all, as memory is scarce. */
  clear(): void {
    for (const operand of this.#held.keys()) this.#release(operand);
  }

  #beginPeriod(): void {
    this.#hasPeriod = true;
    this.#later(() => {
      this.#hasPeriod = false;
      if (this.#held.size === 0) return void freeDropped(true);
      for (const [operand, isUsed] of this.#held) {
        if (isUsed) this.#held.set(operand, false);
        else this.#release(operand);
      }
      this.#beginPeriod();
    }, PERIOD_MS);
  }

  #release(operand: Operand): void {
    this.#held.delete(operand);
    this.#nbytes -= operand.nbytes;
    noteDropped(operand.nbytes);
  }
}

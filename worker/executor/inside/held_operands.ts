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

/** The memory of a decoded operand. */
export interface OperandSize {
  /** Bytes that only it uses, roughly. */
  readonly ownBytes: number;
  /** Bytes of its lent arrays. While it is held, the worker can't free them. */
  readonly lentBytes: number;
}

/** The operands that one thread holds. */
export class HeldOperands {
  /** The least recently used first, each with whether it was used in this period. */
  readonly #held = new Map<OperandSize, boolean>();
  readonly #most: number;
  readonly #later: (act: () => void, ms: number) => unknown;
  #nbytes = 0;
  #hasPeriod = false;

  /**
   * @param most Bytes that all may have. A single one may have lent arrays beyond that.
   * @param later Sets a timer.
   */
  constructor(most: number, later: (act: () => void, ms: number) => unknown = setTimeout) {
    this.#most = most;
    this.#later = later;
  }

  /** Bytes of all. */
  get nbytes(): number {
    return this.#nbytes;
  }

  /** A task takes an operand that others took before. */
  use(operand: OperandSize): void {
    if (operand.ownBytes < HELD_BYTES_MIN || operand.ownBytes > this.#most) return;
    if (!this.#held.delete(operand)) this.#nbytes += bytesOf(operand);
    this.#held.set(operand, true);
    while (this.#nbytes > this.#most && this.#held.size > 1) {
      this.#release(this.#held.keys().next().value as OperandSize);
    }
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

  #release(operand: OperandSize): void {
    this.#held.delete(operand);
    this.#nbytes -= bytesOf(operand);
    noteDropped(bytesOf(operand));
  }
}

function bytesOf({ ownBytes, lentBytes }: OperandSize): number {
  return ownBytes + lentBytes;
}

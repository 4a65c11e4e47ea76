/**
 * Holds decoded operands that tasks go on using, so that they outlast collections of garbage. Else a thread
 * would spend most of its time decoding a large table: that causes the next collection.
 *
 * @module
 */

import { setTimeout } from "node:timers";
import { freeDropped, noteDropped } from "../../../internal/shared_memory.ts";
import type { OperandSize } from "./operand_size.ts";

/** An operand is released if no task took it for a whole period of this length. */
const PERIOD_MS = 2000;

/** The operands that one thread holds. */
export class HeldOperands<Operand extends OperandSize = OperandSize> {
  /** The least recently used first, each with whether it was used in this period. */
  readonly #held = new Map<Operand, boolean>();
  readonly #most: number;
  readonly #later: (act: () => void, ms: number) => unknown;
  readonly #onRelease: ((operand: Operand) => void) | undefined;
  #nbytes = 0;
  #hasPeriod = false;

  /**
   * @param most Bytes that all may have. A single one may have lent arrays beyond that.
   * @param later Sets a timer.
   * @param onRelease Gets each that is held no longer.
   */
  constructor(
    most: number,
    later: (act: () => void, ms: number) => unknown = setTimeout,
    onRelease?: (operand: Operand) => void,
  ) {
    this.#most = most;
    this.#later = later;
    this.#onRelease = onRelease;
  }

  /** Bytes of all. */
  get nbytes(): number {
    return this.#nbytes;
  }

  /** Holds an operand that a task takes, if it is held already or there is free room for it. */
  holdIfItFits(operand: Operand): void {
    if (this.#held.has(operand) || this.#nbytes + bytesOf(operand) <= this.#most) this.hold(operand);
  }

  /** Holds an operand that a task takes, and releases none. */
  hold(operand: Operand): void {
    if (!this.#held.delete(operand)) this.#nbytes += bytesOf(operand);
    this.#held.set(operand, true);
    if (!this.#hasPeriod) this.#beginPeriod();
  }

  /** Releases the least recently used that are not needed, until the rest fits. */
  makeRoom(isNeeded: (operand: Operand) => boolean, fits = () => this.#nbytes <= this.#most): void {
    if (fits()) return;
    for (const operand of this.#held.keys()) {
      if (!isNeeded(operand)) this.#release(operand);
      if (fits()) return;
    }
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
    this.#nbytes -= bytesOf(operand);
    noteDropped(bytesOf(operand));
    this.#onRelease?.(operand);
  }
}

function bytesOf({ ownBytes, lentBytes }: OperandSize): number {
  return ownBytes + lentBytes;
}

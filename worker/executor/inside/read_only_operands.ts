/**
 * Operands that tasks share because their program has promised to change none
 * (`docs/decisions/0135-read-only.md`). They are apart from those of `kept_operands.ts`, so a broken promise
 * harms no other function.
 *
 * @module
 */

import { HeldOperands, roomFor } from "./held_operands.ts";
import type { OperandRequest } from "./kept_operands.ts";
import { measure, type OperandSize } from "./operand_size.ts";
import { REUSED_BYTES_MIN } from "./packing.ts";

/** Part of the heap that one may take. Tasks of others need the rest. */
const HEAP_PART = 1 / 2;

/** In place of a value that is too small or too large, so that it is not measured again. */
const UNSUITED = Symbol("unsuited");

interface Shared extends OperandSize {
  readonly number: number;
  readonly value: unknown;
  /** The task that got it last. */
  task: object;
}

/** Those of one thread. The operands of its latest task may exceed their room: it needs them anyway. */
export class ReadOnlyOperands {
  readonly #byNumber = new Map<number, Shared>();
  readonly #held: HeldOperands<Shared>;
  readonly #heapBytesMax: number;
  /** The task for which room was made last. */
  #latest: object | undefined = undefined;

  /**
   * @param heapBytes Limit of the thread's heap.
   * @param garbageBytes Memory that it may use for what no running task needs.
   * @param later Sets a timer.
   */
  constructor(heapBytes: number, garbageBytes: number, later?: (act: () => void, ms: number) => unknown) {
    this.#heapBytesMax = heapBytes * HEAP_PART;
    const forget = ({ number }: Shared) => void this.#byNumber.delete(number);
    this.#held = new HeldOperands(roomFor(heapBytes, garbageBytes), later, forget);
  }

  /** Releases all, as memory is scarce. */
  clear(): void {
    this.#held.clear();
  }

  /**
   * Returns the value of an operand. Other tasks may get the same object.
   *
   * @param needed Returns the numbers of all operands of the task.
   */
  // hot: per input
  get({ number, task, decode, check }: OperandRequest, needed: () => ReadonlySet<number>): unknown {
    const known = this.#byNumber.get(number);
    if (known !== undefined) {
      this.#held.hold(known);
      if (known.value === UNSUITED || known.task === task) return decode();
      check?.(known.value);
      known.task = task;
      return known.value;
    }
    if (task !== this.#latest) {
      this.#latest = task;
      const numbers = needed();
      this.#held.makeRoom((other) => numbers.has(other.number));
    }
    const value = decode();
    const { ownBytes, lentBytes, copiedBytes } = measure(value);
    const shared = ownBytes >= REUSED_BYTES_MIN && ownBytes - copiedBytes <= this.#heapBytesMax
      ? { number, task, value, ownBytes, lentBytes }
      : { number, task, value: UNSUITED, ownBytes: REUSED_BYTES_MIN, lentBytes: 0 };
    this.#byNumber.set(number, shared);
    this.#held.hold(shared);
    return value;
  }
}

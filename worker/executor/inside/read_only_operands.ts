/**
 * Operands that tasks share because their program has promised to change none
 * (`docs/decisions/0135-read-only.md`). They are apart from those of `kept_operands.ts`, so a broken promise
 * harms no other function.
 *
 * @module
 */

import { sum } from "../../../internal/sum.ts";
import { HeldOperands } from "./held_operands.ts";
import type { OperandRequest } from "./kept_operands.ts";
import { measure, type OperandSize } from "./operand_size.ts";
import { REUSED_BYTES_MIN } from "./packing.ts";

/** Part of the heap that all may take. Tasks of others need the rest. */
const HEAP_PART = 1 / 4;
/** Room for all, with their buffers, on a worker without a memory limit. */
const USUAL_BYTES = 2 ** 30;

/** In place of a value that is too small, or did not fit. It is not measured again for a period. */
const UNSUITED = Symbol("unsuited");

interface Shared extends OperandSize {
  readonly number: number;
  readonly value: unknown;
  /** The part of its own bytes that is in the heap. */
  readonly heapBytes: number;
  /** The task that got it last. */
  task: object;
}

/** Those of one thread. The buffers of its latest task may exceed their room: it needs them anyway. */
export class ReadOnlyOperands {
  readonly #byNumber = new Map<number, Shared>();
  readonly #held: HeldOperands<Shared>;
  readonly #heapBytesMax: number;
  #heapBytes = 0;
  /** The task for which room was made last, and the numbers of its operands. */
  #latest: { readonly task: object; readonly numbers: ReadonlySet<number> } | undefined = undefined;
  readonly #isNeeded = ({ number }: Shared) => this.#latest?.numbers.has(number) === true;

  /**
   * @param heapBytes Limit of the thread's heap.
   * @param garbageBytes Memory that it may use for what no running task needs.
   * @param later Sets a timer.
   */
  constructor(heapBytes: number, garbageBytes: number, later?: (act: () => void, ms: number) => unknown) {
    this.#heapBytesMax = heapBytes * HEAP_PART;
    const forget = ({ number, heapBytes }: Shared) => {
      this.#byNumber.delete(number);
      this.#heapBytes -= heapBytes;
    };
    this.#held = new HeldOperands(garbageBytes === Infinity ? USUAL_BYTES : garbageBytes, later, forget);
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
      if (known.value === UNSUITED || known.task === task) return decode();
      this.#held.hold(known);
      check?.(known.value);
      known.task = task;
      return known.value;
    }
    if (task !== this.#latest?.task) {
      this.#latest = { task, numbers: needed() };
      this.#held.makeRoom(this.#isNeeded);
    }
    const value = decode();
    const { ownBytes, lentBytes, copiedBytes } = measure(value);
    const heapBytes = ownBytes - copiedBytes;
    const shared = ownBytes >= REUSED_BYTES_MIN && this.#makeHeapRoom(heapBytes)
      ? { number, task, value, ownBytes, lentBytes, heapBytes }
      : { number, task, value: UNSUITED, ownBytes: REUSED_BYTES_MIN, lentBytes: 0, heapBytes: 0 };
    this.#heapBytes += shared.heapBytes;
    this.#byNumber.set(number, shared);
    this.#held.hold(shared);
    return value;
  }

  /** Releases others until so many more bytes fit, unless they never would. Returns whether they do. */
  #makeHeapRoom(bytes: number): boolean {
    const fits = () => this.#heapBytes + bytes <= this.#heapBytesMax;
    if (fits()) return true;
    const staying = sum([...this.#latest?.numbers ?? []], (one) => this.#byNumber.get(one)?.heapBytes ?? 0);
    if (staying + bytes <= this.#heapBytesMax) this.#held.makeRoom(this.#isNeeded, fits);
    return fits();
  }
}

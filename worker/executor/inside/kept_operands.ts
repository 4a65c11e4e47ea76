/**
 * Operands that tasks of this thread take again and again, such as a table in which each looks something up.
 * The executor gives each a number, by which it is found.
 *
 * They are only for functions that change nothing (`internal/syntax/changes_nothing.ts`). They are kept by
 * weak references, until garbage is collected. Some are also held, by `held_operands.ts`.
 *
 * @module
 */

import { HeldOperands } from "./held_operands.ts";
import { measure, type Measured, type OperandSize } from "./operand_size.ts";
import { REUSED_BYTES_MIN } from "./packing.ts";

/** Part of the heap that one may take: a `WeakRef` holds its value for all tasks of the same turn. */
const KEPT_PART = 1 / 4;
/** Part of the heap that all may take which are held. */
const HELD_PART = 1 / 8;
/** Bytes, without lent arrays, from which an operand is large. Fewer are cheap to decode again. */
const LARGE_BYTES = 256 * 1024;
/** A small one is not held if it lends more than so many times its own bytes: much room for little gain. */
const LENT_TIMES_MAX = 4;
/** Bytes of copied typed arrays that one may have, however little memory there is. */
const COPIED_BYTES = 64 * 2 ** 20;
/** Operands in one generation; two are remembered. A task that takes far more would find none of them. */
const GENERATION_SIZE = 32_768;

/** A task asks for an operand that others take, too. */
export interface OperandRequest {
  /** Number of the operand. */
  readonly number: number;
  /** Who asks. It never gets an object twice: two operands with one payload are still two. */
  readonly task: object;
  /** Returns a value of it that nobody else has. */
  readonly decode: () => unknown;
  /** Gets a value that another task has had. */
  readonly check?: ((value: unknown) => void) | undefined;
}

interface Kept extends OperandSize {
  readonly value: unknown;
  /** The task that got it last. */
  task: object;
}

type Known = WeakRef<Kept> | "not to be kept";

/** The recent operands of a thread. */
export class KeptOperands {
  /**
   * By their numbers. When it is full, it replaces `#older`: to keep one `Map` in the order of use takes time
   * that grows with its size.
   */
  #recent = new Map<number, Known>();
  #older = new Map<number, Known>();
  readonly #most: number;
  readonly #mostCopied: number;
  readonly #mostHeld: number;
  readonly #held: HeldOperands;
  /** The latest task that took small operands, and their own bytes so far. */
  #small: { readonly task: object; ownBytes: number } = { task: {}, ownBytes: 0 };

  /**
   * @param heapBytes Limit of the thread's heap.
   * @param garbageBytes Memory that it may use for what no running task needs.
   * @param later Sets a timer.
   */
  constructor(heapBytes: number, garbageBytes: number, later?: (act: () => void, ms: number) => unknown) {
    this.#most = heapBytes * KEPT_PART;
    this.#mostCopied = Math.max(garbageBytes, COPIED_BYTES);
    this.#mostHeld = Math.min(heapBytes * HELD_PART, garbageBytes);
    this.#held = new HeldOperands(this.#mostHeld, later);
  }

  /** Bytes of those that are held. */
  get heldBytes(): number {
    return this.#held.nbytes;
  }

  /** Leaves all to the next collection of garbage. */
  releaseHeld(): void {
    this.#held.clear();
  }

  /** Returns the value of an operand. Other tasks may get the same object. */
  get({ number, task, decode, check }: OperandRequest): unknown { // hot: per input
    const seen = this.#recent.get(number) ?? this.#older.get(number);
    if (seen !== undefined) this.#note(number, seen);
    if (seen === "not to be kept") return decode();
    const known = seen?.deref();
    if (known?.task === task) return decode();
    if (known !== undefined) {
      check?.(known.value);
      known.task = task;
      this.#holdIfWorthwhile(known);
      return known.value;
    }
    const value = decode();
    const size = measure(value);
    if (size.hidesChanges || !this.#suits(size)) {
      this.#note(number, "not to be kept");
      return value;
    }
    const kept: Kept = { ownBytes: size.ownBytes, lentBytes: size.lentBytes, value, task };
    this.#note(number, new WeakRef(kept));
    if (seen !== undefined) this.#holdIfWorthwhile(kept); // it was collected
    return value;
  }

  #holdIfWorthwhile(kept: Kept): void {
    if (isLarge(kept)) this.#holdLarge(kept);
    else this.#holdSmall(kept);
  }

  /** Small ones give way first, so they never cost a large one its room. */
  #holdLarge(kept: Kept): void {
    if (kept.ownBytes > this.#mostHeld) return;
    this.#held.hold(kept);
    this.#held.makeRoom(isLarge);
    this.#held.makeRoom((other) => other === kept);
  }

  /**
   * Holds the small ones of a task once they are large together: a table may come in many pieces. They take
   * only free room, or the last would push out what the next task needs first.
   */
  #holdSmall(kept: Kept): void {
    if (kept.lentBytes > LENT_TIMES_MAX * kept.ownBytes) return;
    if (kept.task !== this.#small.task) this.#small = { task: kept.task, ownBytes: 0 };
    this.#small.ownBytes += kept.ownBytes;
    if (this.#small.ownBytes >= LARGE_BYTES) this.#held.holdIfItFits(kept);
  }

  #suits({ ownBytes, copiedBytes }: Measured): boolean {
    return ownBytes >= REUSED_BYTES_MIN && ownBytes <= this.#most && copiedBytes <= this.#mostCopied;
  }

  #note(number: number, state: Known): void {
    this.#recent.set(number, state);
    if (this.#recent.size < GENERATION_SIZE) return;
    this.#older = this.#recent;
    this.#recent = new Map();
  }
}

function isLarge({ ownBytes }: OperandSize): boolean {
  return ownBytes >= LARGE_BYTES;
}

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
/** Operands are held once those of a task have so many bytes together. Fewer are cheap to decode again. */
const HELD_BYTES_MIN = 256 * 1024;
/** An operand below `HELD_BYTES_MIN` is not held if it lends more than so many times its own bytes. */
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
  /** The latest task, the own bytes of its reused operands that fit, and the bytes left for further ones. */
  #latest: { readonly task: object; ownBytes: number; room: number } = { task: {}, ownBytes: 0, room: 0 };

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

  /** Holds an operand by the size of all that its task takes: a table may come in many small parts. */
  #holdIfWorthwhile(kept: Kept): void {
    const isSmall = kept.ownBytes < HELD_BYTES_MIN;
    if (isSmall && kept.lentBytes > LENT_TIMES_MAX * kept.ownBytes) return; // much room for little gain
    if (kept.task !== this.#latest.task) {
      this.#latest = { task: kept.task, ownBytes: 0, room: this.#mostHeld };
    }
    const latest = this.#latest;
    const bytes = kept.ownBytes + (isSmall ? kept.lentBytes : 0); // a large one may lend beyond the limit
    if (bytes > latest.room) return; // it would push out what the next task needs first
    latest.room -= bytes;
    latest.ownBytes += kept.ownBytes;
    if (latest.ownBytes >= HELD_BYTES_MIN) this.#held.holdAndMakeRoom(kept);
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

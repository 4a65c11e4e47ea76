/**
 * Operands that tasks of this thread take again and again, such as a table in which each looks something up.
 * To decode one takes a hundred times as long as to see that its bytes are the same.
 *
 * They are only for functions that change nothing (`internal/syntax/read_only.ts`), and are kept only until
 * garbage is collected.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import type { Serialized } from "../../../protocol/serialized.ts";
import { isShared } from "./packing.ts";

/** Smaller operands are decoded for each task: to keep them saves little. */
export const KEPT_BYTES_MIN = 4096;
/** So are larger ones: the next task may need the heap, and nothing is freed in the turn of its last use. */
const KEPT_BYTES_MAX = 64 * 2 ** 20;
/** Number of operands that are remembered. */
const RECENT_MAX = 64;
/** Bytes at the start of an operand by which it is looked up. */
const SAMPLE_BYTES = 256;

interface Kept {
  readonly header: string;
  readonly frames: readonly Uint8Array[];
  readonly value: unknown;
}

/** The recent operands of a thread. */
export class KeptOperands {
  /** By a checksum, the least recently used first. Undefined for those that were used once, as most are. */
  readonly #recent = new Map<number, WeakRef<Kept> | undefined>();

  /**
   * Returns the value of an operand. Other tasks may get the same object.
   *
   * @param payload The operand; its frames are only read.
   * @param decode Returns a value of it that nobody else has.
   */
  valueOf(payload: Serialized, decode: () => unknown): unknown {
    const { frames, nbytes } = payload;
    if (nbytes > KEPT_BYTES_MAX) return decode();
    const sum = frames.reduce((sum, frame) => crc32(frame.subarray(0, SAMPLE_BYTES), sum), nbytes);
    const known = this.#recent.get(sum)?.deref();
    if (!this.#recent.delete(sum)) {
      this.#remember(sum, undefined);
      return decode();
    }
    const header = JSON.stringify(payload.header);
    const kept = known?.header === header && areEqual(known.frames, frames)
      ? known
      : { header, frames: frames.map(lasting), value: decode() };
    this.#remember(sum, new WeakRef(kept));
    return kept.value;
  }

  #remember(sum: number, kept: WeakRef<Kept> | undefined): void {
    this.#recent.set(sum, kept);
    if (this.#recent.size > RECENT_MAX) this.#recent.delete(this.#recent.keys().next().value as number);
  }
}

/** Returns a frame that nobody changes. Memory that is not shared may be given to a task. */
function lasting(frame: Uint8Array): Uint8Array {
  return isShared(frame.buffer) ? frame : frame.slice();
}

function areEqual(some: readonly Uint8Array[], others: readonly Uint8Array[]): boolean {
  return some.length === others.length &&
    some.every((frame, i) => Buffer.compare(frame, others[i] as Uint8Array) === 0);
}

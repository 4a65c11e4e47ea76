/**
 * Lists of numbers or texts that several tasks of a batch take. To copy such a list takes a twentieth of the
 * time to decode it again.
 *
 * @module
 */

import type { PackedValue } from "./packing.ts";

/** Maximum bytes of the frames of all lists that are kept. Tasks need the thread's heap. */
const KEPT_BYTES = 256 * 1024;

/** The lists of one batch that later tasks of it take. */
export class DecodedLists {
  #lists: Map<PackedValue, readonly unknown[]> | undefined = undefined;
  #bytes = 0;

  /** Returns what `read` finds in the frame of `value` for one of its users, who may change it. */
  // hot: per input
  decode(value: PackedValue, frame: Uint8Array, read: (frame: Uint8Array) => unknown): unknown {
    const usersLeft = --value[1];
    const isLast = usersLeft === 0;
    const known = this.#lists?.get(value);
    if (known !== undefined) {
      if (!isLast) return known.slice();
      this.#lists?.delete(value);
      this.#bytes -= frame.length;
      return known;
    }
    const decoded = read(frame);
    if (isLast || this.#bytes + frame.length > KEPT_BYTES || !isFlatList(decoded)) return decoded;
    (this.#lists ??= new Map()).set(value, decoded);
    this.#bytes += frame.length;
    return decoded.slice();
  }
}

/** Whether a shallow copy shares nothing that can be changed. */
function isFlatList(value: unknown): value is readonly unknown[] {
  return Array.isArray(value) && value.every((item) => typeof item !== "object" || item === null);
}

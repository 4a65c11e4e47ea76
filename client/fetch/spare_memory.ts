/**
 * Memory for copies of large values. New memory takes the machine several times as long as the copying: each
 * page has to be found and cleared. So the memory of the last copy is used again, if it is still there. Until
 * then it is garbage like any other, and can be collected.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import { isolated } from "../../protocol/framing/payload_copies.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";

/** Smaller copies always get new memory. */
const LARGE = 2 ** 20;

/** Makes copies, one after the other in the same memory if it can. */
export class SpareMemory {
  readonly #isKept: boolean;
  #last: WeakRef<ArrayBufferLike> | undefined;
  /** Bytes of it. */
  #size = 0;

  /** @param isKept Whether workers keep the copies themselves: then each has memory of its own. */
  constructor(isKept: boolean) {
    this.#isKept = isKept;
  }

  /** Returns a copy of a payload. */
  copy(payload: Serialized): Serialized {
    const { nbytes } = payload;
    if (this.#isKept || nbytes < LARGE) return isolated(payload);
    const last = this.#size >= nbytes ? this.#last?.deref() : undefined;
    this.#last = undefined;
    const memory = last ?? new ArrayBuffer(nbytes);
    let end = 0;
    const frames = payload.frames.map((frame) => {
      const copy = new Uint8Array(memory, end, frame.byteLength);
      copy.set(frame);
      end += frame.byteLength;
      return copy;
    });
    assert(end === nbytes, "A payload has another size than its frames");
    return new Serialized(payload.header, frames);
  }

  /** Takes the memory of a copy back. Nobody may read it from now on. */
  giveBack(copy: Serialized): void {
    const memory = copy.frames[0]?.buffer;
    if (this.#isKept || memory === undefined || memory.byteLength < LARGE) return;
    this.#last = new WeakRef(memory);
    this.#size = memory.byteLength;
  }
}

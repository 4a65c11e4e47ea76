/**
 * Reuses the buffer for copies of large scattered values. Fresh memory costs several times as much as the
 * copy itself, because each page must be mapped and zeroed. The last buffer is held weakly, so it can still
 * be garbage collected.
 */

import { assert } from "../../internal/assert.ts";
import { isolated } from "../../protocol/framing/payload_copies.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";

/** Minimum size in bytes for buffer reuse; smaller copies always get a new buffer. */
const LARGE = 2 ** 20;

/** Copies payloads, reusing the previous buffer when it can. */
export class ReusableBuffer {
  readonly #isKept: boolean;
  #last: WeakRef<ArrayBufferLike> | undefined;
  /** Size of `#last` in bytes. */
  #size = 0;

  /** @param isKept Whether workers in this process keep the copies. If true, buffers are never reused. */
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
    assert(end === nbytes, "A payload's size differs from the total size of its frames");
    return new Serialized(payload.header, frames);
  }

  /** Returns a copy's buffer for reuse. The copy must not be read afterwards. */
  giveBack(copy: Serialized): void {
    const memory = copy.frames[0]?.buffer;
    if (this.#isKept || memory === undefined || memory.byteLength < LARGE) return;
    this.#last = new WeakRef(memory);
    this.#size = memory.byteLength;
  }
}

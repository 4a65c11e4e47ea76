/**
 * Has other threads fault in the pages of a large frame, just ahead of the link that fills it. The first
 * write to new memory costs the reader about as much as TLS (`docs/decisions/0111-prefaulting.md`).
 *
 * These threads write zeros. So the link must never write where one of them may still be at work.
 *
 * @module
 */

/** Bytes that a thread takes at a time. */
export const PIECE_BYTES: number = 4 * 2 ** 20;
/** The most bytes by which threads are ahead. */
const AHEAD_BYTES = 4 * PIECE_BYTES;
/** The link writes these first bytes without help. */
const FIRST_BYTES = 2 * PIECE_BYTES;
/** The link goes on when this much is ready. With less room it would read elsewhere, and copy. */
const MARGIN_BYTES = 2 ** 20;

/** Writes zeros to memory in another thread, to get its pages. Writes nothing after it has settled. */
export type ZeroFill = (memory: Uint8Array) => Promise<void>;

/** The memory of one frame, or of all shards of one, while it is filled. */
export class Prefault {
  readonly #memory: Uint8Array;
  readonly #zeroFill: ZeroFill;
  /** Pieces between `#ready` and `#begun`, in order. */
  readonly #pieces: Promise<void>[] = [];
  /** Bytes that have come. */
  #received = 0;
  /** No thread writes before this offset any more. */
  #ready = FIRST_BYTES;
  /** Offset of the next piece. */
  #begun = FIRST_BYTES;

  private constructor(memory: Uint8Array, zeroFill: ZeroFill) {
    this.#memory = memory;
    this.#zeroFill = zeroFill;
  }

  /**
   * Returns undefined if there is too little to gain.
   *
   * @param room Where the next bytes of the link belong. Those after them fill the rest of its buffer.
   */
  static of(room: Uint8Array, zeroFill: ZeroFill): Prefault | undefined {
    if (room.buffer.byteLength - room.byteOffset < FIRST_BYTES + PIECE_BYTES) return undefined;
    return new Prefault(new Uint8Array(room.buffer, room.byteOffset), zeroFill);
  }

  /** Whether all bytes of the memory have come. */
  get isFull(): boolean {
    return this.#received >= this.#memory.length;
  }

  /** Returns the part of `room` to which the link may write by itself. */
  readyPart(room: Uint8Array): Uint8Array {
    return room.subarray(0, this.#ready - this.#received);
  }

  /** Counts bytes that have come, and resolves when they may be copied to their place. */
  async admit(count: number): Promise<void> {
    const { length } = this.#memory;
    this.#received += count;
    // At most as far ahead as the peer has sent: to announce a frame must not take memory.
    const ahead = Math.min(this.#received, AHEAD_BYTES);
    while (this.#begun < length && this.#begun + PIECE_BYTES <= this.#received + ahead) {
      const piece = this.#memory.subarray(this.#begun, this.#begun += PIECE_BYTES);
      this.#pieces.push(this.#zeroFill(piece).catch(() => {})); // then the link faults these pages in itself
    }
    while (this.#ready < Math.min(this.#received + MARGIN_BYTES, length)) {
      await this.#pieces.shift();
      this.#ready += PIECE_BYTES;
    }
  }

  /** Resolves when no thread is at work. */
  async settled(): Promise<void> {
    await Promise.all(this.#pieces);
  }
}

/**
 * Large writes cut into slices, so that this side encrypts one while the peer decrypts another.
 *
 * @module
 */

/**
 * Bytes of a slice at first, and on a slow link. Only the end of a slice shows that the peer reads, and until
 * then Deno keeps a copy of it.
 */
export const SLICE_BYTES_MIN: number = 96 * 1024;

/**
 * Bytes of a slice on a fast link, where large ones take a fifth less time. Deno's copy must fit into the
 * reserve that a nanny gives `malloc`: else it is made in new pages each time.
 */
export const SLICE_BYTES_MAX: number = 960 * 1024;

/** Slices grow while they follow each other within so many milliseconds. */
export const QUICK_MS = 50;

/** Callback for a write that was sent or failed. */
export type Done = (error?: Error | null) => void;

interface Write {
  readonly chunks: readonly Uint8Array[];
  readonly done: Done;
  index: number;
  at: number;
}

/** Writes that wait, in order. */
export class Slices {
  #writes: Write[] = [];
  /** The most bytes of the next slice, if it is taken before `#quickUntil`. */
  #size = SLICE_BYTES_MIN;
  #quickUntil = -Infinity;

  /** Whether no write is waiting. */
  get isEmpty(): boolean {
    return this.#writes.length === 0;
  }

  /** Adds a write of at least one byte. */
  push(chunks: readonly Uint8Array[], done: Done): void {
    this.#writes.push({ chunks: chunks.filter((chunk) => chunk.length > 0), done, index: 0, at: 0 });
  }

  /**
   * Takes the next slice, and with the last one of a write what is to be called after it.
   *
   * @param now Time in milliseconds. The slice before must be sent.
   */
  next(now: number): readonly [bytes: Uint8Array, done: Done | undefined] | undefined {
    const write = this.#writes[0];
    const chunk = write?.chunks[write.index];
    if (write === undefined || chunk === undefined) return undefined;
    if (now > this.#quickUntil) this.#size = SLICE_BYTES_MIN;
    this.#quickUntil = now + QUICK_MS;
    const bytes = chunk.subarray(write.at, write.at + this.#size);
    if (bytes.length === this.#size) this.#size = Math.min(2 * this.#size, SLICE_BYTES_MAX);
    write.at += bytes.length;
    if (write.at < chunk.length) return [bytes, undefined];
    write.at = 0;
    write.index++;
    if (write.index < write.chunks.length) return [bytes, undefined];
    this.#writes.shift();
    return [bytes, write.done];
  }

  /** Drops all waiting writes, because the link is broken. */
  clear(): void {
    this.#writes = [];
  }
}

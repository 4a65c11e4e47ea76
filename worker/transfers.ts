/**
 * Counts the peers that are getting data.
 *
 * @module
 */

import type { Clock } from "../internal/clock.ts";
import type { Key } from "../messages/common.ts";
import { SLOWEST_RATE } from "../rpc/pace.ts";

/** Milliseconds within which a peer has to confirm a small transfer. */
const TRANSFER_MS = 10_000;
/** Results of this size take longer to send than a worker pauses when it is turned away. */
export const LARGE_BYTES = 64 * 2 ** 20;
/** Workers that get the same large result at once. */
const READERS_MAX = 2;
/** Bytes per millisecond. A reader that takes fewer keeps no others waiting: it leaves the network free. */
const READER_RATE = 10_000;

/** Counts transfers. One that takes too long no longer counts, because its peer is silent. */
export class Transfers {
  readonly #clock: Clock;
  /** The transfers of large results to workers. */
  readonly #readers = new Set<{ readonly key: Key }>();
  #count = 0;
  #openBytes = 0;
  #totalCount = 0;
  #totalBytes = 0;

  /** No transfer is under way. */
  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Number of transfers that are under way. */
  get count(): number {
    return this.#count;
  }

  /** Bytes of the transfers that are under way. */
  get openBytes(): number {
    return this.#openBytes;
  }

  /** Number of transfers so far. */
  get totalCount(): number {
    return this.#totalCount;
  }

  /** Bytes of the transfers so far. */
  get totalBytes(): number {
    return this.#totalBytes;
  }

  /** Counts a transfer of `nbytes` bytes until the result is disposed of, or the transfer takes too long. */
  begin(nbytes: number): Disposable {
    let isCounted = true;
    this.#count++;
    this.#openBytes += nbytes;
    this.#totalCount++;
    this.#totalBytes += nbytes;
    const end = () => {
      if (!isCounted) return;
      this.#count--;
      this.#openBytes -= nbytes;
      isCounted = false;
    };
    const cancel = this.#clock.timer(TRANSFER_MS + nbytes / SLOWEST_RATE, end);
    return {
      [Symbol.dispose]: () => {
        cancel();
        end();
      },
    };
  }

  /** Whether a worker that asks for this result has to wait for those that are getting it. */
  isTaken(key: Key): boolean { // hot: per result
    if (this.#readers.size < READERS_MAX) return false;
    return [...this.#readers].filter((reader) => reader.key === key).length >= READERS_MAX;
  }

  /**
   * Counts a worker that gets a large result, until the place is disposed of. Returns null if it has to wait.
   * A few have the result sooner than many would, and the others then get it from them
   * (`docs/decisions/0129-large-results-spread-as-a-tree.md`).
   */
  admit(key: Key, nbytes: number): Disposable | null {
    if (this.isTaken(key)) return null;
    const reader = { key };
    this.#readers.add(reader);
    const cancel = this.#clock.timer(nbytes / READER_RATE, () => this.#readers.delete(reader));
    return {
      [Symbol.dispose]: () => {
        cancel();
        this.#readers.delete(reader);
      },
    };
  }
}

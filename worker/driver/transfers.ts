/**
 * Counts the peers that are getting data.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import { SLOWEST_RATE } from "../../comm/rpc/pace.ts";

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
  /** Number of workers that are getting each large result. */
  readonly #readers = new Map<Key, number>();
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
    this.#count++;
    this.#openBytes += nbytes;
    this.#totalCount++;
    this.#totalBytes += nbytes;
    return this.#atMost(TRANSFER_MS + nbytes / SLOWEST_RATE, () => {
      this.#count--;
      this.#openBytes -= nbytes;
    });
  }

  /** Whether a worker that asks for this result has to wait for those that are getting it. */
  isTaken(key: Key): boolean { // hot: per result
    return this.#readers.size > 0 && (this.#readers.get(key) ?? 0) >= READERS_MAX;
  }

  /**
   * Counts a worker that gets a large result, until the place is disposed of. Returns null if it has to wait.
   * A few have the result sooner than many would, and the others then get it from them
   * (`docs/decisions/0129-large-results-spread-as-a-tree.md`).
   */
  admit(key: Key, nbytes: number): Disposable | null {
    if (this.isTaken(key)) return null;
    this.#countReaders(key, 1);
    return this.#atMost(nbytes / READER_RATE, () => this.#countReaders(key, -1));
  }

  #countReaders(key: Key, change: number): void {
    const count = (this.#readers.get(key) ?? 0) + change;
    if (count > 0) this.#readers.set(key, count);
    else this.#readers.delete(key);
  }

  /** Calls `end` once: when the result is disposed of, or after `milliseconds`. */
  #atMost(milliseconds: number, end: () => void): Disposable {
    let isOver = false;
    const finish = () => {
      if (isOver) return;
      isOver = true;
      end();
    };
    const cancel = this.#clock.timer(milliseconds, finish);
    return {
      [Symbol.dispose]: () => {
        cancel();
        finish();
      },
    };
  }
}

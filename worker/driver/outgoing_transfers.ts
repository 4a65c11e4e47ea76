/** Counts a worker's outgoing transfers, and limits how many workers fetch the same large result at once. */

import type { Clock } from "../../internal/async/clock.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { MIN_TRANSFER_RATE } from "../../comm/rpc/min_transfer_rate.ts";

/** Milliseconds within which a peer has to confirm a small transfer. */
const TRANSFER_MS = 10_000;
/**
 * Results of at least this many bytes count as large. Sending one takes longer than a worker waits before it
 * retries after a "busy" reply.
 */
export const LARGE_BYTES = 64 * 2 ** 20;
/** Maximum number of workers that fetch the same large result at once. */
const READERS_MAX = 2;
/**
 * Minimum transfer rate of a large result, in bytes per millisecond. A worker that fetches more slowly leaves
 * the network idle, so it stops counting towards `READERS_MAX` and another worker may fetch the result.
 */
const READER_RATE = 10_000;

/** Counts outgoing transfers. An overdue transfer stops counting, because its peer is unresponsive. */
export class OutgoingTransfers {
  readonly #clock: Clock;
  /** Number of workers that are getting each large result. */
  readonly #readers = new Map<Key, number>();
  #count = 0;
  #openBytes = 0;
  #totalCount = 0;
  #totalBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Number of transfers in progress. */
  get count(): number {
    return this.#count;
  }

  /** Total bytes of the transfers in progress. */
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

  /** Counts a transfer of `nbytes` until the returned handle is disposed of, or the transfer is overdue. */
  begin(nbytes: number): Disposable {
    this.#count++;
    this.#openBytes += nbytes;
    this.#totalCount++;
    this.#totalBytes += nbytes;
    return this.#expiringHandle(TRANSFER_MS + nbytes / MIN_TRANSFER_RATE, () => {
      this.#count--;
      this.#openBytes -= nbytes;
    });
  }

  /** Whether the maximum number of workers are already fetching the large result `key`. */
  isSaturated(key: Key): boolean { // hot: per result
    return this.#readers.size > 0 && (this.#readers.get(key) ?? 0) >= READERS_MAX;
  }

  /**
   * Counts one more worker as fetching a large result, until the returned handle is disposed of. Returns null
   * if the limit is reached. With few concurrent readers, each finishes sooner and can then serve the result
   * to other workers, so the result spreads as a tree.
   */
  admit(key: Key, nbytes: number): Disposable | null {
    if (this.isSaturated(key)) return null;
    this.#countReaders(key, 1);
    return this.#expiringHandle(nbytes / READER_RATE, () => this.#countReaders(key, -1));
  }

  #countReaders(key: Key, change: number): void {
    const count = (this.#readers.get(key) ?? 0) + change;
    if (count > 0) this.#readers.set(key, count);
    else this.#readers.delete(key);
  }

  /** Calls `end` once: when the returned handle is disposed of, or after `milliseconds`. */
  #expiringHandle(milliseconds: number, end: () => void): Disposable {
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

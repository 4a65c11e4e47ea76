/**
 * Buffers of released results, which wait a moment for a new result of about their size.
 *
 * @module
 */

import { bestFit, nearMiss } from "../../internal/v8/buffer_sizes.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { noteDropped } from "../../internal/v8/shared_memory.ts";
import { sum } from "../../internal/sum.ts";

/** Milliseconds for which a buffer is kept at least. It is dropped before twice that. */
const KEPT_MS = 500;
/** Maximum number of buffers. */
const COUNT_MAX = 256;

/** Buffers that nobody reads. What it does not keep or hand out, it notes as garbage. */
export class SpareBuffers {
  readonly #clock: Pick<Clock, "timer">;
  readonly #mostBytes: number;
  /** The oldest first. */
  readonly #buffers: Uint8Array[] = [];
  #nbytes = 0;
  /** Number of the first of them that were there when the timer was set. */
  #old = 0;
  #cancelTimer: (() => void) | undefined;

  /** Keeps at most `mostBytes`. */
  constructor(clock: Pick<Clock, "timer">, mostBytes: number) {
    this.#clock = clock;
    this.#mostBytes = mostBytes;
  }

  /** Bytes of all that it keeps. */
  get nbytes(): number {
    return this.#nbytes;
  }

  /** Keeps a buffer, if there is room. */
  add(buffer: Uint8Array): void {
    const isFull = this.#buffers.length === COUNT_MAX || this.#nbytes + buffer.length > this.#mostBytes;
    if (isFull) return noteDropped(buffer.length);
    this.#buffers.push(buffer);
    this.#nbytes += buffer.length;
    if (this.#cancelTimer === undefined) this.#dropOldest(0);
  }

  /**
   * Removes and returns a buffer for a result of about this size, if there is one. It may be a little too
   * small. That tells the taker that sizes vary, so it makes one with room to spare in its place.
   */
  take(nbytes: number): Uint8Array | undefined {
    const best = bestFit(this.#buffers, nbytes);
    const index = best < 0 ? nearMiss(this.#buffers, nbytes) : best;
    if (index < 0) return undefined;
    if (index < this.#old) this.#old--;
    const [buffer] = this.#buffers.splice(index, 1) as [Uint8Array];
    this.#nbytes -= buffer.length;
    return buffer;
  }

  /** Drops all buffers, and leaves no timer. */
  clear(): void {
    this.#dropOldest(Infinity);
  }

  /** Drops some now, and has the others dropped later. */
  #dropOldest(count: number): void {
    const nbytes = sum(this.#buffers.splice(0, count), ({ length }) => length);
    this.#nbytes -= nbytes;
    noteDropped(nbytes);
    this.#old = this.#buffers.length;
    this.#cancelTimer?.();
    this.#cancelTimer = this.#old === 0
      ? undefined
      : this.#clock.timer(KEPT_MS, () => this.#dropOldest(this.#old));
  }
}

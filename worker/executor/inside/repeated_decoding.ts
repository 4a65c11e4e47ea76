/**
 * Notices a function whose tasks spend much of their time on decoding the same operands again and again.
 * Nothing else would tell its author why they are slow.
 *
 * @module
 */

/** Milliseconds that are lost before a thread says so. */
const LOST_MS_MAX = 2000;
/** A decoding counts if it takes so many milliseconds, and this part of the task's time. */
const COUNTED_MS = 1;
const COUNTED_PART = 1 / 4;
/** Times that an operand is decoded before that counts. To share it takes about as long. */
const FREE_TIMES = 3;
/** Number of operands that are remembered. */
const RECENT_MAX = 64;

/** What one function has lost in one thread. */
export class RepeatedDecoding {
  /** How often operands were decoded, by their numbers. */
  readonly #times = new Map<number, number>();
  #lostMs = 0;

  /** Notes that an operand took `ms`, where a whole task takes `taskMs`. Returns true once: time to warn. */
  note(number: number, ms: number, taskMs: number): boolean {
    if (this.#lostMs >= LOST_MS_MAX || ms < COUNTED_MS || ms < taskMs * COUNTED_PART) return false;
    const times = (this.#times.get(number) ?? 0) + 1;
    if (times === 1 && this.#times.size === RECENT_MAX) this.#times.clear();
    this.#times.set(number, times);
    return times > FREE_TIMES && (this.#lostMs += ms) >= LOST_MS_MAX;
  }
}

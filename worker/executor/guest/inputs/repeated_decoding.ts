/**
 * Notices a function whose tasks spend much of their time on decoding the same inputs again and again.
 * Nothing else would tell its author why they are slow.
 *
 * @module
 */

/** Milliseconds that are lost before a thread says so. */
const LOST_MS_MAX = 2000;
/** A task's inputs count if they take so many milliseconds, and this part of its time. */
const COUNTED_MS = 1;
const COUNTED_PART = 1 / 4;
/** Times that an input is decoded before that counts. To share it takes about as long. */
const FREE_TIMES = 3;
/** Number of inputs that are remembered, besides those of one task. */
const RECENT_MAX = 64;

/** What one function has lost in one thread. */
export class RepeatedDecoding {
  /** How often inputs were decoded, by their numbers. */
  #times = new Map<number, number>();
  #lostMs = 0;
  /** The latest task, the numbers of its inputs, and their milliseconds that don't count yet. */
  #latest: { readonly task: object; readonly numbers: number[]; ms: number } = {
    task: {},
    numbers: [],
    ms: 0,
  };

  /**
   * Notes that an input took `ms`, where a whole task takes `taskMs`. Returns true once: time to warn.
   */
  note(task: object, number: number, ms: number, taskMs: number): boolean {
    if (this.#lostMs >= LOST_MS_MAX) return false;
    if (task !== this.#latest.task) this.#begin(task);
    const latest = this.#latest;
    const times = (this.#times.get(number) ?? 0) + 1;
    this.#times.set(number, times);
    latest.numbers.push(number);
    if (times <= FREE_TIMES || (latest.ms += ms) < Math.max(COUNTED_MS, taskMs * COUNTED_PART)) return false;
    this.#lostMs += latest.ms;
    latest.ms = 0;
    return this.#lostMs >= LOST_MS_MAX;
  }

  #begin(task: object): void {
    const { numbers } = this.#latest;
    if (this.#times.size > RECENT_MAX + numbers.length) {
      this.#times = new Map(numbers.map((number) => [number, this.#times.get(number) ?? 0]));
    }
    this.#latest = { task, numbers: [], ms: 0 };
  }
}

/**
 * Detects a function whose tasks spend much of their time decoding the same inputs repeatedly, so that the
 * user can be warned. Nothing else would show why the tasks are slow.
 */

/** Milliseconds of repeated decoding after which a thread warns. */
const LOST_MS_MAX = 2000;
/** Decoding counts as wasted only if it takes at least 1 ms and a quarter of the task's time. */
const COUNTED_MS = 1;
const COUNTED_PART = 1 / 4;
/** The first 3 decodings of an input are not counted. Setting up sharing would cost about as much. */
const FREE_TIMES = 3;
/** Maximum number of inputs that are tracked, in addition to those of the latest task. */
const RECENT_MAX = 64;

/** Tracks the time that one function has wasted on repeated decoding in one thread. */
export class RepeatedDecodeWarning {
  /** Number of times each input was decoded, by input id. */
  #times = new Map<number, number>();
  #lostMs = 0;
  /** The latest task, the ids of its inputs, and its decoding time that is not yet in `#lostMs`. */
  #latest: { readonly task: object; readonly numbers: number[]; ms: number } = {
    task: {},
    numbers: [],
    ms: 0,
  };

  /**
   * Records that decoding the input with id `number` took `ms`, in a task that takes about `taskMs`. Returns
   * true exactly once: when the wasted time has become large enough for a warning.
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

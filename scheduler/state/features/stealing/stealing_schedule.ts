/**
 * Decides when work stealing scans the workers. While the load is uneven, there are two kinds of scan:
 *
 * - A *periodic* scan runs every `work-stealing-interval`, and may move any task.
 * - A *quick* scan runs after a stimulus, such as the end of a task. It moves only tasks that have a known
 *   duration and prefer no worker. For tasks of a few milliseconds, a periodic scan would come too late.
 *
 * Each scan is followed by a pause in proportion to its work, so scans take a small share of the CPU.
 */

/** Maximum seconds from an imbalance to the first periodic scan, however long the interval is. */
const FIRST_SCAN_SECONDS = 0.1;
/** Seconds of pause for each task or worker that a scan examined. */
const PAUSE_PER_STEP = 10e-6;

/** The kind of a scan. */
export type ScanKind = "periodic" | "quick";

/** The times of work-stealing scans, in seconds since the epoch. */
export class StealingSchedule {
  /** Number of periodic scans so far. */
  scans = 0;
  /** Time at which the scheduler must look at the schedule again; `Infinity` for never. */
  deadline: number = Infinity;
  readonly #interval: number;
  #lastPeriodicAt = -Infinity;
  #nextPeriodicAt = Infinity;
  #pausedUntil = -Infinity;

  /** @param interval Seconds between periodic scans. */
  constructor(interval: number) {
    this.#interval = interval;
  }

  /** Cancels the planned scans, because the load is even. */
  stop(): void { // hot: per batch
    this.deadline = this.#nextPeriodicAt = Infinity;
  }

  /** Called while the load is uneven. Returns the kind of scan to run now; null during a pause. */
  begin(now: number): ScanKind | null {
    const soon = now + Math.min(this.#interval, FIRST_SCAN_SECONDS);
    this.#nextPeriodicAt = Math.min(
      this.#nextPeriodicAt,
      Math.max(soon, this.#lastPeriodicAt + this.#interval),
    );
    if (now < this.#pausedUntil) {
      this.deadline = this.#pausedUntil;
      return null;
    }
    if (now < this.#nextPeriodicAt) return "quick";
    this.scans++;
    return "periodic";
  }

  /**
   * Plans the next scan.
   *
   * @param steps Number of tasks and workers that this scan examined.
   * @param isRepeated Whether periodic scans must go on even if no stimulus arrives.
   */
  end(now: number, kind: ScanKind, steps: number, isRepeated: boolean): void {
    if (kind === "periodic") {
      this.#lastPeriodicAt = now;
      this.#nextPeriodicAt = isRepeated ? now + this.#interval : Infinity;
    }
    this.#pausedUntil = now + steps * PAUSE_PER_STEP;
    this.deadline = Math.max(this.#nextPeriodicAt, this.#pausedUntil);
  }

  /** Shifts stored times after the clock was set back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.deadline -= seconds;
    this.#lastPeriodicAt -= seconds;
    this.#nextPeriodicAt -= seconds;
    this.#pausedUntil -= seconds;
  }
}

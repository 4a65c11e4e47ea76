/** Counts the rows of a running pass by step, and reports them to the scheduler. */

import { STEPS_MAX } from "../../../protocol/messages/streams/running_tasks.ts";
import { findTaskServices } from "../../../runtime/task_client_interface.ts";

/** Minimum milliseconds between two reports of a task. */
const REPORT_MS = 200;
/** Maximum number of rows between two looks at the clock, which would otherwise slow down quick steps. */
const STRIDE_MAX = 256;

/** The rows of one step since the last report. */
export class StepCounter {
  readonly name: string;
  done = 0;
  failed = 0;
  readonly #counter: RowCounter;
  /** Number of rows that take about a millisecond, and of those that are left until the next look. */
  #stride = 1;
  #left = 1;
  #lookedAt = performance.now();

  constructor(name: string, counter: RowCounter) {
    this.name = name;
    this.#counter = counter;
  }

  /** Counts rows that are done. */
  add(rows: number): void { // hot: per row
    this.done += rows;
    if ((this.#left -= rows) <= 0) this.#look();
  }

  /** Counts rows that have failed. */
  addFailed(rows: number): void {
    this.failed += rows;
    this.#look();
  }

  #look(): void {
    const now = performance.now();
    this.#left = this.#stride = now - this.#lookedAt < 1 ? Math.min(2 * this.#stride, STRIDE_MAX) : 1;
    this.#lookedAt = now;
    this.#counter.reportIfDue();
  }
}

/** The counters of a pass. Disposing of it sends the last report. */
export class RowCounter implements Disposable {
  readonly #channel = findTaskServices()?.channel();
  readonly #run = crypto.randomUUID();
  readonly #steps: StepCounter[] = [];
  #reportedAt = performance.now();
  #timer: ReturnType<typeof setInterval> | undefined;

  /** Returns the counter of a new step. */
  step(name: string): StepCounter {
    const step = new StepCounter(name, this);
    if (this.#steps.length < STEPS_MAX) this.#steps.push(step);
    return step;
  }

  /**
   * Like {@linkcode step}, for one whose rows are known only at its end. It reports regularly without them,
   * because the scheduler can tell only from short reports which tasks have run at the same time.
   */
  timedStep(name: string): StepCounter {
    this.#timer ??= setInterval(() => this.#report(), REPORT_MS);
    return this.step(name);
  }

  /** Reports the new rows, unless the last report was just sent. */
  reportIfDue(): void {
    if (performance.now() - this.#reportedAt >= REPORT_MS) this.#report();
  }

  #report(): void {
    if (this.#timer === undefined && this.#steps.every(({ done, failed }) => done + failed === 0)) return;
    const now = performance.now();
    const steps = this.#steps.map(({ name, done, failed }) => ({ name, done, failed }));
    const seconds = Math.max(now - this.#reportedAt, 0) / 1000;
    this.#channel?.send({ op: "rows-counted", run: this.#run, seconds, steps });
    for (const step of this.#steps) step.done = step.failed = 0;
    this.#reportedAt = now;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#report();
  }
}

/**
 * The progress of a job in the user's terms: by the names of functions, and in rows where tasks count them.
 */

import { type Future, ownerOf } from "../../client/futures/future.ts";
import { barsOnStderr, progressOf } from "../../client/futures/progress.ts";
import type { ProgressReport, StepProgress, TaskCounts } from "../../client/futures/progress_report.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { sum } from "../../internal/sum.ts";
import { Throughput } from "../../internal/throughput.ts";

/** The names and titles of tasks that only cut pieces apart or count them. They take no time. */
const HIDDEN = new Set(["slice", "slices", "takeFailures", "sizeOf"]);

/** Shows the progress of one job, which may run several graphs in turn. */
export class JobProgress implements Disposable {
  readonly #show: boolean | ((report: ProgressReport) => void);
  readonly #wait: { readonly signal?: AbortSignal };
  /** What stands for the tasks of each name, in the order of the pipeline. */
  readonly #titles = new Map<string, Set<string>>();
  /** The latest counts of tasks and of rows, by name. */
  readonly #tasks = new Map<string, TaskCounts>();
  readonly #steps = new Map<string, StepProgress>();
  readonly #rates = new Map<string, Throughput>();
  #display: ReturnType<typeof barsOnStderr> | undefined;

  /** @param show Whether to draw bars; or a function that gets the reports. */
  constructor(show: boolean | ((report: ProgressReport) => void), signal: AbortSignal | undefined) {
    this.#show = show;
    this.#wait = signal === undefined ? {} : { signal };
  }

  /**
   * Shows the tasks whose keys begin with `name` under each of `titles`, such as the names of their steps.
   */
  describe(name: string, titles: readonly string[]): void {
    this.#titles.set(name, new Set([...this.#titles.get(name) ?? [], ...titles]));
  }

  /**
   * Shows the progress of a graph, until it has ended.
   *
   * @param isPreparation Whether it only prepares a later graph, so that the job is not finished with it.
   */
  async follow(futures: readonly Future<unknown>[], isPreparation: boolean): Promise<void> {
    const [show, [first]] = [this.#show, futures];
    if (show === false || first === undefined) return;
    const { clock } = ownerOf(first).platform;
    const display = show === true ? this.#display ??= barsOnStderr(clock) : undefined;
    const options = { ...this.#wait, ...display && { interval: display.interval } };
    for await (const given of progressOf(futures, options)) {
      const status = isPreparation && given.status === "finished" ? "running" : given.status;
      const report = { ...given, ...this.#counts(given, clock), status };
      if (show === true) display?.bars.draw(report);
      else show(report);
    }
  }

  /** Adds a report to those of earlier graphs. */
  #counts(report: ProgressReport, clock: Clock): Pick<ProgressReport, "all" | "done" | "byName" | "steps"> {
    for (const [name, counts] of Object.entries(report.byName)) {
      if (!HIDDEN.has(name)) this.#tasks.set(name, counts);
    }
    for (const [name, step] of Object.entries(report.steps ?? {})) {
      // The rate of a finished step would otherwise fall for as long as the job goes on.
      if (this.#steps.get(name)?.rows === step.rows && this.#isFinished(name)) continue;
      const rate = this.#rates.get(name) ?? new Throughput();
      this.#rates.set(name, rate);
      rate.add(clock.now() / 1000, step.rows);
      this.#steps.set(name, { ...step, rowsPerSecond: rate.perSecond });
    }
    const byName: Record<string, TaskCounts> = Object.create(null);
    for (const name of new Set([...this.#titles.keys(), ...this.#tasks.keys()])) {
      const counts = this.#tasks.get(name);
      if (counts === undefined) continue;
      for (const title of this.#titles.get(name) ?? [name]) {
        if (HIDDEN.has(title) && !this.#steps.has(title)) continue;
        const { all = 0, done = 0 } = byName[title] ?? {};
        byName[title] = { all: all + counts.all, done: done + counts.done };
      }
    }
    const tasks = [...this.#tasks.values()];
    const [all, done] = [sum(tasks, ({ all }) => all), sum(tasks, ({ done }) => done)];
    return { all, done, byName, steps: Object.fromEntries(this.#steps) };
  }

  #isFinished(title: string): boolean {
    return this.#tasks.entries()
      .every(([name, { all, done }]) => done === all || this.#titles.get(name)?.has(title) !== true);
  }

  /** Leaves the last bars on the screen. */
  [Symbol.dispose](): void {
    this.#display?.bars[Symbol.dispose]();
    this.#display = undefined;
  }
}

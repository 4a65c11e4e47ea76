/** Draws task progress: bars that are redrawn in place in a terminal, and plain lines elsewhere. */

import type { Clock } from "../../internal/async/clock.ts";
import { printable } from "../../internal/escape_for_display.ts";
import { printOutput, StatusLines } from "../../runtime/config/status_lines.ts";
import type { ProgressReport, StepProgress, TaskCounts } from "./progress_report.ts";
import { sum } from "../../internal/sum.ts";
import { rateText, Throughput } from "../../internal/throughput.ts";
import { durationText } from "../../internal/units.ts";

/** Width of a bar in characters. Beside counts of rows, which are longer, bars have half of it. */
const BAR = 40;
/** Maximum length of a function name; longer names are truncated. */
const NAME_MAX = 30;
/** Maximum number of bars; further functions share the last bar. */
const BARS_MAX = 15;

/** One bar. */
interface Row extends TaskCounts {
  readonly name: string;
  /** Set if the tasks count their rows. */
  readonly step?: StepProgress | undefined;
}

/** Draws progress reports on stderr. */
export class ProgressBars {
  readonly #isTerminal: boolean;
  readonly #clock: Clock;
  readonly #began: number;
  readonly #throughput = new Throughput();
  readonly #lines = new StatusLines();

  /** Creates the display. The elapsed time that it shows is measured from now. */
  constructor(isTerminal: boolean, clock: Clock) {
    this.#isTerminal = isTerminal;
    this.#clock = clock;
    this.#began = clock.now();
  }

  /** Draws a report, in place of the last one. */
  draw(report: ProgressReport): void {
    const rows = rowsOf(report);
    const summary = this.#summaryOf(report);
    if (!this.#isTerminal) {
      const counts = rows.map((row) => `${row.name} ${countsOf(row).trimStart()}`);
      return write(`${counts.join(report.steps === undefined ? ", " : "; ")}  ${summary}\n`);
    }
    const width = Math.max(...rows.map(({ name }) => name.length));
    const bar = report.steps === undefined ? BAR : BAR / 2;
    this.#lines.show([...rows.map((row) => `${row.name.padEnd(width)}  ${barOf(row, bar)}`), summary]);
  }

  /** Says that the display ends although tasks may remain. */
  noteStop(): void {
    this.#lines[Symbol.dispose]();
    write("Stopped at the first failure. progress(futures, { failFast: false }) follows a job to its end.\n");
  }

  /** Leaves the last report on the screen. */
  [Symbol.dispose](): void {
    this.#lines[Symbol.dispose]();
  }

  /** Returns the elapsed time, the rate, the time left and the failures, as far as they are known. */
  #summaryOf(report: ProgressReport): string {
    const { all, done, status, steps, failed, failedTasks = 0, failedAttempts = 0 } = report;
    const seconds = (this.#clock.now() - this.#began) / 1000;
    this.#throughput.add(seconds, done);
    const { perSecond } = this.#throughput;
    const left = status === "running" ? this.#throughput.secondsFor(all - done) : undefined;
    return [
      `${seconds.toFixed(1)} s`,
      perSecond !== undefined && steps === undefined && rateText(perSecond),
      left !== undefined && `${durationText(left)} left`,
      failedAttempts > 0 && `${failedAttempts} failed attempt${failedAttempts === 1 ? "" : "s"}`,
      failedTasks > 0 && `${failedTasks} task${failedTasks === 1 ? "" : "s"} failed`,
      failed !== undefined && failedTasks === 0 && `"${printable(failed)}" failed`,
    ].filter(Boolean).join(", ");
  }
}

function barOf(row: Row, width: number): string {
  const full = Math.floor(width * row.done / row.all);
  return `[${"#".repeat(full)}${" ".repeat(width - full)}] ${countsOf(row)}`;
}

function countsOf({ all, done, step }: Row): string {
  if (step === undefined) return `${String(done).padStart(String(all).length)} of ${all}`;
  const { rows, failedRows, rowsPerSecond } = step;
  return [
    `${rows.toLocaleString("en")} ${rows === 1 ? "row" : "rows"}`,
    rowsPerSecond !== undefined && done < all && rateText(rowsPerSecond),
    failedRows > 0 && `${failedRows.toLocaleString("en")} failed`,
  ].filter(Boolean).join(", ");
}

/**
 * Returns one row per function: the steps of a pipeline in their order, or else those with the most tasks
 * first. Rows beyond `BARS_MAX` are merged.
 */
function rowsOf({ byName, steps }: ProgressReport): Row[] {
  const rows = Object.entries(byName).map(([name, counts]): Row => {
    const shown = printable(name);
    const step = steps !== undefined && Object.hasOwn(steps, name) ? steps[name] : undefined;
    return { ...counts, name: shown.length > NAME_MAX ? `${shown.slice(0, NAME_MAX - 1)}…` : shown, step };
  });
  if (steps === undefined) rows.sort((left, right) => right.all - left.all);
  if (rows.length <= BARS_MAX) return rows;
  const rest = rows.splice(BARS_MAX - 1);
  const [all, done] = [sum(rest, ({ all }) => all), sum(rest, ({ done }) => done)];
  return [...rows, { name: `${rest.length} others`, all, done }];
}

function write(text: string): void {
  printOutput("stderr", new TextEncoder().encode(text));
}

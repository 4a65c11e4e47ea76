/** Draws task progress: bars that are redrawn in place in a terminal, and plain lines elsewhere. */

import type { Clock } from "../../internal/async/clock.ts";
import { printable } from "../../internal/escape_for_display.ts";
import { printOutput, StatusLines } from "../../runtime/config/status_lines.ts";
import type { ProgressReport, TaskCounts } from "./progress_report.ts";
import { rateText, Throughput } from "../../internal/throughput.ts";
import { durationText } from "../../internal/units.ts";

/** Width of a bar in characters. */
const BAR = 40;
/** Maximum length of a function name; longer names are truncated. */
const NAME_MAX = 30;
/** Maximum number of bars; further functions share the last bar. */
const BARS_MAX = 15;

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
    const rows = rowsOf(report.byName);
    const summary = this.#summaryOf(report);
    if (!this.#isTerminal) {
      return write(
        `${rows.map(([name, { done, all }]) => `${name} ${done} of ${all}`).join(", ")}  ${summary}\n`,
      );
    }
    const width = Math.max(...rows.map(([name]) => name.length));
    const lines = [...rows.map(([name, counts]) => `${name.padEnd(width)}  ${barOf(counts)}`), summary];
    this.#lines.show(lines);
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
  #summaryOf({ all, done, status, failed, failedTasks = 0, failedAttempts = 0 }: ProgressReport): string {
    const seconds = (this.#clock.now() - this.#began) / 1000;
    this.#throughput.add(seconds, done);
    const { perSecond } = this.#throughput;
    const left = status === "running" ? this.#throughput.secondsFor(all - done) : undefined;
    return [
      `${seconds.toFixed(1)} s`,
      perSecond !== undefined && rateText(perSecond),
      left !== undefined && `${durationText(left)} left`,
      failedAttempts > 0 && `${failedAttempts} failed attempt${failedAttempts === 1 ? "" : "s"}`,
      failedTasks > 0 && `${failedTasks} task${failedTasks === 1 ? "" : "s"} failed`,
      failed !== undefined && failedTasks === 0 && `"${printable(failed)}" failed`,
    ].filter(Boolean).join(", ");
  }
}

function barOf({ all, done }: TaskCounts): string {
  const full = Math.floor(BAR * done / all);
  return `[${"#".repeat(full)}${" ".repeat(BAR - full)}] ${
    String(done).padStart(String(all).length)
  } of ${all}`;
}

/** Returns one row per function, those with the most tasks first. Rows beyond `BARS_MAX` are merged. */
function rowsOf(byName: ProgressReport["byName"]): (readonly [name: string, counts: TaskCounts])[] {
  const byCount = Object.entries(byName).sort(([, left], [, right]) => right.all - left.all);
  const rows = byCount.map(([name, counts]) => {
    const shown = printable(name);
    return [shown.length > NAME_MAX ? `${shown.slice(0, NAME_MAX - 1)}…` : shown, counts] as const;
  });
  if (rows.length <= BARS_MAX) return rows;
  const rest = rows.splice(BARS_MAX - 1);
  const sum = (count: (counts: TaskCounts) => number) =>
    rest.reduce((total, [, one]) => total + count(one), 0);
  return [...rows, [`${rest.length} others`, { all: sum(({ all }) => all), done: sum(({ done }) => done) }]];
}

function write(text: string): void {
  printOutput("stderr", new TextEncoder().encode(text));
}

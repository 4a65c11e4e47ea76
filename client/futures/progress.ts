/**
 * Task progress, as bars in a terminal or as counts for custom displays
 * (`distributed/diagnostics/progressbar.py`).
 */

import { isatty } from "node:tty";
import { wrongArgument } from "../../internal/errors.ts";
import { BOOLEAN, TIMEOUT } from "../../internal/options/validators.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import { checkOptions, type Validators } from "../../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { type Future, futuresOf, markWaitFailed, ownerOf, statesOf } from "./future.ts";
import { ProgressBars } from "./progress_bars.ts";
import type { ProgressReport } from "./progress_report.ts";

const STDERR = 2;

/** Options of {@linkcode progress}. */
export interface ProgressOptions extends WaitOptions {
  /**
   * Time between two reports: milliseconds, or a string such as `"1s"`. Default: `"100ms"` for bars, and
   * `"5s"` for the plain lines that are written if stderr is not a terminal.
   */
  interval?: number | string;
  /** Whether to stop at the first task that fails for good, instead of when all have ended. Default: true. */
  failFast?: boolean;
  /** Whether to redraw bars in place, instead of writing lines. Default: whether stderr is a terminal. */
  terminal?: boolean;
}

const STEP_OPTIONS: Validators<Omit<ProgressOptions, "terminal">> = {
  ...WAIT_OPTIONS,
  interval: TIMEOUT,
  failFast: BOOLEAN,
};
const OPTIONS: Validators<ProgressOptions> = { ...STEP_OPTIONS, terminal: BOOLEAN };

/**
 * Shows the progress of `futures` and their dependencies on stderr: one bar per function or `key` option,
 * then the elapsed time, the rate, the time left and the failed attempts. The time left assumes that the
 * remaining tasks finish at the rate of the last 30 seconds. Resolves when all are done or, unless `failFast`
 * is false, one has failed for good; it does not throw the task's error. Source:
 * https://distributed.dask.org/en/stable/api.html#distributed.progress
 *
 * ```ts
 * import { Client, progress } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const squares = client.map((x: number) => x * x, Array(100).keys());
 * await progress(squares); // lambda  [########################################] 100 of 100
 * console.log((await client.gather(squares)).length); // 100
 * ```
 *
 * @throws {TimeoutError} If `timeout` passes first.
 */
export async function progress(
  futures: Iterable<Future<unknown>>,
  options: ProgressOptions = {},
): Promise<void> {
  checkOptions("progress", options, OPTIONS);
  const all = futuresOf("progress", futures);
  const [first] = all;
  if (first === undefined) return;
  const { terminal, ...wait } = options;
  const display = barsOnStderr(ownerOf(first).platform.clock, terminal);
  const { interval = display.interval } = options;
  using bars = display.bars;
  for await (const report of progressOf(all, { ...wait, interval })) {
    bars.draw(report);
    if (report.status === "error" && options.failFast === undefined) bars.noteStop();
  }
}

/** Returns bars that suit stderr, and the time between two reports that suits them. */
export function barsOnStderr(
  clock: Clock,
  isTerminal: boolean = isatty(STDERR),
): { readonly bars: ProgressBars; readonly interval: string } {
  return { bars: new ProgressBars(isTerminal, clock), interval: isTerminal ? "100ms" : "5s" };
}

/**
 * Yields the progress of `futures` and their dependencies: immediately, then whenever it changes. The final
 * report has the outcome, and does not wait for the `interval`. Dependencies are not counted if there are
 * more than 50,000 Futures, if the scheduler is Dask's Python scheduler, or if 32 other such calls of the
 * client are open.
 *
 * ```ts
 * import { Client, progressOf } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const squares = client.map((x: number) => x * x, [1, 2, 3]);
 * for await (const { done, all, status } of progressOf(squares)) {
 *   if (status === "finished") console.log(`${done} of ${all}`); // 3 of 3
 * }
 * ```
 *
 * @throws {TypeError} If the Futures belong to several clients.
 * @throws {TimeoutError} If `timeout` passes first.
 */
export function progressOf(
  futures: Iterable<Future<unknown>>,
  options: Omit<ProgressOptions, "terminal"> = {},
): AsyncIterableIterator<ProgressReport, undefined> {
  checkOptions("progressOf", options, STEP_OPTIONS);
  const all = futuresOf("progressOf", futures);
  const [first] = all;
  const other = all.find((future) => ownerOf(future) !== ownerOf(first as Future<unknown>));
  if (other !== undefined) {
    throw wrongArgument(
      `progressOf can't take "${other.key}": it belongs to a different client than "${first?.key}"`,
    );
  }
  return changes(all, options);
}

/** Yields the reports that differ from the last one. */
async function* changes(
  futures: readonly Future<unknown>[],
  options: ProgressOptions,
): AsyncGenerator<ProgressReport, undefined> {
  const [first] = futures;
  if (first === undefined) return undefined;
  const how = { intervalMs: timeoutMs(options.interval ?? "100ms"), failFast: options.failFast ?? true };
  let last = "";
  try {
    for await (const report of ownerOf(first).follow(statesOf(futures), how, options)) {
      const text = JSON.stringify(report);
      if (text === last) continue;
      last = text;
      yield report;
    }
  } catch (error) {
    markWaitFailed(futures);
    throw error;
  }
  return undefined;
}

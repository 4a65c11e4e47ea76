/**
 * Records how a section of a program used the cluster, and writes an HTML report (`performance_report` in
 * `distributed/client.py`).
 */

import { dirname } from "node:path";
import { absolutePath } from "../../internal/absolute_path.ts";
import { outOfRange } from "../../internal/errors.ts";
import { PATH, type Validator } from "../../internal/options/validators.ts";
import { checkArgument, checkOptions, type Validators } from "../../runtime/options/options.ts";
import { files } from "../../internal/files.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { Client, sessionOf } from "../client.ts";
import type { SchedulerInfo } from "../cluster_queries.ts";
import { MemorySampler } from "./memory_sampler.ts";
import { reportPage } from "./report_page.ts";
import { getTaskStream } from "./task_stream.ts";
import { WATCH_OPTIONS, type WatchOptions } from "./client_option.ts";

/** The memory measures that the report shows. */
const MEASURES = ["process", "managed", "spilled"] as const;
/** Minimum milliseconds between two polls of the workers' memory. */
const POLL_MS = 1000;
/** Maximum fraction of the elapsed time that may be spent on polling the workers' memory. */
const SHARE_MAX = 0.02;
/**
 * Maximum number of samples per worker. Beyond it, every second sample is dropped and the interval doubles.
 */
const SAMPLES_MAX = 500;

const OPTIONS: Validators<WatchOptions> = WATCH_OPTIONS;

const TARGET: Validator = {
  wanted: "the path of a file, or a function that receives the HTML",
  accepts: (value) => typeof value === "function" || PATH.accepts(value),
};

/**
 * Monitors the cluster until the result is disposed of, then writes a report with the task stream, totals by
 * task prefix, and the workers' memory. The report is one HTML file that needs neither a network nor scripts.
 * It includes only the runs that the scheduler still has: by default the last 100,000. Works with Dask's
 * Python scheduler too. Source:
 * https://distributed.dask.org/en/stable/diagnosing-performance.html#performance-reports
 *
 * ```ts
 * // needs --allow-write
 * import { Client, performanceReport } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const path = await Deno.makeTempFile({ suffix: ".html" });
 * {
 *   await using _report = await performanceReport(path);
 *   await client.gather(client.map((x: number) => x * x, [1, 2, 3]));
 * }
 * console.log((await Deno.readTextFile(path)).includes("3 ran, 0 of them failed")); // true
 * ```
 *
 * @param target Path of the file, which needs `--allow-write`; or a function that receives the HTML. Default:
 * `"dask-report.html"`.
 * @throws {Deno.errors.NotCapable} If write permission for the file is missing.
 * @throws {RangeError} If the file's folder does not exist. This check needs read permission for the folder.
 */
export async function performanceReport(
  target: string | ((page: string) => unknown) = "dask-report.html",
  options: WatchOptions = {},
): Promise<AsyncDisposable> {
  checkArgument("performanceReport", "target", target, TARGET);
  checkOptions("performanceReport", options, OPTIONS);
  const { client = Client.current, ...wait } = options;
  if (typeof target === "string" && !runtime.may({ name: "write", path: target })) {
    throw runtime.notAllowed(
      `Cannot write the report to "${target}": run the program with --allow-write=${target}`,
    );
  }
  if (typeof target === "string") checkFolder(target);
  const output = typeof target === "string" ? absolutePath(target) : target;
  const start = timeOf(client);
  const poller = new MemoryPoller(client);
  const sampler = new MemorySampler();
  await using starting = new AsyncDisposableStack();
  const stream = starting.use(await getTaskStream({ client, ...wait }));
  for (const measure of MEASURES) starting.use(await sampler.sample(measure, { client, measure, ...wait }));
  starting.use(poller);
  await poller.poll();
  const watching = starting.move();
  return {
    async [Symbol.asyncDispose]() {
      if (watching.disposed) return;
      const cluster = await poller.poll();
      await watching.disposeAsync();
      const memory = Object.fromEntries(
        Object.entries(sampler.samples).map(([measure, samples]) => {
          return [measure, samples.map(({ time, bytes }) => [time.getTime(), bytes] as const)];
        }),
      );
      const runs = await stream.runs();
      const { series: ofWorkers } = poller;
      const page = reportPage({ cluster, runs, start, stop: timeOf(client), memory, ofWorkers });
      if (typeof output === "string") await files.writeText(output, page);
      else await output(page);
    },
  };
}

/** Fails early if the file's folder is missing: failing at the end would lose the report. */
function checkFolder(file: string): void {
  const folder = dirname(file);
  if (!runtime.may({ name: "read", path: folder })) return;
  let cause: unknown;
  try {
    if (files.statSync(folder).isDirectory()) return;
  } catch (error) {
    // Ignore errors other than a missing folder, because writing may still succeed.
    if (systemFaultOf(error) !== "absent") return;
    cause = error;
  }
  throw outOfRange(`Cannot write the report to "${file}": there is no folder "${folder}". Create it first`, {
    cause,
  });
}

/** Returns whole milliseconds since the epoch, by the client's clock. */
function timeOf(client: Client): number {
  return Math.round(sessionOf(client).platform.clock.time() * 1000);
}

/** Polls the process memory of each worker. */
class MemoryPoller implements AsyncDisposable {
  /** Memory samples by worker address. */
  readonly series = new Map<string, [time: number, bytes: number][]>();
  readonly #client: Client;
  readonly #closed = new AbortController();
  #pause = POLL_MS;
  #cancelTimer: (() => void) | undefined;
  #polling: Promise<unknown> = Promise.resolve();

  constructor(client: Client) {
    this.#client = client;
  }

  /** Polls now, and schedules the next poll. */
  async poll(): Promise<SchedulerInfo> {
    this.#cancelTimer?.();
    const { clock } = sessionOf(this.#client).platform;
    const begin = clock.now();
    const info = await this.#client.schedulerInfo({ signal: this.#closed.signal });
    for (const [address, { metrics }] of Object.entries(info.workers)) {
      if (metrics?.memory === undefined) continue;
      const series = this.series.get(address) ?? [];
      series.push([timeOf(this.#client), metrics.memory]);
      this.series.set(address, series);
    }
    const isFull = this.series.values().some((series) => series.length > SAMPLES_MAX);
    if (isFull) this.#thin();
    if (this.#closed.signal.aborted) return info;
    const pause = Math.max(this.#pause, (clock.now() - begin) / SHARE_MAX);
    this.#cancelTimer = clock.timer(pause, () => {
      // Ignore a failed poll: if the scheduler is gone, the user's own calls report that.
      this.#polling = this.poll().catch(() => {});
    });
    return info;
  }

  #thin(): void {
    for (const [address, series] of this.series) {
      this.series.set(
        address,
        series.filter((_, i) => i % 2 === 0),
      );
    }
    this.#pause *= 2;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort();
    this.#cancelTimer?.();
    await this.#polling;
  }
}

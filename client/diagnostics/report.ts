/**
 * A report of how a part of a program used its cluster (`distributed/client.py`, `performance_report`).
 *
 * @module
 */

import { dirname } from "node:path";
import { outOfRange } from "../../internal/errors.ts";
import { type Kind, PATH } from "../../internal/options/kinds.ts";
import { checkArgument, checkOptions, type Kinds } from "../../internal/options/options.ts";
import { runtime } from "../../internal/runtime.ts";
import { Client } from "../client.ts";
import { type SchedulerInfo, sessionOf } from "../cluster_view.ts";
import { MemorySampler } from "./memory_sampler.ts";
import { reportPage } from "./report_page.ts";
import { getTaskStream } from "./task_stream.ts";
import { WATCH_OPTIONS, type WatchOptions } from "./which_client.ts";

/** What of the cluster's memory is shown. */
const MEASURES = ["process", "managed", "spilled"] as const;
/** Milliseconds between two looks at the workers, at least. */
const LOOK_MS = 1000;
/** Share of the time that such a look may take. */
const SHARE_MAX = 0.02;
/** Samples of a worker that are kept; then every second one goes, and looks are twice as rare. */
const SAMPLES_MAX = 500;

const OPTIONS: Kinds<WatchOptions> = WATCH_OPTIONS;

const TARGET: Kind = {
  wanted: "the path of a file, or a function that takes the page",
  accepts: (value) => typeof value === "function" || PATH.accepts(value),
};

/**
 * Watches the cluster until the result is disposed of, then writes a report: what ran on which thread, sums
 * by prefix, and the memory of the workers. It is one HTML file that needs neither a network nor a script.
 * It counts only the runs that the scheduler still has: by default the last 100,000.
 * Works with Dask's own scheduler, too. Source:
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
 * @param target Path of the file, for which the program needs `--allow-write`; or a function that takes the
 * page. Default: `"dask-report.html"`.
 * @throws {Deno.errors.NotCapable} If the file may not be written.
 * @throws {RangeError} If its folder does not exist, as far as the program may look there.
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
  const start = timeOf(client);
  const looks = new Looks(client);
  const sampler = new MemorySampler();
  await using starting = new AsyncDisposableStack();
  const stream = starting.use(await getTaskStream({ client, ...wait }));
  for (const measure of MEASURES) starting.use(await sampler.sample(measure, { client, measure, ...wait }));
  starting.use(looks);
  await looks.look();
  const watching = starting.move();
  return {
    async [Symbol.asyncDispose]() {
      if (watching.disposed) return;
      const cluster = await looks.look();
      await watching.disposeAsync();
      const memory = Object.fromEntries(
        Object.entries(sampler.samples).map(([measure, samples]) => {
          return [measure, samples.map(({ time, bytes }) => [time.getTime(), bytes] as const)];
        }),
      );
      const runs = await stream.runs();
      const { series: ofWorkers } = looks;
      const page = reportPage({ cluster, runs, start, stop: timeOf(client), memory, ofWorkers });
      if (typeof target === "string") await runtime.writeText(target, page);
      else await target(page);
    },
  };
}

/** Refuses a file without a folder now: at the end, the report would be lost. */
function checkFolder(file: string): void {
  const folder = dirname(file);
  if (!runtime.may({ name: "read", path: folder })) return;
  let cause: unknown;
  try {
    if (runtime.isFolder(folder)) return;
  } catch (error) {
    if (runtime.faultOf(error) !== "absent") return; // writing may work all the same
    cause = error;
  }
  throw outOfRange(`Cannot write the report to "${file}": there is no folder "${folder}". Make it first`, {
    cause,
  });
}

/** Returns whole milliseconds since the epoch, by the client's clock. */
function timeOf(client: Client): number {
  return Math.round(sessionOf(client).platform.clock.time() * 1000);
}

/** Looks at the workers' processes from time to time. */
class Looks implements AsyncDisposable {
  /** Bytes over time by address. */
  readonly series = new Map<string, [time: number, bytes: number][]>();
  readonly #client: Client;
  readonly #closed = new AbortController();
  #pause = LOOK_MS;
  #cancelTimer: (() => void) | undefined;
  #looking: Promise<unknown> = Promise.resolve();

  constructor(client: Client) {
    this.#client = client;
  }

  /** Looks now, and later again. */
  async look(): Promise<SchedulerInfo> {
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
      this.#looking = this.look().catch(() => {}); // the program learns by itself that its scheduler is gone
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
    await this.#looking;
  }
}

/**
 * One run of a Bag: submits its tasks with the right options, waits for them, and reports skipped rows.
 *
 * @module
 */

import { type Future, markAwaited } from "../client/futures/future.ts";
import { progress, progressOf } from "../client/futures/progress.ts";
import type { ProgressReport } from "../client/futures/progress_report.ts";
import type { Delayed } from "../client/submit/delayed.ts";
import { type TaskOptions, withSignal } from "../client/submit/task_options.ts";
import { type Submitter, withoutOptions } from "../client/submitter.ts";
import type { Validators } from "../internal/options/options.ts";
import { FUNCTION, SIGNAL } from "../internal/options/validators.ts";
import { getLogger } from "../runtime/config/logging.ts";
import { bodyHash } from "../client/functions/body_hash.ts";
import { displayUrl } from "../storage/storage.ts";
import type { Source, Split } from "./formats/format.ts";
import { taskFunction } from "./task_functions.ts";
import type { Output, Partition } from "./tasks/pass.ts";
import { toBytes } from "./tasks/pieces.ts";

const logger = getLogger("distributed.client");

/** The rows that `badRows: "skip"` has left out of a job. */
export interface SkippedRows {
  /** Their number, in the partitions that the job has read. */
  readonly count: number;
  /** File, line and reason of the first one. */
  readonly first: string;
}

/** Options of the methods that run a Bag. */
export interface JobOptions {
  /** Aborting it cancels the job. For a time limit, pass `AbortSignal.timeout(ms)`. */
  signal?: AbortSignal;
  /** Whether to draw progress bars on stderr; or a function that gets the counts. Default: false. */
  progress?: boolean | ((report: ProgressReport) => void);
  /** Called at the end if bad rows were skipped. Default: a warning is logged. */
  onSkipped?: (skipped: SkippedRows) => void;
}

/** Validators for {@linkcode JobOptions}. */
export const JOB_OPTIONS: Validators<JobOptions> = {
  signal: SIGNAL,
  progress: {
    wanted: "true, false or a function",
    accepts: (value) => typeof value === "boolean" || typeof value === "function",
  },
  onSkipped: FUNCTION,
};

/** Options that ration the user's code. Thousands of tasks that only move bytes must not wait for them. */
const RATIONING = ["rate", "concurrency", "limitName", "resources"] as const;

/** A run of a Bag. Disposing of it releases its results, and so cancels its unfinished tasks. */
export class Job implements Disposable {
  /** The options of tasks that run the user's functions, in addition to those of all tasks. */
  readonly passOptions: TaskOptions;
  /** Whether the job has the option `cache`. */
  readonly isCached: boolean;
  /** The splits that the job's rows come from, by id, in the order of their files. */
  readonly splits: Map<string, Split> = new Map();
  readonly #submitter: Submitter;
  readonly #options: JobOptions;
  readonly #planned = new Map<Source, Promise<Split[]>>();
  readonly #futures = new Set<Future<unknown>>();
  readonly #skipped = new Map<string, number>();

  constructor(submitter: Submitter, options: JobOptions) {
    [this.#submitter, this.passOptions] = withoutOptions(submitter, RATIONING);
    const [, { cache }] = withoutOptions(submitter, ["cache"]);
    this.isCached = Boolean(cache);
    this.#options = options;
  }

  /** Lists the files of a source as they are now, once per job. Returns a partition for each split. */
  async partitionsOf(source: Source): Promise<Partition<never>[]> {
    const planned = this.#planned.get(source) ?? this.#plan(source);
    this.#planned.set(source, planned);
    return (await planned).map((split) => {
      const bytes = toBytes(split, "split");
      const id = `${displayUrl(split.file.url)} from byte ${split.start} (${bodyHash(bytes).slice(0, 16)})`;
      this.splits.set(id, split);
      return { file: { id, split: bytes } };
    });
  }

  #plan(source: Source): Promise<Split[]> {
    const plan = taskFunction("plan", { name: "listFiles", shared: undefined, options: { pure: false } });
    return this.runQuietly(plan(toBytes(source, "source")));
  }

  /** Submits tasks as one graph. The job owns the Futures. */
  submit<T>(tasks: readonly Delayed<T>[]): Future<T>[] {
    this.#options.signal?.throwIfAborted();
    const futures = this.#submitter.compute(tasks, { fuse: false }) as Future<T>[];
    for (const future of futures) this.#futures.add(future);
    return futures;
  }

  /** Hands Futures over to the caller, so that they outlive the job. */
  disown(futures: readonly Future<unknown>[]): void {
    for (const future of futures) this.#futures.delete(future);
  }

  /** Fetches and releases results. Rejects at the first failure. */
  async fetch<T>(futures: readonly Future<T>[]): Promise<T[]> {
    const options = withSignal<{ failFast: true; signal?: AbortSignal }>(
      { failFast: true },
      this.#options.signal,
    );
    const values = await this.#submitter.gather(futures, options) as T[];
    this.disown(futures);
    for (const future of futures) future.release();
    return values;
  }

  /** Runs tasks, shows their progress if the user asked for it, and returns their results. */
  async run<T>(tasks: readonly Delayed<T>[]): Promise<T[]> {
    const futures = this.submit(tasks);
    await this.#showProgress(futures);
    return await this.fetch(futures);
  }

  /** Like `run`, for submitted tasks whose results stay unread, and so may change if they are lost. */
  async finish(futures: readonly Future<unknown>[]): Promise<void> {
    await this.#showProgress(futures);
    await Promise.all(futures.map(async (future) => {
      const error = await future.exception(withSignal({}, this.#options.signal));
      if (error !== undefined) throw error;
    }));
  }

  async #showProgress(futures: readonly Future<unknown>[]): Promise<void> {
    const { progress: show, signal } = this.#options;
    const wait = signal === undefined ? {} : { signal };
    if (show === true) await progress(futures, { ...wait, failFast: true });
    else if (show) { for await (const report of progressOf(futures, wait)) show(report); }
  }

  /** Runs a task that does not count as progress. */
  async runQuietly<T>(task: Delayed<T>): Promise<T> {
    return (await this.fetch(this.submit([task])))[0] as T;
  }

  /** Returns the value of an output, and notes its skipped rows. */
  valueOf<V>({ value, skipped }: Output<V>): V {
    for (const [id, count] of Object.entries(skipped)) this.#skipped.set(id, count);
    return value;
  }

  /** Tells the user about the skipped rows of all outputs so far. */
  async reportSkipped(): Promise<void> {
    const [, split] = this.splits.entries().find(([id]) => this.#skipped.has(id)) ?? [];
    if (split === undefined) return;
    const describe = taskFunction("describeSkipped", { name: "describeBadRow", shared: undefined });
    const first = await this.runQuietly(describe(toBytes(split, "split"))) ?? "";
    const count = this.#skipped.values().reduce((a, b) => a + b);
    const { onSkipped } = this.#options;
    if (onSkipped !== undefined) onSkipped({ count, first });
    else logger.warning(`Skipped ${count} bad ${count === 1 ? "row" : "rows"}. The first: ${first}`);
  }

  [Symbol.dispose](): void {
    markAwaited([...this.#futures]); // the user gets the first error, and needs no log of the others
    for (const future of this.#futures) future.release();
    this.#futures.clear();
  }
}

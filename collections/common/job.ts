/** One run of a collection: submits its tasks, waits for them, and reports skipped and failed rows. */

import { TaskError } from "../../client/futures/errors.ts";
import { type Future, markRead, ownerOf, stateOf } from "../../client/futures/future.ts";
import type { ProgressReport } from "../../client/futures/progress_report.ts";
import { type Delayed, reuseWhileHeld } from "../../client/graph/delayed.ts";
import { type TaskOptions, withSignal } from "../../client/options/task_options.ts";
import { sessionOf, withoutOptions } from "../../client/submitter.ts";
import { assert } from "../../internal/assert.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { Validators } from "../../runtime/options/options.ts";
import { FUNCTION, SIGNAL } from "../../internal/options/validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { HINT, STEPS } from "../../protocol/messages/types/collection_tasks.ts";
import type { ReportedPart } from "../../protocol/messages/types/part_ranges.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Source } from "../formats/common/format.ts";
import { FailedRows } from "./failed_rows.ts";
import { JobProgress } from "./progress.ts";
import { SharedStorage } from "./shared_storage.ts";
import { commonTask } from "./task_functions.ts";
import type { Output, Pack, Planned, Skipped } from "./tasks/contract.ts";
import { toBytes } from "./tasks/pieces.ts";
import type { Submitter } from "../../client/client.ts";
import { sum } from "../../internal/sum.ts";
import { MOVING } from "./shuffle.ts";
import type { Parts, PartSize } from "./tasks/parts.ts";

const logger = getLogger("distributed.client");

/** The rows that `badRows: "skip"` has left out of a job. */
export interface SkippedRows {
  /** Their number, in the partitions that the job has read. */
  readonly count: number;
  /** File, line and reason of the first one. */
  readonly first: string;
}

/** Options of the methods that run a Bag or a Table. */
export interface JobOptions {
  /** Aborting it cancels the job. For a time limit, pass `AbortSignal.timeout(ms)`. */
  signal?: AbortSignal;
  /** Whether to draw progress bars on stderr; or a function that gets the counts. Default: false. */
  progress?: boolean | ((report: ProgressReport) => void);
  /** Called at the end if bad rows were skipped. Default: a warning is logged. */
  onSkipped?: (skipped: SkippedRows) => void;
  /**
   * Called with the key of the task that fails the job, and awaited before the job's tasks are released. So
   * it can call `client.replay(key)`. If it throws, the job rejects with that error.
   */
  onFailure?: (key: string) => unknown;
}

/** The files that a job has read, and the rows that have failed in it. */
export interface JobHistory {
  readonly packs: ReadonlyMap<string, SourcePack>;
  readonly failedIds: ReadonlySet<string>;
}

/** Validators for {@linkcode JobOptions}. */
export const JOB_OPTIONS: Validators<JobOptions> = {
  signal: SIGNAL,
  progress: {
    wanted: "true, false or a function",
    accepts: (value) => typeof value === "boolean" || typeof value === "function",
  },
  onSkipped: FUNCTION,
  onFailure: FUNCTION,
};

/** Options that ration the user's code. Thousands of tasks that only move bytes must not wait for them. */
const RATIONING = ["rate", "concurrency", "limitName", "resources"] as const;

/** How long a failed job waits for its clean-up, in milliseconds. The next writer does what is left. */
const CLEAN_UP_MS = 5000;

/** What becomes of the result of a task; see {@linkcode Job.annotationsFor}. */
export type ResultUse = "rows" | "hint" | "written";

/** The size of a result in parts. */
export interface ResultSize extends PartSize {
  /** Those of its parts, if the scheduler has reported them. */
  readonly parts?: readonly ReportedPart[];
}

type SourcePack = Pack & { readonly source: Source };

/** A run of a collection. Disposing of it releases its results, and so cancels its unfinished tasks. */
export class Job implements Disposable {
  /** The options of tasks that run the user's functions, in addition to those of all tasks. */
  readonly passOptions: TaskOptions;
  /** Whether the job has the option `cache`. */
  readonly isCached: boolean;
  /** Whether the program can tell where partitions begin, so that files are neither packed nor cut. */
  keepsPartitions: boolean;
  /** The packs that the job's rows come from, by id, in the order of their files. */
  readonly packs: Map<string, SourcePack> = new Map();
  columnOrder: readonly string[] | undefined = undefined;
  /** Checks the local paths of the job. */
  readonly storage: SharedStorage;
  readonly progress: JobProgress;
  readonly failedRows: FailedRows = new FailedRows(this);
  /** Tasks that several graphs of the job may take, and that must run only once. */
  readonly sharedTasks: Delayed<unknown>[] = [];
  /** Submits with the options that all tasks have. */
  readonly submitter: Submitter;
  readonly #options: JobOptions;
  /** The user's annotations. */
  readonly #annotations: TaskOptions["annotations"];
  readonly #planned = new Map<Source, Promise<Planned>>();
  /** The packs into which oversized packs have been cut, by the id of those. */
  readonly #cuts = new Map<string, readonly Pack[]>();
  readonly #futures = new Set<Future<unknown>>();
  readonly #skipped = new Map<string, Skipped[string]>();
  /** The report of the first task that has failed. Several graphs may be running at that time. */
  #failure: Promise<unknown> | undefined;
  #threads: Promise<number> | undefined;
  #isDisposed = false;

  constructor(submitter: Submitter, options: JobOptions) {
    const [plain, passOptions] = withoutOptions(submitter, RATIONING);
    this.passOptions = passOptions;
    this.#annotations = withoutOptions(submitter, ["annotations"])[1].annotations;
    this.submitter = plain.with({ annotations: this.annotationsFor("") });
    const [, { cache, rate, timeout }] = withoutOptions(submitter, ["cache", "rate", "timeout"]);
    this.isCached = Boolean(cache);
    // With a cache, a new file would otherwise change the partitions of all files after it.
    this.keepsPartitions = this.isCached || rate !== undefined || timeout !== undefined;
    this.#options = options;
    this.storage = new SharedStorage(submitter, options.signal);
    this.progress = new JobProgress(options.progress ?? false, options.signal);
  }

  /**
   * Returns the annotations of a task. Without them, a task counts as one that only moves rows.
   *
   * @param steps The user's steps that it runs, as errors name them.
   * @param use What becomes of its rows. A `hint` only decides how later rows are divided among tasks. Rows
   * that a task has `written` can't be taken back if one of its inputs changes.
   */
  annotationsFor(steps: string, use: ResultUse = "rows"): Readonly<Record<string, unknown>> {
    return {
      ...this.#annotations,
      ...use !== "written" && { [STEPS]: steps },
      ...use === "hint" && { [HINT]: true },
    };
  }

  /**
   * Lists the files of a source as they are now, once per job, and divides them into partitions.
   *
   * @param keepsFiles Whether each pack must have only one split.
   */
  async plan(source: Source, keepsFiles: boolean = this.keepsPartitions): Promise<Planned> {
    if (!this.#planned.has(source)) {
      const group = { name: "listFiles", shared: keepsFiles, options: { pure: false } };
      const list = (checked: Source) =>
        this.runQuietly(commonTask("plan", group)(toBytes(checked, "source")));
      this.#planned.set(source, this.storage.checkSource(source).then(list));
    }
    const planned = await this.#planned.get(source) as Planned;
    for (const pack of planned.packs) this.packs.set(pack.id, { ...pack, source });
    this.columnOrder ??= planned.order;
    return planned;
  }

  /** Returns the number of threads that may run the job's tasks, and at least 1. It asks once per job. */
  threads(): Promise<number> {
    return this.#threads ??= threadCount(this.submitter, this.#options.signal);
  }

  /** What a later job must know if it uses rows that this one has persisted. */
  get history(): JobHistory {
    return { packs: this.packs, failedIds: this.failedRows.ids };
  }

  /** Takes over the history of persisted rows. */
  inherit({ packs, failedIds }: JobHistory): void {
    for (const [id, pack] of packs) this.packs.set(id, pack);
    this.failedRows.inherit(failedIds);
  }

  /** Returns the blocks of each of some oversized packs. A task reads through each, once per job. */
  async cut(packs: readonly Pack[]): Promise<(readonly Pack[])[]> {
    const cut = commonTask("cutPack", { name: "cutFile", shared: undefined, options: { pure: false } });
    const due = packs.filter(({ id }) => !this.#cuts.has(id));
    const blocks = await this.fetch(this.submit(due.map(({ splits }) => cut(splits))));
    due.forEach(({ id }, i) => this.#cuts.set(id, blocks[i] as Pack[]));
    return packs.map(({ id }) => this.#cuts.get(id) as Pack[]);
  }

  /** Submits tasks as one graph. The job owns the Futures. */
  submit<T>(tasks: readonly Delayed<T>[]): Future<T>[] {
    this.#options.signal?.throwIfAborted();
    assert(!this.#isDisposed, "A job that has ended can't submit tasks");
    const futures = this.submitter.compute(tasks, { fuse: false }) as Future<T>[];
    markRead(futures); // the job reports their errors, if the program still wants its result
    for (const future of futures) this.#futures.add(future);
    return futures;
  }

  /** Like `submit`, and makes later graphs take these results instead of computing them again. */
  hold<T>(tasks: readonly Delayed<T>[]): Future<T>[] {
    const futures = this.submit(tasks);
    tasks.forEach((task, i) => reuseWhileHeld(task, futures[i] as Future<T>));
    return futures;
  }

  /** Releases results that the job no longer needs. Their errors reach the user through their dependents. */
  release(futures: readonly Future<unknown>[]): void {
    this.disown(futures);
    for (const future of futures) future.release();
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
    const values = await this.#reportingFailure(this.submitter.gather(futures, options)) as T[];
    this.release(futures);
    return values;
  }

  /**
   * Runs tasks, shows their progress if the user asked for it, and returns their results.
   *
   * @param isPreparation Whether the job's main graph is still to come.
   */
  async run<T>(tasks: readonly Delayed<T>[], isPreparation = false): Promise<T[]> {
    const futures = this.submit(tasks);
    await this.progress.follow(futures, isPreparation);
    return await this.fetch(futures);
  }

  /** Like `run`, for submitted tasks whose results stay unread, and so may change if they are lost. */
  async finish(futures: readonly Future<unknown>[], isPreparation = false): Promise<void> {
    await this.progress.follow(futures, isPreparation);
    await this.#reportingFailure(Promise.all(futures.map(async (future) => {
      const error = await future.exception(withSignal({}, this.#options.signal));
      if (error !== undefined) throw error;
    })));
  }

  /**
   * Waits for submitted tasks whose results are in parts, and returns the size of each result.
   *
   * @param use What becomes of the sizes. As a `hint`, they are wrong if lost rows come out different.
   * @param isPreparation Whether the job goes on afterwards.
   */
  async sizesOf(
    futures: readonly Future<Parts>[],
    use: Exclude<ResultUse, "written">,
    isPreparation: boolean,
  ): Promise<ResultSize[]> {
    await this.finish(futures, isPreparation);
    const sizes = futures.map((future): ResultSize | undefined => {
      const parts = ownerOf(future).partsOf(stateOf(future), use === "rows");
      return parts && { rows: sum(parts, ([rows]) => rows), bytes: sum(parts, ([, bytes]) => bytes), parts };
    });
    // Dask's scheduler reports no sizes, and those of a result that was lost meanwhile may be gone.
    const unknown = futures.filter((_, i) => sizes[i] === undefined);
    if (unknown.length === 0) return sizes as ResultSize[];
    const options = { ...MOVING, annotations: this.annotationsFor("", use) };
    const sizeOf = commonTask("sizeOf", { name: "sizeOf", shared: undefined, options });
    const found = await this.fetch(this.submit(unknown.map((future) => sizeOf(future))));
    return sizes.map((size) => size ?? found.shift() as PartSize);
  }

  async #reportingFailure<T>(outcome: Promise<T>): Promise<T> {
    try {
      return await outcome;
    } catch (error) {
      if (!(error instanceof TaskError)) throw error;
      this.#failure ??= this.failedRows.complete(error).then(async () => {
        await this.#options.onFailure?.(error.remoteTask.key);
        return error;
      });
      throw await this.#failure;
    }
  }

  /** Runs a task that does not count as progress. */
  async runQuietly<T>(task: Delayed<T>): Promise<T> {
    return (await this.fetch(this.submit([task])))[0] as T;
  }

  /** Runs a task that must not be interrupted. Once it is submitted, the job's signal is ignored. */
  async runToEnd(task: Delayed<unknown>): Promise<void> {
    this.#options.signal?.throwIfAborted();
    using last = new Job(this.submitter, {});
    await last.runQuietly(task);
  }

  /** After a failure: cancels the job's tasks, and gives one more task a few seconds. Never throws. */
  async cleanUp(task: Delayed<unknown>): Promise<void> {
    this[Symbol.dispose]();
    using last = new Job(this.submitter, { signal: AbortSignal.timeout(CLEAN_UP_MS) });
    await last.runQuietly(task).catch(() => {});
  }

  /** After a failure: throws if a worker that has joined during the job does not share its files. */
  async explainFailure(): Promise<void> {
    await this.storage.finish().catch((error) => {
      if (error?.code === "NOT_SHARED") throw error;
    });
  }

  /** Returns the value of an output, and notes its skipped and failed rows. */
  valueOf<V>({ value, skipped, failures = {} }: Output<V>): V {
    this.failedRows.add(failures);
    for (const [id, counts] of Object.entries(skipped)) this.#skipped.set(id, counts);
    return value;
  }

  /**
   * Reports the failed rows of the outputs so far, and throws if those have skipped every row of a source.
   */
  async checkRows(): Promise<void> {
    await this.failedRows.report();
    for (const packs of Map.groupBy(this.#packsRead(), ({ source }) => source).values()) {
      if (packs.some(({ id }) => this.#skipped.get(id)?.[1])) continue;
      const skipped = await this.#describe(packs);
      if (skipped === undefined) continue;
      throw new DistributedError(
        "BAD_FILE",
        `Every row of a source is bad (${skipped.count}). The first: ${skipped.first}`,
      );
    }
  }

  /** Checks the workers that have joined, and tells the user about the skipped rows of all outputs. */
  async finishReading(): Promise<void> {
    await this.storage.finish();
    await this.checkRows();
    const skipped = await this.#describe(this.#packsRead());
    if (skipped === undefined) return;
    const [{ onSkipped }, { count, first }] = [this.#options, skipped];
    if (onSkipped !== undefined) onSkipped(skipped);
    else logger.warning(`Skipped ${count} bad ${count === 1 ? "row" : "rows"}. The first: ${first}`);
  }

  /** Returns the packs as tasks have read them. */
  #packsRead(): SourcePack[] {
    return [...this.packs.values()].flatMap((pack) =>
      this.#cuts.get(pack.id)?.map((block) => ({ ...block, source: pack.source })) ?? pack
    );
  }

  async #describe(packs: readonly Pack[]): Promise<SkippedRows | undefined> {
    const badIn = ({ id }: Pack) => this.#skipped.get(id)?.[0] ?? 0;
    const pack = packs.find((pack) => badIn(pack) > 0);
    if (pack === undefined) return undefined;
    const describe = commonTask("describeSkipped", { name: "describeBadRow", shared: undefined });
    const first = await this.runQuietly(describe(pack.splits)) ?? "";
    return { count: packs.reduce((sum, pack) => sum + badIn(pack), 0), first };
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.release([...this.#futures]);
    this.progress[Symbol.dispose]();
  }
}

/** Returns the number of threads of the workers that may run a submitter's tasks now, and at least 1. */
async function threadCount(submitter: Submitter, signal: AbortSignal | undefined): Promise<number> {
  const [, { workers, allowOtherWorkers }] = withoutOptions(submitter, ["workers", "allowOtherWorkers"]);
  const [{ scheduler }, wait] = [sessionOf(submitter), withSignal({}, signal)];
  const ask = () =>
    Promise.all([
      scheduler.runningWorkers(0, allowOtherWorkers ? null : workers ?? null, wait),
      scheduler.ask(SCHEDULER_OPERATIONS.ncores, { workers: null }, wait, "workers"),
    ]);
  const [running, threads] = await scheduler.despiteRestarts(ask, signal);
  return Math.max(sum(running, (address) => threads[address] ?? 0), 1);
}

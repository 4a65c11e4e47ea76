/**
 * `Bag`: a lazy collection of rows in partitions, after Dask's (`dask.bag.Bag`). This module checks the
 * user's arguments, and says which stages each operation makes.
 */

import { withOwnClasses } from "../../client/functions/registered_classes.ts";
import { type AnyFunction, checkRows, fixedValue } from "../../client/functions/function_source.ts";
import { withoutOptions } from "../../client/submitter.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { checkArgument, checkOptions, type Validators } from "../../runtime/options/options.ts";
import { BOOLEAN, FUNCTION, oneOf, type Validator, whole } from "../../internal/options/validators.ts";
import { adviseAgainstSending } from "../../protocol/values/clone/error_hints.ts";
import type {
  Sink,
  WriteCsvOptions,
  WriteParquetOptions,
  WriteTextOptions,
} from "../formats/common/format.ts";
import { sinkOf } from "../formats/options.ts";
import { type Job, JOB_OPTIONS, type JobOptions } from "../common/job.ts";
import { iterateJob, runJob, separateOptions } from "../common/runs.ts";
import { writeOutput, type Written } from "../common/output.ts";
import { itemsOf, lastStage, type Plan } from "./plans.ts";
import { withLimitedStep } from "./limited_steps.ts";
import { finishedPieces, partitionRows } from "./results.ts";
import { inWholeBatches } from "./slices.ts";
import { sorted } from "./sort.ts";
import { type BatchOptions, plannedStep, type StepOptions } from "./step_options.ts";
import {
  aggregated,
  concatenated,
  inBlocks,
  passes,
  repartitioned,
  shuffled,
  shuffleWidth,
  type Stage,
  stageOf,
  withStep,
} from "./stages.ts";
import type { Folded, Scored } from "./tasks/aggregates.ts";
import type { Output, Piece } from "../common/tasks/contract.ts";
import type { Aggregate, Fold, FunctionStep, Keying, Start, UserFunction } from "./tasks/pass.ts";
import { fromBytes, toBytes } from "../common/tasks/pieces.ts";
import { writerOf } from "./writers.ts";
import type { Submitter } from "../../client/client.ts";

/** What the function of `flatMap`, `mapBatches` or `mapPartitions` returns. */
export type Rows<T> = Iterable<T> | AsyncIterable<T> | PromiseLike<Iterable<T> | AsyncIterable<T>>;

/** What `topK` can rank by: also a `Temporal.Instant` or a `Temporal.PlainTime`. */
export type Score =
  | number
  | bigint
  | string
  | Date
  | { readonly [Symbol.toStringTag]: "Temporal.Instant" | "Temporal.PlainTime" };

/**
 * What `sortBy` can sort by. Strings are compared by their UTF-16 code units, as with `<`, and arrays item by
 * item. `null`, `undefined`, `NaN` and invalid dates come last.
 */
export type SortKey = Score | boolean | null | undefined | readonly SortKey[];

/** Options of the operations by key. */
export interface ShuffleOptions {
  /**
   * Number of partitions of the result. Default: as many as the input has, or fewer for small files; for
   * `join`, the sum.
   */
  partitions?: number;
}

/** Options of {@linkcode Bag.join}. */
export interface JoinOptions extends ShuffleOptions {
  /** With `"left"`, a row without a match is paired with `undefined`. Default: `"inner"`, which drops it. */
  how?: "inner" | "left";
}

/** Options of {@linkcode Bag.sortBy}. */
export interface SortOptions extends ShuffleOptions {
  /** Whether the highest key comes first. Default: false. */
  descending?: boolean;
}

/** Options of {@linkcode Bag.values}. */
export interface IterateOptions extends Omit<JobOptions, "progress"> {
  /**
   * Maximum number of partitions that are computed ahead of the loop. Default: 8, or after a step with a
   * `rate` or a `concurrency` as many as fill that.
   */
  prefetch?: number;
}

/** A Bag whose rows are stored on the workers; see {@linkcode Bag.persist}. */
export interface PersistedBag<T> extends Bag<T>, Disposable {
  /** Frees the rows, as `using` does. This Bag, and those made from it, can't be run afterwards. */
  release(): void;
}

/** Validator for a number of partitions. */
export const PARTITIONS: Validator = whole(1, 1_000_000);

const SHUFFLE_OPTIONS: Validators<ShuffleOptions> = { partitions: PARTITIONS };
const JOIN_OPTIONS: Validators<JoinOptions> = { ...SHUFFLE_OPTIONS, how: oneOf("inner", "left") };
const SORT_OPTIONS: Validators<SortOptions> = { ...SHUFFLE_OPTIONS, descending: BOOLEAN };
const { progress: _, ...QUIET_OPTIONS } = JOB_OPTIONS;
/** Validators for {@linkcode IterateOptions}. */
export const ITERATE_OPTIONS: Validators<IterateOptions> = { ...QUIET_OPTIONS, prefetch: whole(1) };

/** Maximum number of partitions that `take` searches at once. */
const TAKE_AHEAD = 256;

/** Creates a Bag that is not made from another. */
export let newBag: <T>(submitter: Submitter, build: Plan["build"], items?: Plan["items"]) => Bag<T>;

/** Returns how a Bag is made, for a Table of its rows. */
export let recipeOf: (bag: Bag<unknown>) => { submitter: Submitter; plan: Plan };

/**
 * Rows in partitions, which workers process in parallel. Make one with `from`, `readText`, `readNdjson`,
 * `readJson`, `readCsv` or `readParquet`.
 *
 * Methods that return a Bag only describe work. The others run a job, which rejects at the first error, and
 * each job reads the files again. Functions are sent as for `Client.submit`; one that can't be sent throws a
 * `FunctionSourceError` where it is given. `docs/reference/bag.md` defines equal keys and the order of rows.
 *
 * ```ts
 * import { Client } from "jsr:@dask/distributed";
 * import { from } from "jsr:@dask/distributed/bag";
 *
 * await using client = await Client.connect();
 * const words = from(client, ["to be or", "not to be"]).flatMap((line) => line.split(" "));
 * console.log(await words.distinct().count()); // 4
 * ```
 */
export class Bag<out T> implements AsyncIterable<T> {
  readonly #submitter: Submitter;
  readonly #plan: Plan;

  private constructor(submitter: Submitter, plan: Plan) {
    this.#submitter = submitter;
    this.#plan = plan;
  }

  static {
    recipeOf = (bag) => ({ submitter: bag.#submitter, plan: bag.#plan });
    newBag = <R>(submitter: Submitter, build: Plan["build"], items?: Plan["items"]) => {
      const [, { pure }] = withoutOptions(submitter, ["pure"]);
      return new Bag<R>(submitter, { inputs: [], pure, build, items });
    };
  }

  /**
   * Replaces each row by `fn(row)`. In a partition, an asynchronous `fn` runs for one row at a time, unless
   * it has a `concurrency` or a `rate`. The rows keep their order in any case.
   *
   * ```ts
   * import { Client, currentTask } from "jsr:@dask/distributed";
   * import { from } from "jsr:@dask/distributed/bag";
   *
   * await using client = await Client.connect();
   * const pages = from(client, ["data:,a", "data:,b"]).map(async (url) => {
   *   const response = await fetch(url);
   *   const text = await response.text();
   *   if (response.ok) return text;
   *   currentTask().retryAfter(response);
   *   throw new Error(`HTTP ${response.status} from ${url}`);
   * }, { concurrency: 50, rate: "100/s", retries: { times: 3 } });
   * console.log(await pages.toArray()); // [ "a", "b" ]
   * ```
   *
   * @throws {TypeError | RangeError} If an option is unknown or has an invalid value.
   */
  map<U>(fn: (row: T) => U, options?: StepOptions<T>): Bag<Awaited<U>> {
    return this.#step("map", fn, options);
  }

  /** Keeps the rows that are of the type that `fn` tests for. */
  filter<U extends T>(fn: (row: T) => row is U, options?: StepOptions<T>): Bag<U>;
  /** Keeps the rows for which `fn` returns, or resolves to, a truthy value. */
  filter(fn: (row: T) => unknown, options?: StepOptions<T>): Bag<T>;
  filter(fn: (row: T) => unknown, options?: StepOptions<T>): Bag<T> {
    return this.#step("filter", fn, options);
  }

  /**
   * Replaces each row by the rows that `fn` returns. Returning a string is an error. With options, reading
   * these rows is part of the call, so those of one call must fit into memory.
   */
  flatMap<U>(fn: (row: T) => Rows<U>, options?: StepOptions<T>): Bag<U> {
    return this.#step("flatMap", fn, options);
  }

  /**
   * Replaces each batch of `options.size` rows by the rows that `fn` returns for it, which may be any number.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   * import { from } from "jsr:@dask/distributed/bag";
   *
   * await using client = await Client.connect();
   * const joined = from(client, ["a", "b", "c"]).mapBatches((words) => [words.join("+")], { size: 2 });
   * console.log(await joined.toArray()); // [ "a+b", "c" ]
   * ```
   *
   * @throws {TypeError | RangeError} If `size` is missing, or an option is unknown or has an invalid value.
   */
  mapBatches<U>(fn: (rows: T[]) => Rows<U>, options: BatchOptions<T>): Bag<U> {
    return this.#step("mapBatches", fn, options);
  }

  /** Replaces the rows of each partition, which may be none, by the rows that `fn` returns. */
  mapPartitions<U>(fn: (rows: T[], index: number) => Rows<U>): Bag<U> {
    return this.#step("mapPartitions", fn);
  }

  /**
   * Reduces the rows of each key to a total. It moves only totals, so it is much cheaper than `groupBy`.
   *
   * @param fold Adds a row to a total. It may modify and return the total.
   * @param initial The total of no rows. Each key gets its own copy in each partition, so it must be
   * neutral: combining it with a total changes nothing. The job fails with a `TypeError` if trial calls of
   * `combine` and `fold` show that the result would count it more than once.
   * @param combine Merges the totals of earlier and later rows. It must be associative.
   */
  reduceBy<K, A>(
    key: (row: T) => K,
    fold: (total: A, row: T) => A,
    initial: A,
    combine: (earlier: A, later: A) => A,
    options: ShuffleOptions = {},
  ): Bag<[K, A]> {
    const what = "Bag.reduceBy";
    const keying = {
      key: sendable(this.#plan, what, "key", key),
      reduce: foldOf(this.#plan, what, fold, initial, combine),
    };
    const start = { kind: "totals", initial: keying.reduce.initial, combine: keying.reduce.combine } as const;
    return this.#shuffle("reduceBy", keying, start, options);
  }

  /** Collects the rows of each key, in their order. Each group must fit into the memory of a worker. */
  groupBy<K>(key: (row: T) => K, options: ShuffleOptions = {}): Bag<[K, T[]]> {
    return this.#shuffle(
      "groupBy",
      { key: sendable(this.#plan, "Bag.groupBy", "key", key) },
      { kind: "groups" },
      options,
    );
  }

  /** Keeps the first row of each key. Without `key`, each row is its own key. */
  distinct(key?: (row: T) => unknown, options: ShuffleOptions = {}): Bag<T> {
    const keyOf = key === undefined ? undefined : sendable(this.#plan, "Bag.distinct", "key", key);
    return this.#shuffle("distinct", { key: keyOf, reduce: "first" }, { kind: "firsts" }, options);
  }

  /**
   * Pairs each row with each row of `right` that has an equal key. Make the smaller Bag the right one: its
   * rows are held in memory, a partition at a time, while this Bag's rows stream by. If it has one partition,
   * and `partitions` is not given, it is sent to all workers, and this Bag is not shuffled.
   */
  join<U, K>(
    right: Bag<U>,
    key: (row: T) => K,
    rightKey: (row: U) => K,
    options?: JoinOptions & { how?: "inner" },
  ): Bag<[T, U]>;
  /** Overload for a left join, which also keeps the rows without a match. */
  join<U, K>(
    right: Bag<U>,
    key: (row: T) => K,
    rightKey: (row: U) => K,
    options: JoinOptions,
  ): Bag<[T, U | undefined]>;
  join(
    right: Bag<unknown>,
    key: AnyFunction,
    rightKey: AnyFunction,
    options: JoinOptions = {},
  ): Bag<unknown> {
    checkArgument("Bag.join", "right", right, BAG);
    const ofLeft = { key: sendable(this.#plan, "Bag.join", "key", key) };
    const ofRight = { key: sendable(right.#plan, "Bag.join", "rightKey", rightKey) };
    checkOptions("Bag.join", options, JOIN_OPTIONS);
    const { partitions, how } = options;
    const keepsUnmatched = how === "left";
    return this.#then(async (job, stage, other) => {
      if (other.partitions.length === 1 && partitions === undefined) {
        const table = passes<Piece>(job, other, "join", { kind: "table", ...ofRight });
        return {
          ...withStep(stage, {
            step: { kind: "lookUp", ...ofLeft, keepsUnmatched },
            settings: { label: "join" },
            onFailedRow: undefined,
          }),
          partitions: stage.partitions.map((one) => ({ ...one, tables: [...one.tables ?? [], ...table] })),
        };
      }
      [stage, other] = [await inBlocks(job, stage), await inBlocks(job, other)];
      const count = partitions ?? shuffleWidth(job, stage) + shuffleWidth(job, other);
      const rights = shuffled(job, other, "join", ofRight, count);
      const both = shuffled(job, stage, "join", ofLeft, count).map((pieces, i) => ({
        pieces,
        right: rights[i] ?? [],
      }));
      return stageOf("join", both, { kind: "pairs", keepsUnmatched });
    }, right.#plan);
  }

  /**
   * Sorts the rows by their keys. Rows with equal keys keep their order, also with `descending`. The Bag may
   * be larger than memory. Keys that can't be compared, such as numbers and strings, fail the job with a
   * `TypeError`.
   */
  sortBy(key: (row: T) => SortKey, options: SortOptions = {}): Bag<T> {
    const keyOf = sendable(this.#plan, "Bag.sortBy", "key", key);
    checkOptions("Bag.sortBy", options, SORT_OPTIONS);
    const { descending, partitions } = options;
    return this.#then((job, stage) => sorted(job, stage, keyOf, descending ? -1 : 1, partitions));
  }

  /** Appends the rows of other Bags, in order. The result has the task options of this Bag. */
  concat<const U extends readonly unknown[]>(...others: { [I in keyof U]: Bag<U[I]> }): Bag<T | U[number]> {
    const plans = others.map((other) => {
      checkArgument("Bag.concat", "other", other, BAG);
      return other.#plan;
    });
    return this.#then((job, ...stages) => concatenated(job, stages), ...plans);
  }

  /** Merges or divides partitions until there are `count`. The rows keep their order. */
  repartition(count: number): Bag<T> {
    checkArgument("Bag.repartition", "count", count, PARTITIONS);
    return this.#then((job, stage) => repartitioned(job, stage, count));
  }

  /**
   * Computes the rows, and keeps them on the workers for further jobs. They are spilled to disk like any
   * result, and computed again if their worker is lost.
   */
  async persist(options: JobOptions = {}): Promise<PersistedBag<T>> {
    // Later jobs may look at its partitions.
    const kept = new Bag(this.#submitter, { ...this.#plan, showsPartitions: true });
    const { futures, history, ...facts } = await kept.#run("Bag.persist", options, async (job, stage) => {
      const { pieces } = await finishedPieces(job, stage);
      await job.checkRows();
      job.disown(pieces);
      return { futures: pieces, history: job.history, size: stage.size, slicesAtOnce: stage.slicesAtOnce };
    });
    let isReleased = false;
    const release = () => {
      isReleased = true;
      for (const future of futures) future.release();
    };
    const bag = newBag<T>(this.#submitter, (job) => {
      if (isReleased) throw wrongArgument("Cannot run a Bag whose persisted rows have been released");
      job.inherit(history);
      return { ...stageOf("persisted", futures.map((future) => ({ pieces: [future] }))), ...facts };
    });
    return Object.assign(bag, { release, [Symbol.dispose]: release });
  }

  /** Reduces all rows to a total. The arguments are those of {@linkcode Bag.reduceBy}. */
  async reduce<A>(
    fold: (total: A, row: T) => A,
    initial: A,
    combine: (earlier: A, later: A) => A,
    options: JobOptions = {},
  ): Promise<A> {
    const end = foldOf(this.#plan, "Bag.reduce", fold, initial, combine);
    const folded = await this.#aggregate({ kind: "reduce", ...end }, options) as Folded;
    return (folded === null ? end.initial : folded.total) as A;
  }

  /** Returns the number of rows. */
  async count(options: JobOptions = {}): Promise<number> {
    return await this.#aggregate({ kind: "count" }, options) as number;
  }

  /** Returns the `count` highest rows, from the highest down. */
  topK<S extends Score>(this: Bag<S>, count: number): Promise<S[]>;
  /**
   * Returns the `count` rows with the highest scores, from the highest down. Of rows with equal scores, the
   * earlier comes first. A score of `NaN` or `null` fails the job.
   */
  topK(count: number, score: (row: T) => Score, options?: JobOptions): Promise<T[]>;
  async topK(count: number, by?: (row: T) => Score, options: JobOptions = {}): Promise<unknown[]> {
    checkArgument("Bag.topK", "count", count, whole(0));
    const score = by === undefined ? undefined : sendable(this.#plan, "Bag.topK", "score", by);
    const top = await this.#aggregate({ kind: "topK", count, score }, options) as Scored[];
    return top.map(([, row]) => row);
  }

  /** Returns the first `count` rows, or all if there are fewer. It reads few partitions beyond them. */
  async take(count: number, options: Omit<JobOptions, "progress"> = {}): Promise<T[]> {
    checkArgument("Bag.take", "count", count, whole(0));
    checkOptions("Bag.take", options, QUIET_OPTIONS);
    if (count === 0) return [];
    return await this.#run("Bag.take", options, async (job, stage) => {
      const taken: T[] = [];
      for await (const rows of partitionRows(job, stage, count, TAKE_AHEAD)) {
        for (const row of rows) if (taken.push(row as T) === count) return taken;
      }
      return taken;
    });
  }

  /** Returns all rows. They must fit into this program's memory. */
  async toArray(options: JobOptions = {}): Promise<T[]> {
    return await this.#run("Bag.toArray", options, async (job, stage) => {
      const outputs = await job.run(
        passes<Output<T[]>>(job, await inBlocks(job, stage), "rows", { kind: "rows", limit: Infinity }),
      );
      return outputs.flatMap((output) => job.valueOf(output));
    });
  }

  /** Yields the rows, and fetches one partition at a time. Leaving the loop cancels the job. */
  async *values(options: IterateOptions = {}): AsyncGenerator<T, undefined> {
    checkOptions("Bag.values", options, ITERATE_OPTIONS);
    yield* iterateJob<T>(this.#submitter, options, async (job) => {
      const stage = await lastStage(job, this.#plan);
      return partitionRows(job, stage, Infinity, options.prefetch ?? stage.slicesAtOnce ?? 8);
    });
  }

  /** Same as {@linkcode Bag.values}, for `for await`. */
  [Symbol.asyncIterator](): AsyncGenerator<T, undefined> {
    return this.values();
  }

  /**
   * Writes a file of JSON lines for each partition that has rows, into a folder that all workers reach. At
   * the end they replace the parts of an earlier job. A job that fails leaves those as they were.
   *
   * @param folder With `singleFile`, the path of the file.
   * @throws {TypeError} If a row can't be written without loss, or the job would delete `part-*` files that
   * the option `overwrite` protects.
   */
  async writeNdjson(folder: string, options: WriteTextOptions & JobOptions = {}): Promise<Written> {
    return await this.#write("Bag.writeNdjson", options, (own) => sinkOf("ndjson", folder, own));
  }

  /** Like {@linkcode Bag.writeNdjson}, but writes each row as a line. Rows must have no line breaks. */
  async writeText(
    this: Bag<string>,
    folder: string,
    options: Omit<WriteTextOptions, "partitionBy"> & JobOptions = {},
  ): Promise<Written> {
    return await this.#write("Bag.writeText", options, (own) => sinkOf("text", folder, own));
  }

  /** Like {@linkcode Bag.writeNdjson}, but writes CSV files. Rows must be objects. */
  async writeCsv(
    this: Bag<object>,
    folder: string,
    options: WriteCsvOptions & JobOptions = {},
  ): Promise<Written> {
    return await this.#write("Bag.writeCsv", options, (own) => sinkOf("csv", folder, own));
  }

  /** Like {@linkcode Bag.writeNdjson}, but writes Parquet files. Rows must be objects. */
  async writeParquet(
    this: Bag<object>,
    folder: string,
    options: WriteParquetOptions & JobOptions = {},
  ): Promise<Written> {
    return await this.#write("Bag.writeParquet", options, (own) => sinkOf("parquet", folder, own));
  }

  /** Returns a Bag whose last stage is made from this one's, and from those of `others`. */
  #then<U>(build: Plan["build"], ...others: Plan[]): Bag<U> {
    return new Bag(this.#submitter, { inputs: [this.#plan, ...others], pure: this.#plan.pure, build });
  }

  #step<U>(kind: FunctionStep["kind"], fn: AnyFunction, options?: StepOptions<never>): Bag<U> {
    const planned = plannedStep(kind, sendable(this.#plan, `Bag.${kind}`, "fn", fn), options);
    const { limit, step: { size } } = planned;
    const next = this.#then<U>(async (job, stage) => {
      if (limit !== undefined) return await withLimitedStep(job, stage, planned, limit);
      return withStep(size === undefined ? stage : await inWholeBatches(job, stage, size), planned);
    });
    return new Bag(this.#submitter, { ...next.#plan, showsPartitions: kind === "mapPartitions" });
  }

  #shuffle<U>(name: string, keying: Keying, start: Start, options: ShuffleOptions): Bag<U> {
    checkOptions(`Bag.${name}`, options, SHUFFLE_OPTIONS);
    const { partitions } = options;
    return this.#then(async (job, given) => {
      const stage = await inBlocks(job, given);
      const all = shuffled(job, stage, name, keying, partitions ?? shuffleWidth(job, stage));
      return stageOf(name, all.map((pieces) => ({ pieces })), start);
    });
  }

  #aggregate(end: Aggregate, options: JobOptions): Promise<unknown> {
    return this.#run(`Bag.${end.kind}`, options, async (job, stage) => {
      const [output] = await job.run([aggregated(job, stage, end)]);
      return job.valueOf(output as Output);
    });
  }

  #write<O extends JobOptions>(what: string, options: O, toSink: (own: O) => Sink): Promise<Written> {
    const [ofJob, others] = separateOptions(what, options);
    const sink = toSink(others);
    return this.#run(what, ofJob, (job, stage) => writeOutput(job, sink, writerOf(job, stage)));
  }

  #run<R>(what: string, options: JobOptions, run: (job: Job, stage: Stage) => Promise<R>): Promise<R> {
    return runJob(
      what,
      this.#submitter,
      options,
      async (job) => await run(job, await lastStage(job, this.#plan)),
    );
  }
}

adviseAgainstSending(Bag.prototype, "a Bag is not a value; join it, or pass the result of its toArray()");

const BAG: Validator = {
  wanted: "a Bag, such as from(client, rows)",
  accepts: (value) => value instanceof Bag,
};

/**
 * Checks a user's function now, while the user's file is on the stack: an imported function is found through
 * that file's imports. Its outer variables are read now, too.
 */
function sendable(plan: Plan, what: string, name: string, fn: AnyFunction): UserFunction {
  checkArgument(what, name, fn, FUNCTION);
  const fixed = fixedValue(fn, sendable);
  checkRows(fixed, () => itemsOf(plan));
  return fixed as UserFunction;
}

function foldOf(plan: Plan, what: string, fold: AnyFunction, initial: unknown, combine: AnyFunction): Fold {
  return {
    fold: sendable(plan, what, "fold", fold),
    initial: fromBytes(withOwnClasses(() => toBytes(initial, "initial"))),
    combine: sendable(plan, what, "combine", combine),
  };
}

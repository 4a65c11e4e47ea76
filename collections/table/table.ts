/**
 * `Table`: a lazy dataframe in partitions, whose steps DuckDB runs. This module has its methods, and runs its
 * jobs. `operators.ts` makes the plans.
 */

import { type Bag, ITERATE_OPTIONS, type IterateOptions } from "../bag/bag.ts";
import type { Submitter } from "../../client/client.ts";
import { fixedValue } from "../../client/functions/function_source.ts";
import { withoutOptions } from "../../client/submitter.ts";
import type { JobOptions } from "../common/job.ts";
import { writeOutput, type Written } from "../common/output.ts";
import { iterateJob, runJob, separateOptions } from "../common/runs.ts";
import type { WriteCsvOptions, WriteOptions, WriteTextOptions } from "../formats/common/format.ts";
import type { ParquetColumns, ParquetType } from "../formats/common/parquet_columns.ts";
import { sinkOf } from "../formats/options.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { showAs } from "../../internal/inspect.ts";
import { FUNCTION, type Validator, whole } from "../../internal/options/validators.ts";
import { adviseAgainstSending } from "../../protocol/values/clone/error_hints.ts";
import { checkArgument, checkOptions } from "../../runtime/options/options.ts";
import type { Expressions, JoinKeys, Key, SortOrder } from "./planning/arguments.ts";
import { bagOf } from "./planning/bags.ts";
import { lastStage } from "./planning/build.ts";
import { allColumns, arrowStream, type Columns } from "./output/columnar.ts";
import { explanationOf } from "./output/explanation.ts";
import * as operators from "./planning/operators.ts";
import type {
  AsofOptions,
  DistinctOptions,
  ExplodeOptions,
  JoinOptions,
  PartitionOptions,
  PivotOptions,
  SampleOptions,
  SetOptions,
  SortOptions,
  UnpivotOptions,
} from "./planning/options.ts";
import { pivot } from "./planning/pivot.ts";
import { type CheckedQuery, checkQuery, type Plan } from "./planning/plans.ts";
import { mediaOf, outlineOf, type Preview, PREVIEW_ROWS, previewOf, printPreview } from "./output/preview.ts";
import { allRows, partitionRows, writerOf } from "./graph/results.ts";
import type {
  Combined,
  Computed,
  DeclaredRow,
  Deriver,
  Exploded,
  Extended,
  Grouped,
  Joined,
  JoinKeysIn,
  KeysIn,
  Merged,
  NameIn,
  NamesIn,
  OrderIn,
  Renamed,
  Result,
  Row,
  Selected,
  TableRow,
  Unpivoted,
  With,
  Without,
} from "./row_types.ts";
import { type Expression, Sql } from "./planning/sql.ts";
import { type ColumnStatistics, statisticsPlan, valueCountsPlan } from "./planning/summaries.ts";
import { storeResult } from "./planning/stored.ts";
import type { Derived, JoinKind, Step, Use } from "./tasks/common/contract.ts";

/**
 * The type of the rows of a Table.
 *
 * @internal
 */
export type RowIn<T> = T extends AsyncIterable<infer R> ? R : never;

/** A Table whose rows are stored on the workers; see {@linkcode Table.persist}. */
export interface PersistedTable<out R extends object = Row> extends Table<R>, Disposable {
  /** Frees the rows, as `using` does. This Table, and those made from it, can't be run afterwards. */
  release(): void;
}

const AS_TABLE: Use = { kind: "table" };
const AS_OBJECTS: Use = { kind: "javascript" };

/** Creates a Table that no method of another has made. */
export let newTable: <R extends object = Row>(
  submitter: Submitter,
  plan: Omit<Plan, "inputs" | "pure"> & Partial<Plan>,
) => Table<R>;
/** Returns how a Table is made. */
export let planOf: (table: Table<object>) => Plan;

/**
 * Rows with typed columns, in partitions, which workers process with DuckDB. Make one with `readParquet`,
 * `readCsv`, `readNdjson`, `fromRows`, `fromBag` or `query`.
 *
 * Methods that return a Table only describe work. The others run a job, which first checks all expressions,
 * and rejects with a `TypeError` if one is wrong or would act by partition. The result is that of one DuckDB.
 * Rows have an order only after {@linkcode Table.sort}.
 *
 * `R` is the type of its rows. If a source declares all columns, a misspelt name does not compile. A column
 * that an expression computes is `unknown` until {@linkcode Table.as} declares it. Any Table is a plain
 * `Table`, unless `R` is an interface, which TypeScript gives no index signature.
 *
 * ```ts
 * // needs --allow-ffi --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { from } from "jsr:@dask/distributed/bag";
 * import { fromBag } from "jsr:@dask/distributed/table";
 *
 * await using client = await Client.connect();
 * const sales = fromBag(from(client, [{ amount: 3 }, { amount: 4 }]), { amount: "number" });
 * console.log(await sales.aggregate([], { total: "sum(amount)" }).toArray()); // [ { total: 7 } ]
 * ```
 */
export class Table<out R extends object = Row> implements AsyncIterable<R> {
  readonly #submitter: Submitter;
  readonly #plan: Plan;

  private constructor(submitter: Submitter, plan: Plan) {
    this.#submitter = submitter;
    this.#plan = plan;
  }

  static {
    newTable = (submitter, plan) => {
      const [, { pure }] = withoutOptions(submitter, ["pure"]);
      return new Table(submitter, { inputs: [], ...plan, pure });
    };
    planOf = (table) => table.#plan;
    showAs(this.prototype, (table) => outlineOf(table.#plan));
    Object.defineProperty(this.prototype, Symbol.for("Jupyter.display"), {
      async value(this: Table) {
        return mediaOf(await this.#preview(PREVIEW_ROWS, {}));
      },
    });
  }

  /** Tells a Table from other objects. */
  get [Symbol.toStringTag](): "Table" {
    return "Table";
  }

  /** Keeps the rows for which `condition` is true. */
  filter(condition: Expression): Table<R> {
    return this.#with(operators.filter(this.#plan, condition));
  }

  /**
   * Keeps only these columns. A string is the name of a column, and an object computes columns, as in
   * `select("id", { gross: "net * 1.2" })`.
   */
  select<const C extends readonly (string | Expressions)[]>(
    ...columns: NamesIn<R, C>
  ): Table<Selected<R, C[number]>> {
    return this.#with(operators.select(this.#plan, columns));
  }

  /**
   * Adds columns, or replaces those of the same names. In an expression, such a name means the old column.
   */
  withColumns<C extends Expressions>(columns: C): Table<Extended<R, C>> {
    return this.#with(operators.withColumns(this.#plan, columns));
  }

  /**
   * Adds or replaces a column that a synchronous function computes for each row, as in
   * `derive("host", "string", ["url"], (url: string) => new URL(url).host)`. The function is sent as for
   * `Client.submit`. It is not called if the job does not need the column.
   *
   * @param type The type of its results, as in the option `columns` of a Bag's `writeParquet`. A result that
   * does not fit fails the job. With `?`, it may be `null` or `undefined`.
   * @param inputs A name or an expression for each of its arguments. SQL's `NULL` is passed as `null`.
   * @typeParam Args The types of its arguments. Default: those of the columns, or those that it declares.
   * @throws {FunctionSourceError} If `fn` can't be sent.
   */
  derive<
    const T extends ParquetType,
    Args extends unknown[] = never,
    const I extends readonly Expression[] = readonly Expression[],
    N extends string = string,
  >(
    name: N,
    type: T,
    inputs: I,
    fn: Deriver<R, I, T, NoInfer<Args>>,
  ): Table<With<R, TableRow<Record<N, T>>>> {
    checkArgument("Table.derive", "fn", fn, FUNCTION);
    const fixed = fixedValue(fn, Table.prototype.derive) as Derived["fn"];
    return this.#with(operators.derive(this.#plan, name, type, inputs, fixed));
  }

  /** Gives columns new names, as in `rename({ old_name: "new_name" })`. They keep their places. */
  rename<const M extends Readonly<Record<string, string>>>(names: KeysIn<R, M>): Table<Renamed<R, M>> {
    return this.#with(operators.rename(this.#plan, names as M));
  }

  /** Keeps all columns but these. */
  drop<const N extends readonly string[]>(...names: NamesIn<R, N>): Table<Result<R, Without<R, N[number]>>> {
    return this.#with(operators.drop(this.#plan, names));
  }

  /**
   * Declares the types of some columns, as in `as({ orders: "number", total: "decimal(18,2)?" })`, and keeps
   * the others. JavaScript gets their values as a Bag would: a decimal as text, an instant as a
   * `Temporal.Instant`.
   *
   * Numbers convert into each other, and so do days and timestamps; any other mismatch is refused before rows
   * are read. A value that would change fails the job, and so does `NULL` without `?`.
   */
  as<const C extends ParquetColumns>(columns: KeysIn<R, C>): Table<With<R, DeclaredRow<C>>> {
    return this.#with(operators.as(this.#plan, columns as C));
  }

  /**
   * Gives one row for each value of the keys `by`, with these and `columns`, as SQL's `GROUP BY` does. Keys
   * are written as in `select`: `["city", { year: "year(day)" }]`. Without keys, it gives one row for all.
   */
  aggregate<const By extends readonly (string | Expressions)[], C extends Expressions>(
    by: NamesIn<R, By>,
    columns: C,
    options: PartitionOptions = {},
  ): Table<Grouped<R, By[number], Computed<C>>> {
    return this.#with(operators.aggregate(this.#plan, by, columns, options));
  }

  /**
   * Adds columns with window functions, such as `"rank() over (order by amount desc)"`. Each `OVER` is
   * partitioned by the keys `by`. The rows of one key must fit into one task.
   */
  window<const By extends readonly Key[], C extends Expressions>(
    by: NamesIn<R, By>,
    columns: C,
    options: PartitionOptions = {},
  ): Table<Extended<R, C>> {
    return this.#with(operators.window(this.#plan, by, columns, options));
  }

  /**
   * Gives one row for each value of `by`, and a column for each value of `on`, as in
   * `pivot(["city"], "year", "sum(amount)")`. A column is named after its value, `NULL` gives `"NULL"`, and
   * an empty text `"(empty)"`.
   *
   * Without the option `values`, each job computes the cells first to find the columns, also for `schema` and
   * `explain`. It rejects with a `TypeError` if there are more than 1,000 values.
   *
   * @param cells An aggregate, or several by name, which give columns such as `2026_total`. A cell without
   * rows has the aggregate of none: 0 for a count, and `NULL` for a sum.
   */
  pivot<const By extends readonly (string | Expressions)[], const On extends Key>(
    by: NamesIn<R, By>,
    on: NameIn<R, On>,
    cells: Expression | Expressions,
    options: PivotOptions = {},
  ): Table<Grouped<R, By[number], Row>> {
    return this.#with(pivot(this.#plan, by, on, cells, options));
  }

  /**
   * Gives a row for each of some columns, with its `name` and its `value`, also if that is `NULL`. The other
   * columns are repeated.
   *
   * @param columns Their names, or those of all others, as in `{ except: ["id"] }`. They need a common type.
   */
  unpivot<
    const N extends readonly string[] = never,
    const Kept extends readonly string[] = never,
    Name extends string = "name",
    Value extends string = "value",
  >(
    columns: NamesIn<R, N> | { readonly except: NamesIn<R, Kept> },
    options: UnpivotOptions<Name, Value> = {},
  ): Table<
    Unpivoted<
      R,
      [Kept] extends [never] ? Without<R, N[number]> : Grouped<R, Kept[number], unknown>,
      Name,
      Value
    >
  > {
    return this.#with(operators.unpivot(this.#plan, columns, options));
  }

  /**
   * Gives a row for each item of a list, which takes the place of the list. The other columns are repeated.
   */
  explode<N extends string, KeepsEmpty extends boolean = false>(
    name: NameIn<R, N>,
    options: ExplodeOptions<KeepsEmpty> = {},
  ): Table<Exploded<R, N, KeepsEmpty>> {
    return this.#with(operators.explode(this.#plan, name, options));
  }

  /**
   * Keeps one of each set of equal rows. With keys, it keeps one whole row for each of their values, as in
   * `distinct(["user"], { order: { time: "desc" } })`. The result is not sorted.
   *
   * @param by One key or several. For whole rows, leave it out, or pass the options in its place.
   */
  distinct<const By extends readonly Key[], const N extends Key, const O extends SortOrder>(
    by: NamesIn<R, By> | NameIn<R, N> | PartitionOptions = {},
    options?: DistinctOptions<OrderIn<R, O>>,
  ): Table<R> {
    return this.#with(
      typeof by === "string" || by instanceof Sql || Array.isArray(by) || options !== undefined
        ? operators.distinctOn(this.#plan, by as Key | readonly Key[], options as DistinctOptions)
        : operators.distinct(this.#plan, by as PartitionOptions),
    );
  }

  /**
   * Joins the rows whose keys are equal; `NULL` equals nothing. A key with the same name on both sides
   * becomes one column. Other names must differ, unless there is a `suffix`. A side that turns out small is
   * sent to all workers. The planner chooses the order of a chain of joins, and tests later filters before
   * it.
   *
   * @param on With the option `where`, or in a cross join, it may be `[]`.
   */
  join<
    Right extends object,
    const On extends JoinKeys,
    How extends JoinKind = "inner",
    Suffix extends string = never,
  >(
    right: Table<Right>,
    on: JoinKeysIn<R, Right, On>,
    options: JoinOptions<How, Suffix> = {},
  ): Table<Joined<R, Right, Merged<On>, How, Suffix>> {
    checkArgument("Table.join", "right", right, TABLE);
    return this.#with(operators.join(this.#plan, right.#plan, on as On, options));
  }

  /**
   * Joins each row with the last right row at or before it, as in
   * `trades.joinAsof(prices, "time", { by: "symbol" })`. Neither side needs a sort. If several right rows
   * have that time, it takes any.
   *
   * @param on The column to compare, or `{ left_name: "right_name" }`. If both have one name, the result has
   * the left value.
   */
  joinAsof<
    Right extends object,
    const On extends string | Readonly<Record<string, string>>,
    const By extends JoinKeys = [],
    How extends "left" | "inner" = "left",
    Suffix extends string = never,
  >(
    right: Table<Right>,
    on: JoinKeysIn<R, Right, On>,
    options: AsofOptions<JoinKeysIn<R, Right, By>, How, Suffix> = {},
  ): Table<Joined<R, Right, Merged<On | By>, How, Suffix>> {
    checkArgument("Table.joinAsof", "right", right, TABLE);
    return this.#with(operators.joinAsof(this.#plan, right.#plan, on as On, options as AsofOptions));
  }

  /**
   * Sorts the rows by some keys, with nulls last by default. The methods that work row by row keep that
   * order, and so do `limit`, `offset`, `persist`, `toBag` and those that give or write rows.
   */
  sort<const O extends SortOrder>(order: OrderIn<R, O>, options: SortOptions = {}): Table<R> {
    return this.#with(operators.sort(this.#plan, order as O, options));
  }

  /** Keeps `count` rows: the first after a sort, and otherwise any. It reads few partitions beyond them. */
  limit(count: number): Table<R> {
    return this.#with(operators.slice("limit", this.#plan, count));
  }

  /** Leaves out `count` rows: the first after a sort, and otherwise any. */
  offset(count: number): Table<R> {
    return this.#with(operators.slice("offset", this.#plan, count));
  }

  /**
   * Keeps each row with the probability `size`, or with `{ rows: 100 }` that many, which must fit into one
   * task. The result is not sorted.
   *
   * The choice depends on the seed, the rows and their partitions, and not on later steps or on a task that
   * runs again. The partitions of files follow their sizes and `blockSize`, and those of a join also the
   * number of threads. For a choice by key alone, filter by `hash(id) % 100 < 5`.
   */
  sample(size: number | { readonly rows: number }, options: SampleOptions = {}): Table<R> {
    return this.#with(operators.sample(this.#plan, size, options));
  }

  /**
   * Adds the rows of other Tables, as SQL's `UNION ALL BY NAME` does: a column that one lacks is null there.
   */
  concat<Others extends readonly Table<object>[]>(
    ...others: Others
  ): Table<Combined<R, RowIn<Others[number]>>> {
    for (const other of others) checkArgument("Table.concat", "others", other, TABLE);
    return this.#with(operators.concat("concat", [this, ...others].map(planOf)));
  }

  /** Like {@linkcode Table.concat}, but keeps one of each set of equal rows. */
  union<Others extends readonly Table<object>[]>(
    ...others: Others
  ): Table<Combined<R, RowIn<Others[number]>>> {
    for (const other of others) checkArgument("Table.union", "others", other, TABLE);
    return this.#with(operators.concat("union", [this, ...others].map(planOf)));
  }

  /** Keeps the rows that `other` has too. Both need the same columns, in any order. `NULL` equals `NULL`. */
  intersect<Other extends object>(other: Table<Other>, options: SetOptions = {}): Table<Combined<R, Other>> {
    checkArgument("Table.intersect", "other", other, TABLE);
    return this.#with(operators.compared("intersect", this.#plan, other.#plan, options));
  }

  /** Keeps the rows that `other` lacks. Both need the same columns, in any order. `NULL` equals `NULL`. */
  except<Other extends object>(other: Table<Other>, options: SetOptions = {}): Table<Combined<R, Other>> {
    checkArgument("Table.except", "other", other, TABLE);
    return this.#with(operators.compared("except", this.#plan, other.#plan, options));
  }

  /**
   * Gives a row of statistics for each column: its name, type, counts, extremes, mean, standard deviation and
   * quartiles. None is an estimate; for that, a job reads the columns of numbers three times.
   */
  describe(): Table<ColumnStatistics> {
    return this.#with(statisticsPlan(this.#plan));
  }

  /**
   * Gives a row for each value of some columns, `NULL` included, with the number of its rows as `count`. The
   * most frequent come first, and equally frequent ones in ascending order.
   */
  valueCounts<const N extends readonly string[]>(
    ...columns: NamesIn<R, N>
  ): Table<With<Grouped<R, N[number], unknown>, { count: bigint }>> {
    return this.#with(valueCountsPlan(this.#plan, columns));
  }

  /** Returns a Bag of the rows, in their order. `T` is not checked against them. */
  toBag<T = R>(): Bag<T> {
    return bagOf(this.#submitter, this.#plan);
  }

  /**
   * Computes the rows, and keeps them on the workers for further jobs. They are spilled to disk like any
   * result, and computed again if their worker is lost.
   */
  async persist(options: JobOptions = {}): Promise<PersistedTable<R>> {
    const { plan, release } = await this.#run("persist", options, AS_TABLE, async (query) => {
      const rows = await storeResult(query, "persist", "persisted", false);
      await query.stages.job.checkRows();
      query.stages.job.disown(rows.stored.map(({ piece }) => piece));
      return rows;
    });
    const table = newTable<R>(this.#submitter, plan);
    return Object.assign(table, { release, [Symbol.dispose]: release });
  }

  /** Returns the SQL type of each column, such as `{ id: "BIGINT" }`. It reads no rows. */
  schema(options: Pick<JobOptions, "signal"> = {}): Promise<Record<string, string>> {
    return this.#run(
      "schema",
      options,
      AS_TABLE,
      (query) => Object.fromEntries(resultOf(query).schema.map(({ name, type }) => [name, type])),
    );
  }

  /** Returns a text that shows which files and columns a job would read, and where it moves rows. */
  explain(options: Pick<JobOptions, "signal"> = {}): Promise<string> {
    return this.#run("explain", options, AS_TABLE, explanationOf);
  }

  /** Returns the number of rows. */
  async count(options: JobOptions = {}): Promise<number> {
    const [row] = await this.aggregate([], { count: "count(*)" }).#rows("count", options);
    return Number(row?.["count"]);
  }

  /** Returns all rows. They must fit into this program's memory. `T` is not checked against them. */
  async toArray<T = R>(options: JobOptions = {}): Promise<T[]> {
    return await this.#rows("toArray", options) as T[];
  }

  /** Returns `count` rows, as `limit(count).toArray()` does. Default: 10. */
  async head(count: number = PREVIEW_ROWS, options: JobOptions = {}): Promise<R[]> {
    checkArgument("Table.head", "count", count, whole(0));
    return await this.limit(count).#rows("head", options) as R[];
  }

  /**
   * Prints `count` rows under the names and types of the columns, as an aligned table, or in Jupyter as HTML.
   * It reads as little as `limit` does, and cuts values after 48 characters. Default: 10.
   */
  async show(count: number = PREVIEW_ROWS, options: JobOptions = {}): Promise<void> {
    checkArgument("Table.show", "count", count, whole(0));
    await printPreview(await this.#preview(count, options));
  }

  /**
   * Returns all values of each column, by its name. They are those of `toArray`, but numbers are in a
   * `Float64Array` and `bigint`s in a `BigInt64Array`, unless one is `NULL` or needs more than 64 bits.
   */
  async toColumns<T = R>(options: JobOptions = {}): Promise<Columns<T>> {
    return await this.#run("toColumns", options, AS_OBJECTS, allColumns) as Columns<T>;
  }

  /**
   * Returns all rows in Arrow's IPC streaming format, for `tableFromIPC` of `apache-arrow` or for
   * `pyarrow.ipc.open_stream`. Workers download the npm package `@uwdata/flechette` at the first call.
   *
   * @throws {TypeError} If Arrow can't hold a type or a value exactly.
   */
  toArrow(options: JobOptions = {}): Promise<Uint8Array<ArrayBuffer>> {
    return this.#run("toArrow", options, { kind: "arrow" }, arrowStream);
  }

  /** Yields the rows, and fetches one partition at a time. Leaving the loop cancels the job. */
  async *values<T = R>(options: IterateOptions = {}): AsyncGenerator<T, undefined> {
    checkOptions("Table.values", options, ITERATE_OPTIONS);
    yield* iterateJob<T>(this.#submitter, options, async (job) => {
      const query = await checkQuery(job, this.#plan, "Table.values", AS_OBJECTS);
      return partitionRows(query.stages, await lastStage(query), options.prefetch ?? 8);
    });
  }

  /** Same as {@linkcode Table.values}, for `for await`. */
  [Symbol.asyncIterator](): AsyncGenerator<R, undefined> {
    return this.values();
  }

  /**
   * Writes a Parquet file for each partition that has rows, into a folder that all workers reach. At the end
   * they replace the parts of an earlier job. A job that fails leaves those as they were.
   *
   * @param folder With `singleFile`, the path of the file.
   * @throws {TypeError} If a column can't be written without loss, or the job would delete `part-*` files
   * that the option `overwrite` protects.
   */
  writeParquet(folder: string, options: WriteOptions & JobOptions = {}): Promise<Written> {
    return this.#write("writeParquet", "parquet", folder, options);
  }

  /** Like {@linkcode Table.writeParquet}, but writes CSV files. Decimals and times keep all their digits. */
  writeCsv(folder: string, options: Omit<WriteCsvOptions, "columns"> & JobOptions = {}): Promise<Written> {
    return this.#write("writeCsv", "csv", folder, options);
  }

  /** Like {@linkcode Table.writeCsv}, but writes JSON lines. */
  writeNdjson(folder: string, options: WriteTextOptions & JobOptions = {}): Promise<Written> {
    return this.#write("writeNdjson", "ndjson", folder, options);
  }

  #with<T extends object>(plan: Plan): Table<T> {
    return new Table(this.#submitter, plan);
  }

  #rows(method: string, options: JobOptions): Promise<Row[]> {
    return this.#run(
      method,
      options,
      AS_OBJECTS,
      async (query) => await allRows(query.stages, await lastStage(query)) as Row[],
    );
  }

  #preview(count: number, options: JobOptions): Promise<Preview> {
    const first = this.limit(Math.min(count + 1, Number.MAX_SAFE_INTEGER));
    return first.#run("show", options, AS_TABLE, (query) => previewOf(query, count));
  }

  async #write(
    method: string,
    format: "parquet" | "csv" | "ndjson",
    folder: string,
    options: object,
  ): Promise<Written> {
    const [ofJob, others] = separateOptions(`Table.${method}`, options);
    if ("columns" in others) throw wrongArgument(`Table.${method} has no option "columns". Use select`);
    const sink = sinkOf(format, folder, others);
    const use = { kind: "files", format, partitionBy: sink.options.partitionBy ?? [] } as const;
    return await this.#run(method, ofJob, use, async (query) => {
      const writer = writerOf(query.stages, await lastStage(query), resultOf(query).schema);
      return await writeOutput(query.stages.job, sink, writer);
    });
  }

  #run<R>(
    method: string,
    options: JobOptions,
    use: Use,
    run: (query: CheckedQuery) => R | Promise<R>,
  ): Promise<R> {
    const what = `Table.${method}`;
    return runJob(
      what,
      this.#submitter,
      options,
      async (job) => await run(await checkQuery(job, this.#plan, what, use)),
    );
  }
}

adviseAgainstSending(Table.prototype, "a Table is not a value; join it, or pass the result of its toArray()");

/** Validator for a Table. */
export const TABLE: Validator = {
  wanted: "a Table, such as readParquet(client, path)",
  accepts: (value) => value instanceof Table,
};

function resultOf({ steps }: CheckedQuery): Step {
  return steps.at(-1) as Step;
}

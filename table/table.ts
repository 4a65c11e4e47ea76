/**
 * `Table`: a lazy dataframe in partitions, whose steps DuckDB runs. This module checks the user's arguments,
 * and says which operator each method makes.
 */

import { type Bag, ITERATE_OPTIONS, type IterateOptions, PARTITIONS } from "../bag/bag.ts";
import type { Submitter } from "../client/client.ts";
import { fixedValue } from "../client/functions/function_source.ts";
import { withoutOptions } from "../client/submitter.ts";
import type { JobOptions } from "../collection/job.ts";
import { writeOutput, type Written } from "../collection/output.ts";
import { iterateJob, runJob, separateOptions } from "../collection/runs.ts";
import type { WriteCsvOptions, WriteOptions, WriteTextOptions } from "../formats/common/format.ts";
import {
  type Declared,
  declaredFields,
  PARQUET_COLUMNS,
  type ParquetType,
  type ParquetValue,
} from "../formats/common/parquet_columns.ts";
import { sinkOf } from "../formats/options.ts";
import { wrongArgument } from "../internal/errors.ts";
import { FUNCTION, listOf, oneOf, type Validator, whole } from "../internal/options/validators.ts";
import { adviseAgainstSending } from "../protocol/values/clone/error_hints.ts";
import { checkArgument, checkOptions, type Validators } from "../runtime/options/options.ts";
import {
  assignmentsOf,
  type Expressions,
  type JoinKeys,
  NAMES,
  pairsOf,
  type SortOrder,
  termsOf,
} from "./arguments.ts";
import { bagOf } from "./bags.ts";
import { lastStage } from "./build.ts";
import { explanationOf } from "./explanation.ts";
import { type CheckedQuery, checkQuery, type Plan } from "./plans.ts";
import { allRows, partitionRows, writerOf } from "./results.ts";
import { EXPRESSION, type Expression, NAME, partsOf } from "./sql.ts";
import type { Derived, JoinKind, Step, Use } from "./tasks/common/contract.ts";
import { sqlTypeOf } from "./tasks/common/sql_text.ts";

/** A row of a Table. The manual lists the JavaScript type of each SQL type. */
export type Row = Record<string, unknown>;

/** Options of the methods that move rows between partitions. */
export interface PartitionOptions {
  /** Shuffles the rows into this many partitions. Default: the number follows their bytes. */
  partitions?: number;
}

/** Options of {@linkcode Table.join}. */
export interface JoinOptions extends PartitionOptions {
  /** The kind of join, as in SQL. `"semi"` and `"anti"` give only the left columns. Default: `"inner"`. */
  how?: JoinKind;
}

/** Options of {@linkcode Table.sort}. */
export interface SortOptions extends PartitionOptions {
  /** Keeps only this many first rows, which needs no shuffle. They must fit into one task. Default: all. */
  limit?: number;
}

/** A Table whose rows are stored on the workers; see {@linkcode Table.persist}. */
export interface PersistedTable extends Table, Disposable {
  /** Frees the rows, as `using` does. This Table, and those made from it, can't be run afterwards. */
  release(): void;
}

const PARTITION_OPTIONS: Validators<PartitionOptions> = { partitions: PARTITIONS };
const JOIN_OPTIONS: Validators<JoinOptions> = {
  ...PARTITION_OPTIONS,
  how: oneOf("inner", "left", "full", "semi", "anti"),
};
const SORT_OPTIONS: Validators<SortOptions> = { ...PARTITION_OPTIONS, limit: whole(0) };
const ARGUMENTS = listOf("expressions", EXPRESSION, 0, 1000);

const AS_TABLE: Use = { kind: "table" };
const AS_OBJECTS: Use = { kind: "javascript" };

/** Creates a Table that no method of another has made. */
export let newTable: (submitter: Submitter, plan: Omit<Plan, "inputs" | "pure"> & Partial<Plan>) => Table;
/** Returns how a Table is made. */
export let planOf: (table: Table) => Plan;

/**
 * Rows with typed columns, in partitions, which workers process with DuckDB. Make one with `readParquet`,
 * `readCsv`, `readNdjson`, `fromBag` or `query`.
 *
 * Methods that return a Table only describe work. The others run a job, which first checks all expressions,
 * and rejects with a `TypeError` if one is wrong or would act by partition. The result is that of one DuckDB.
 * Rows have an order only after {@linkcode Table.sort}.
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
export class Table implements AsyncIterable<Row> {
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
  }

  /** Tells a Table from other objects. */
  get [Symbol.toStringTag](): "Table" {
    return "Table";
  }

  /** Keeps the rows for which `condition` is true. */
  filter(condition: Expression): Table {
    checkArgument("Table.filter", "condition", condition, EXPRESSION);
    return this.#then(
      "filter",
      (formulaOf) => ({ kind: "filter", condition: formulaOf(partsOf(condition)) }),
    );
  }

  /**
   * Keeps only these columns. A string is the name of a column, and an object computes columns, as in
   * `select("id", { gross: "net * 1.2" })`.
   */
  select(...columns: readonly (string | Expressions)[]): Table {
    const assignments = assignmentsOf("Table.select", columns, { allowsNames: true });
    if (columns.every((one) => typeof one !== "string" && Object.keys(one).length === 0)) {
      throw wrongArgument("Table.select needs at least one column");
    }
    return this.#then(
      "select",
      (formulaOf) => ({ kind: "select", columns: assignments(formulaOf), keepsOthers: false }),
    );
  }

  /**
   * Adds columns, or replaces those of the same names. In an expression, such a name means the old column.
   */
  withColumns(columns: Expressions): Table {
    const assignments = assignmentsOf("Table.withColumns", [columns]);
    return this.#then(
      "withColumns",
      (formulaOf) => ({ kind: "select", columns: assignments(formulaOf), keepsOthers: true }),
    );
  }

  /**
   * Adds or replaces a column that a synchronous function computes for each row, as in
   * `derive("host", "string", ["url"], (url: string) => new URL(url).host)`. The function is sent as for
   * `Client.submit`. It is not called if the job does not need the column.
   *
   * @param type The type of its results, as in the option `columns` of a Bag's `writeParquet`. A result that
   * does not fit fails the job. With `?`, it may be `null` or `undefined`.
   * @param inputs An expression for each of its arguments. SQL's `NULL` is passed as `null`.
   * @throws {FunctionSourceError} If `fn` can't be sent.
   */
  derive<const T extends ParquetType, Args extends unknown[]>(
    name: string,
    type: T,
    inputs: readonly Expression[],
    fn: (...values: Args) => ParquetValue<T> | (null extends ParquetValue<T> ? undefined : never),
  ): Table {
    const what = "Table.derive";
    checkArgument(what, "name", name, NAME);
    checkArgument(what, "type", type, PARQUET_COLUMNS.parts as Validator);
    checkArgument(what, "inputs", inputs, ARGUMENTS);
    checkArgument(what, "fn", fn, FUNCTION);
    const [declared, expressions] = [declaredFields({ type })[0]?.type as Declared, [...inputs]];
    const column = { name, type: sqlTypeOf(declared) };
    const derived = { type: declared, fn: fixedValue(fn, Table.prototype.derive) as Derived["fn"] };
    return this.#then(
      "derive",
      (formulaOf) => ({ kind: "derive", column, inputs: expressions.map(partsOf).map(formulaOf) }),
      { derived },
    );
  }

  /**
   * Gives one row for each value of the columns `by`, with these and `columns`, as SQL's `GROUP BY` does.
   * Without keys, it gives one row for all.
   */
  aggregate(by: readonly string[], columns: Expressions, options: PartitionOptions = {}): Table {
    return this.#byKey("aggregate", by, columns, options);
  }

  /**
   * Adds columns with window functions, such as `"rank() over (order by amount desc)"`. Each `OVER` is
   * partitioned by the columns `by`. The rows of one key must fit into one task.
   */
  window(by: readonly string[], columns: Expressions, options: PartitionOptions = {}): Table {
    return this.#byKey("window", by, columns, options);
  }

  /** Keeps one of each set of equal rows. */
  distinct(options: PartitionOptions = {}): Table {
    checkOptions("Table.distinct", options, PARTITION_OPTIONS);
    return this.#then("distinct", () => ({ kind: "distinct" }), { partitions: options.partitions });
  }

  /**
   * Joins the rows whose keys are equal; `NULL` equals nothing. A key with the same name on both sides
   * becomes one column, and other names must differ. A side that turns out small is sent to all workers.
   * The planner chooses the order of a chain of joins, and tests later filters before it.
   */
  join(right: Table, on: JoinKeys, options: JoinOptions = {}): Table {
    checkArgument("Table.join", "right", right, TABLE);
    const pairs = pairsOf("Table.join", on);
    checkOptions("Table.join", options, JOIN_OPTIONS);
    const { how = "inner", partitions } = options;
    return this.#then("join", () => ({ kind: "join", on: pairs, how }), {
      partitions,
      inputs: [this.#plan, right.#plan],
    });
  }

  /**
   * Sorts the rows by some columns, with nulls last by default. `filter`, `select`, `withColumns`, `derive`,
   * `limit`, `persist`, `toBag` and the methods that give or write rows keep that order.
   */
  sort(order: SortOrder, options: SortOptions = {}): Table {
    const terms = termsOf("Table.sort", order);
    checkOptions("Table.sort", options, SORT_OPTIONS);
    const { limit, partitions } = options;
    if (limit !== undefined && partitions !== undefined) {
      throw wrongArgument('Table.sort takes the option "limit" or "partitions", not both');
    }
    return this.#then("sort", () => ({ kind: "sort", order: terms, ...limit !== undefined && { limit } }), {
      partitions,
    });
  }

  /** Keeps `count` rows: the first after a sort, and otherwise any. It reads few partitions beyond them. */
  limit(count: number): Table {
    checkArgument("Table.limit", "count", count, whole(0));
    return this.#then("limit", () => ({ kind: "limit", count }));
  }

  /**
   * Adds the rows of other Tables, as SQL's `UNION ALL BY NAME` does: a column that one lacks is null there.
   */
  concat(...others: readonly Table[]): Table {
    for (const other of others) checkArgument("Table.concat", "others", other, TABLE);
    return this.#then("concat", () => ({ kind: "concat" }), {
      inputs: [this, ...others].map((table) => table.#plan),
    });
  }

  /** Returns a Bag of the rows, in their order. `T` is not checked against them. */
  toBag<T = Row>(): Bag<T> {
    return bagOf(this.#submitter, this.#plan);
  }

  /**
   * Computes the rows, and keeps them on the workers for further jobs. They are spilled to disk like any
   * result, and computed again if their worker is lost.
   */
  async persist(options: JobOptions = {}): Promise<PersistedTable> {
    const { stored, result: { schema, approximate, isOrdered }, history, isImpure } = await this.#run(
      "persist",
      options,
      AS_TABLE,
      async (query) => {
        const { stages } = query;
        // These pieces must be its own, even if it is a persisted Table already.
        const { stored } = await stages.measured(
          { ...await lastStage(query), stored: undefined },
          "persist",
          false,
        );
        await stages.job.checkRows();
        stages.job.disown(stored.map(({ piece }) => piece));
        return {
          stored,
          result: resultOf(query),
          history: stages.job.history,
          isImpure: stages.isImpure,
        };
      },
    );
    let isReleased = false;
    const release = () => {
      isReleased = true;
      for (const { piece } of stored) piece.release();
    };
    const table = newTable(this.#submitter, {
      method: "persisted",
      origin: () => ({ kind: "given", schema, approximate, isOrdered }),
      build(stages) {
        if (isReleased) throw wrongArgument("Cannot run a Table whose persisted rows have been released");
        stages.job.inherit(history);
        stages.isImpure ||= isImpure;
        return stages.readingStored("persisted", stored);
      },
    });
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
  async toArray<T = Row>(options: JobOptions = {}): Promise<T[]> {
    return await this.#rows("toArray", options) as T[];
  }

  /** Yields the rows, and fetches one partition at a time. Leaving the loop cancels the job. */
  async *values<T = Row>(options: IterateOptions = {}): AsyncGenerator<T, undefined> {
    checkOptions("Table.values", options, ITERATE_OPTIONS);
    yield* iterateJob<T>(this.#submitter, options, async (job) => {
      const query = await checkQuery(job, this.#plan, "Table.values", AS_OBJECTS);
      return partitionRows(query.stages, await lastStage(query), options.prefetch ?? 8);
    });
  }

  /** Same as {@linkcode Table.values}, for `for await`. */
  [Symbol.asyncIterator](): AsyncGenerator<Row, undefined> {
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

  /** Returns a Table that is made from this one, unless `more` names other inputs. */
  #then(method: string, origin: Plan["origin"], more: Partial<Plan> = {}): Table {
    return new Table(this.#submitter, { method: `Table.${method}`, inputs: [this.#plan], origin, ...more });
  }

  #byKey(
    kind: "aggregate" | "window",
    given: readonly string[],
    columns: Expressions,
    options: PartitionOptions,
  ): Table {
    const what = `Table.${kind}`;
    checkArgument(what, "by", given, NAMES);
    const [by, assignments] = [[...given], assignmentsOf(what, [columns])];
    if (by.length + Object.keys(columns).length === 0) {
      throw wrongArgument(`${what} needs at least one column`);
    }
    checkOptions(what, options, PARTITION_OPTIONS);
    return this.#then(kind, (formulaOf) => ({ kind, by, columns: assignments(formulaOf) }), {
      partitions: options.partitions,
    });
  }

  #rows(method: string, options: JobOptions): Promise<Row[]> {
    return this.#run(
      method,
      options,
      AS_OBJECTS,
      async (query) => await allRows(query.stages, await lastStage(query)) as Row[],
    );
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

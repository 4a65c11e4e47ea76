/** The functions that make a Bag from values or files. */

import { withOwnClasses } from "../../client/functions/registered_classes.ts";
import type { Submitter } from "../../client/client.ts";
import { checkOptions, listFrom, type Validators } from "../../runtime/options/options.ts";
import { type Bag, newBag, PARTITIONS } from "./bag.ts";
import type {
  Columns,
  PathOf,
  ReadCsvOptions,
  ReadNdjsonOptions,
  ReadParquetOptions,
  ReadTextOptions,
  RowOf,
  Source,
} from "../formats/common/format.ts";
import { sourceOf } from "../formats/options.ts";
import type { ParquetColumns, ParquetRow } from "../formats/common/parquet_columns.ts";
import { located, type Origin, sliceOf } from "../formats/common/row_places.ts";
import { boundsOf } from "../common/shuffle.ts";
import { submitterOf } from "../common/submitter.ts";
import { stageOf } from "./stages.ts";
import { chunksOfRows, pieceOf } from "../common/tasks/pieces.ts";

/**
 * Files: a path, glob, folder or URL (`https:`, `s3:`), or several. A relative path starts at this program's
 * working directory. Workers must be able to read them.
 */
export type Paths = string | readonly string[];

/** Options of {@linkcode from}. */
export interface FromOptions {
  /** Number of partitions. Default: one for each item, but at most 32. */
  partitions?: number;
}

const FROM_OPTIONS: Validators<FromOptions> = { partitions: PARTITIONS };
const DEFAULT_PARTITIONS_MAX = 32;
const ITEMS: Origin = { path: "the items of from()", unit: "index" };

/**
 * Returns a Bag of copies of `items`. They travel through the scheduler with each job, so read large data
 * from files instead.
 *
 * ```ts
 * import { Client } from "jsr:@dask/distributed";
 * import { from } from "jsr:@dask/distributed/bag";
 *
 * await using client = await Client.connect();
 * console.log(await from(client, [1, 2, 3]).map((x) => x * x).toArray()); // [ 1, 4, 9 ]
 * ```
 *
 * @param client A client, or the result of `client.with(options)`.
 * @throws {SerializationError} If an item can't be serialized.
 */
export function from<T>(client: Submitter, items: Iterable<T>, options: FromOptions = {}): Bag<T> {
  const submitter = submitterOf("from", client);
  checkOptions("from", options, FROM_OPTIONS);
  const rows = listFrom("from", "an array or another iterable of items", items);
  const { partitions = Math.min(Math.max(rows.length, 1), DEFAULT_PARTITIONS_MAX) } = options;
  const own = [...rows];
  const all = located(own, (index) => [ITEMS, index]);
  const bounds = boundsOf(0, rows.length, partitions);
  const runs = bounds.slice(1).map((end, i) => sliceOf(all, bounds[i] as number, end));
  const pieces = withOwnClasses(() => runs.map((run) => pieceOf(chunksOfRows(run))));
  const counts = runs.map(({ length }, i) => ({ rows: length, bytes: pieces[i]?.length ?? 0 }));
  const stage = { ...stageOf("from", pieces.map((piece) => ({ pieces: [piece] }))), counts };
  return newBag(submitter, () => stage, own);
}

/**
 * Returns a Bag of the lines of text files, without their line breaks.
 *
 * ```ts
 * // needs --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { readText } from "jsr:@dask/distributed/bag";
 *
 * await using client = await Client.connect();
 * const path = await Deno.makeTempFile();
 * await Deno.writeTextFile(path, "one\ntwo\n");
 * console.log(await readText(client, path).toArray()); // [ "one", "two" ]
 * await Deno.remove(path);
 * ```
 */
export function readText<const P extends true | string>(
  client: Submitter,
  paths: Paths,
  options: ReadTextOptions & { readonly includePath: P },
): Bag<{ line: string } & PathOf<P>>;
/** Without `includePath`, each row is the line itself. */
export function readText(client: Submitter, paths: Paths, options?: ReadTextOptions): Bag<string>;
export function readText(client: Submitter, paths: Paths, options: ReadTextOptions = {}): Bag<unknown> {
  return read("readText", client, sourceOf("text", paths, options));
}

/**
 * Returns a Bag of some properties of the objects in files with one JSON value per line. A row is bad if a
 * value does not have the type of its column. Decimals and times keep all their digits.
 */
export function readNdjson<const C extends ParquetColumns, const P extends boolean | string = false>(
  client: Submitter,
  paths: Paths,
  options: ReadNdjsonOptions<C> & { readonly columns: C; readonly includePath?: P | undefined },
): Bag<ParquetRow<C> & PathOf<P>>;
/**
 * Returns a Bag of the values in files with one JSON value per line. `T` is not checked against them.
 *
 * ```ts
 * // needs --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { readNdjson } from "jsr:@dask/distributed/bag";
 *
 * await using client = await Client.connect();
 * const path = await Deno.makeTempFile();
 * await Deno.writeTextFile(path, '{"id": 1}\n{"id": 2}\n');
 * console.log(await readNdjson<{ id: number }>(client, path).map((row) => row.id).toArray()); // [ 1, 2 ]
 * await Deno.remove(path);
 * ```
 */
export function readNdjson<T = unknown>(client: Submitter, paths: Paths, options?: ReadTextOptions): Bag<T>;
export function readNdjson(client: Submitter, paths: Paths, options: ReadNdjsonOptions = {}): Bag<unknown> {
  return read("readNdjson", client, sourceOf("ndjson", paths, options));
}

/**
 * Returns a Bag of the elements of files that are one JSON array each, of at most 128 MiB. `T` is not checked
 * against them.
 *
 * ```ts
 * // needs --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { readJson } from "jsr:@dask/distributed/bag";
 *
 * await using client = await Client.connect();
 * const path = await Deno.makeTempFile();
 * await Deno.writeTextFile(path, '[{"id": 1}, {"id": 2}]');
 * console.log(await readJson(client, path).count()); // 2
 * await Deno.remove(path);
 * ```
 */
export function readJson<T = unknown>(
  client: Submitter,
  paths: Paths,
  options: ReadTextOptions = {},
): Bag<T> {
  return read("readJson", client, sourceOf("json", paths, options));
}

/**
 * Returns a Bag of the records of CSV files, with the named columns in their types.
 *
 * ```ts
 * // needs --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { readCsv } from "jsr:@dask/distributed/bag";
 *
 * await using client = await Client.connect();
 * const path = await Deno.makeTempFile();
 * await Deno.writeTextFile(path, "city,amount\nOslo,3\n");
 * const sales = readCsv(client, path, { columns: { amount: "number" } });
 * console.log(await sales.toArray()); // [ { amount: 3 } ]
 * await Deno.remove(path);
 * ```
 */
export function readCsv<const C extends Columns, const P extends boolean | string = false>(
  client: Submitter,
  paths: Paths,
  options: ReadCsvOptions<C> & { readonly columns: C; readonly includePath?: P | undefined },
): Bag<RowOf<C> & PathOf<P>>;
/** Returns a Bag of the records of CSV files, with all fields as strings. */
export function readCsv(
  client: Submitter,
  paths: Paths,
  options?: ReadCsvOptions & { readonly columns?: undefined },
): Bag<Record<string, string>>;
export function readCsv(client: Submitter, paths: Paths, options: ReadCsvOptions = {}): Bag<unknown> {
  return read("readCsv", client, sourceOf("csv", paths, options));
}

/**
 * Returns a Bag of the rows of Parquet files. Only the named columns are read.
 *
 * ```ts
 * // needs --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { from, readParquet } from "jsr:@dask/distributed/bag";
 *
 * await using client = await Client.connect();
 * const folder = await Deno.makeTempDir();
 * await from(client, [{ city: "Oslo", amount: 3 }]).writeParquet(folder);
 * const sales = readParquet(client, folder, { columns: { city: "string" } });
 * console.log(await sales.toArray()); // [ { city: "Oslo" } ]
 * await Deno.remove(folder, { recursive: true });
 * ```
 */
export function readParquet<const C extends ParquetColumns, const P extends boolean | string = false>(
  client: Submitter,
  paths: Paths,
  options: ReadParquetOptions<C> & { readonly columns: C; readonly includePath?: P | undefined },
): Bag<ParquetRow<C> & PathOf<P>>;
/** Returns a Bag of the rows of Parquet files, with all columns. `T` is not checked against them. */
export function readParquet<T = Record<string, unknown>>(
  client: Submitter,
  paths: Paths,
  options?: ReadParquetOptions & { readonly columns?: undefined },
): Bag<T>;
export function readParquet(client: Submitter, paths: Paths, options: ReadParquetOptions = {}): Bag<unknown> {
  return read("readParquet", client, sourceOf("parquet", paths, options));
}

function read<T>(name: string, client: Submitter, source: Source): Bag<T> {
  return newBag(submitterOf(name, client), async (job) => {
    const { packs, size } = await job.plan(source);
    return { ...stageOf(name, packs.map((pack) => ({ pack }))), size };
  });
}

/** Writes the rows of a pass as files. DuckDB encodes Parquet, and the Bag's writers encode text. */

import { createReadStream, rmSync, statSync } from "node:fs";
import type { ColumnValues, Destination, Part, PartFile } from "../../formats/common/format.ts";
import { folderOf } from "../../formats/hive.ts";
import { EMPTY_PART, splitUrl } from "../../formats/manifest.ts";
import { checkOwner } from "../../formats/output_folder.ts";
import { partName, stageFile, suffixOf, writePart, writeSingleFile } from "../../formats/write.ts";
import { joinUrl } from "../../../storage/storage.ts";
import type { Schema } from "./common/contract.ts";
import {
  emptyQuery,
  identifier,
  literal,
  named,
  replaceInType,
  RESERVED,
  select,
} from "./common/sql_text.ts";
import { PieceFiles } from "./engine/pieces.ts";
import { rowsIn, storeQuery } from "./engine/rows.ts";
import type { Session } from "./engine/session.ts";

/** With `partitionBy`: the column with the position of a row. */
const POSITION = `${RESERVED}position`;

/** The size of the chunks in which a file is read for its upload. */
const UPLOAD_BYTES = 1024 * 1024;

/** A temporary Parquet file. */
interface Encoded {
  readonly path: string;
  readonly rows: number;
}

/**
 * Writes the rows of a query as the part at `index`. For `singleFile`, it only stages them as a piece for
 * {@linkcode writeAllRows}.
 */
export async function writeRows(
  session: Session,
  query: string,
  destination: Destination,
  index: number,
): Promise<Part> {
  await checkOwner(destination);
  const [{ sink }, schema] = [destination, await session.describe(query)];
  if (sink.options.singleFile) {
    const piece = await (await PieceFiles.of(session, schema)).write(query);
    return partOf([await upload(destination, piece, `rows/${index}`, sink.path)], 0);
  }
  const part = sink.format === "parquet"
    ? await writeParquet(session, query, schema, destination, index)
    : await writePart(withColumns(destination, schema), index, await textRows(session, query, destination));
  // NDJSON has no columns apart from its rows.
  if (part.rows > 0 || index > 0 || sink.format === "ndjson") return part;
  return { ...part, empty: await writeEmptyPart(session, schema, destination) };
}

/** Writes the rows of a query as the one file of an output, even if there are none. */
export async function writeAllRows(session: Session, query: string, destination: Destination): Promise<Part> {
  const [{ sink }, schema] = [destination, await session.describe(query)];
  const [, name] = splitUrl(sink.path);
  if (sink.format !== "parquet") {
    const rows = await textRows(session, query, destination);
    return await writeSingleFile(withColumns(destination, schema), name, rows);
  }
  const { path, rows } = await encodeParquet(session, query, schema);
  return partOf([await upload(destination, path, name, sink.path)], rows);
}

async function writeEmptyPart(
  session: Session,
  schema: Schema,
  destination: Destination,
): Promise<PartFile | undefined> {
  const { sink } = destination;
  const path = joinUrl(sink.path, EMPTY_PART + suffixOf(sink));
  const file = { ...sink, path, options: { ...sink.options, partitionBy: undefined } };
  return (await writeAllRows(session, emptyQuery(schema), { ...destination, sink: file })).files[0];
}

/** Gives a CSV file its header, also if it has no rows, and keeps the order of names such as "2024". */
function withColumns(destination: Destination, schema: Schema): Destination {
  const { sink } = destination;
  if (sink.format !== "csv") return destination;
  return {
    ...destination,
    sink: { ...sink, options: { ...sink.options, columns: schema.map(({ name }) => name) } },
  };
}

async function textRows(
  session: Session,
  query: string,
  { sink }: Destination,
): Promise<AsyncIterable<unknown[]>> {
  const table = await storeQuery(session, query);
  return rowsIn(session, table, (name) => sink.options.partitionBy?.includes(name) ? "values" : "text");
}

async function writeParquet(
  session: Session,
  query: string,
  schema: Schema,
  destination: Destination,
  index: number,
): Promise<Part> {
  const { sink } = destination;
  const { partitionBy = [] } = sink.options;
  const columns = schema.filter(({ name }) => !partitionBy.includes(name));
  const folderTypes = new Map<string, keyof ColumnValues>();
  const folders = partitionBy.length === 0
    ? [["", query]]
    : byFolder(session, query, partitionBy, folderTypes);
  const files: PartFile[] = [];
  const rounds = new Map<string, number>();
  let total = 0;
  for await (const [folder = "", own = ""] of folders) {
    const { path: local, rows } = await encodeParquet(session, own, columns);
    if (rows === 0) continue;
    const round = rounds.get(folder) ?? 0;
    const path = folder + partName(sink, index, round);
    files.push(await upload(destination, local, path, joinUrl(sink.path, path)));
    rounds.set(folder, round + 1);
    total += rows;
  }
  return { ...partOf(files, total), folderTypes: [...folderTypes] };
}

/**
 * Yields each folder of the output, such as `year=2024/`, with the query for its rows. DuckDB's
 * `PARTITION_BY` would lose their order when memory is short.
 */
async function* byFolder(
  session: Session,
  query: string,
  partitionBy: readonly string[],
  folderTypes: Map<string, keyof ColumnValues>,
): AsyncGenerator<[folder: string, query: string]> {
  const keys = [...new Set(partitionBy)].map(identifier).join(", ");
  const table = await storeQuery(
    session,
    `select * replace (row_number() over () as ${POSITION})
      from (select *, row_number() over () as ${POSITION} from (${query}) order by ${keys}, ${POSITION})`,
  );
  const ranges = await storeQuery(
    session,
    `select ${keys}, [min(${POSITION}), max(${POSITION})] as ${POSITION} from ${table} group by ${keys}`,
  );
  // All are read first, because another statement would end their stream.
  for (const row of (await Array.fromAsync(rowsIn(session, ranges))).flat()) {
    const names = partitionBy.map((name) => {
      const [folder, type] = folderOf(name, row[name]);
      if (type !== undefined) folderTypes.set(name, type);
      return `${folder}/`;
    });
    const [first, last] = row[POSITION] as bigint[];
    yield [names.join(""), `from ${table} where ${POSITION} between ${first} and ${last}`];
  }
}

/** Writes some columns of a query as a temporary Parquet file. */
async function encodeParquet(session: Session, query: string, columns: Schema): Promise<Encoded> {
  const items = columns.map(({ name, type }) => named(`${identifier(name)}::${writtenType(type)}`, name));
  const path = session.newPath();
  // Bloom filters would take a quarter of the time.
  const [[rows] = []] = await session.rows(
    `copy (${select(items)} from (${query})) to ${literal(path)} (format parquet, write_bloom_filter false)`,
  );
  return { path, rows: Number(rows) };
}

/**
 * Returns a type that DuckDB writes correctly. It would write integers of 128 bits, such as a sum, as
 * doubles, and a null array of fixed size with invalid levels. Parquet has only lists anyway.
 */
function writtenType(type: string): string {
  return replaceInType(replaceInType(type, /\bU?HUGEINT\b/g, "DECIMAL(38,0)"), /\[\d+\]/g, "[]");
}

/**
 * Moves a temporary file to the staging folder.
 *
 * @param like The file that it will replace.
 */
async function upload(
  destination: Destination,
  local: string,
  path: string,
  like: string,
): Promise<PartFile> {
  const file = await stageFile(destination, path, createReadStream(local, { highWaterMark: UPLOAD_BYTES }), {
    like,
    size: statSync(local).size,
  });
  rmSync(local);
  return file;
}

function partOf(files: PartFile[], rows: number): Part {
  return { files, rows, unseen: [], folderTypes: [] };
}

/** Writes the rows of a pass as files. DuckDB encodes Parquet, and the Bag's writers encode text. */

import { createReadStream, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { ColumnValues, Destination, Part, PartFile } from "../../formats/common/format.ts";
import { folderOf } from "../../formats/hive.ts";
import { EMPTY_PART, splitUrl } from "../../formats/manifest.ts";
import { checkOwner } from "../../formats/output_folder.ts";
import { partName, stageFile, suffixOf, writePart, writeSingleFile } from "../../formats/write.ts";
import { joinUrl } from "../../storage/storage.ts";
import type { Schema } from "./common/contract.ts";
import { identifier, literal, named, replaceInType, RESERVED, select } from "./common/sql_text.ts";
import { writeDatabase } from "./engine/pieces.ts";
import { rowsIn } from "./engine/rows.ts";
import type { Session } from "./engine/session.ts";

/** With `partitionBy`: the column with the number of a row's folder. */
const FOLDER = `${RESERVED}folder`;

/**
 * Writes a temporary table as the part at `index`. For `singleFile`, it only stores the rows for
 * {@linkcode writeAllRows}.
 */
export async function writeRows(
  session: Session,
  table: string,
  destination: Destination,
  index: number,
): Promise<Part> {
  await checkOwner(destination);
  const { sink } = destination;
  if (sink.options.singleFile) {
    const local = await writeDatabase(session, `from ${table}`, { rows: 0, bytes: 0 });
    const file = await upload(destination, local, `rows/${index}`, sink.path);
    return { files: [file], rows: 0, unseen: [], folderTypes: [] };
  }
  const [schema, rows] = [await session.describe(table), await countOf(session, table)];
  if (rows === 0) {
    // NDJSON has no columns apart from its rows.
    const isWanted = index === 0 && sink.format !== "ndjson";
    const empty = isWanted ? await writeEmptyPart(session, table, destination) : undefined;
    return { files: [], empty, rows, unseen: [], folderTypes: [] };
  }
  if (sink.format !== "parquet") {
    return await writePart(withColumns(destination, schema), index, textRows(session, table, destination));
  }
  const folderTypes = new Map<string, keyof ColumnValues>();
  const files: PartFile[] = [];
  const locals = await encodeParquet(session, table, schema, sink.options.partitionBy, folderTypes);
  for (const [folder, own] of Map.groupBy(locals, ([folder]) => folder)) {
    for (const [round, [, local]] of own.entries()) {
      const path = folder + partName(sink, index, round);
      files.push(await upload(destination, local, path, joinUrl(sink.path, path)));
    }
  }
  return { files, rows, unseen: [], folderTypes: [...folderTypes] };
}

/** Writes a temporary table as the one file of an output, even if it has no rows. */
export async function writeAllRows(session: Session, table: string, destination: Destination): Promise<Part> {
  const [{ sink }, schema] = [destination, await session.describe(table)];
  const [, name] = splitUrl(sink.path);
  if (sink.format !== "parquet") {
    return await writeSingleFile(
      withColumns(destination, schema),
      name,
      textRows(session, table, destination),
    );
  }
  const [[, local = ""] = []] = await encodeParquet(session, table, schema);
  const file = await upload(destination, local, name, sink.path);
  return { files: [file], rows: await countOf(session, table), unseen: [], folderTypes: [] };
}

async function writeEmptyPart(
  session: Session,
  table: string,
  destination: Destination,
): Promise<PartFile | undefined> {
  const { sink } = destination;
  const path = joinUrl(sink.path, EMPTY_PART + suffixOf(sink));
  const file = { ...sink, path, options: { ...sink.options, partitionBy: undefined } };
  return (await writeAllRows(session, table, { ...destination, sink: file })).files[0];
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

function textRows(session: Session, table: string, { sink }: Destination): AsyncIterable<unknown[]> {
  return rowsIn(session, table, (name) => sink.options.partitionBy?.includes(name) ? "values" : "text");
}

/**
 * Writes temporary Parquet files. Returns the folder of each in the output, such as `year=2024/`, and its
 * path.
 */
async function encodeParquet(
  session: Session,
  table: string,
  schema: Schema,
  partitionBy: readonly string[] = [],
  folderTypes = new Map<string, keyof ColumnValues>(),
): Promise<[folder: string, path: string][]> {
  // DuckDB would write these as doubles. A sum of integers is one.
  const items = schema.filter(({ name }) => !partitionBy.includes(name))
    .map(({ name, type }) =>
      named(`${identifier(name)}::${replaceInType(type, /\bU?HUGEINT\b/g, "DECIMAL(38,0)")}`, name)
    );
  const path = session.newPath();
  if (partitionBy.length === 0) {
    await session.script([`copy (${select(items)} from ${table}) to ${literal(path)} (format parquet)`]);
    return [["", path]];
  }
  const [folders, keys] = [session.newName(), [...new Set(partitionBy)].map(identifier)];
  const matches = keys.map((key) => `${table}.${key} is not distinct from ${folders}.${key}`).join(" and ");
  await session.script([
    `create temp table ${folders} as select *, (row_number() over ())::integer as ${FOLDER}
      from (select distinct ${keys.join(", ")} from ${table})`,
    `copy (${select([...items, FOLDER])} from ${table} join ${folders} on ${matches} order by ${table}.rowid)
      to ${literal(path)} (format parquet, partition_by (${FOLDER}))`,
  ]);
  const files: [string, string][] = [];
  for await (const rows of rowsIn(session, folders)) {
    for (const row of rows) {
      const names = partitionBy.map((name) => {
        const [folder, type] = folderOf(name, row[name]);
        if (type !== undefined) folderTypes.set(name, type);
        return `${folder}/`;
      });
      const local = join(path, `${FOLDER}=${row[FOLDER]}`);
      for (const file of readdirSync(local).sort()) files.push([names.join(""), join(local, file)]);
    }
  }
  return files;
}

/** @param like The file that it will replace. */
function upload(destination: Destination, local: string, path: string, like: string): Promise<PartFile> {
  return stageFile(destination, path, createReadStream(local), { like, size: statSync(local).size });
}

async function countOf(session: Session, table: string): Promise<number> {
  return Number((await session.rows(`select count(*) from ${table}`))[0]?.[0]);
}

/**
 * Reads the splits of CSV and NDJSON files. DuckDB can't read a range of bytes, so a split is copied to a
 * temporary file. If one of its records is not plain (`plain_records.ts`), the Bag's reader takes the split.
 */

import { Buffer, isUtf8 } from "node:buffer";
import { closeSync, openSync, rmSync, writeFileSync } from "node:fs";
import { checkTask } from "../../../common/tasks/checks.ts";
import { parseType } from "../../../formats/common/columns.ts";
import type { Source, Split } from "../../../formats/common/format.ts";
import type { Declared, Field } from "../../../formats/common/parquet_columns.ts";
import { BadFileError } from "../../../formats/common/reader.ts";
import type { TextLayout } from "../../../formats/common/text_file.ts";
import { TextSplit } from "../../../formats/common/text_split.ts";
import { BadRowError } from "../../../formats/common/writer.ts";
import { csvLayout } from "../../../formats/csv/csv_layout.ts";
import { csvColumnsOf, csvFinderOf } from "../../../formats/csv/csv_reader.ts";
import { jsonFieldsOf } from "../../../formats/json_columns.ts";
import { lineFinderOf } from "../../../formats/lines.ts";
import { readSplit } from "../../../formats/read.ts";
import { sourceFiles } from "../../../formats/source_files.ts";
import { Storage } from "../../../../storage/storage.ts";
import type { Schema } from "../common/contract.ts";
import { applied, identifier, named, select, sqlTypeOf } from "../common/sql_text.ts";
import { storeRows } from "../engine/rows.ts";
import type { Session } from "../engine/session.ts";
import { constantOf, pathColumnsOf } from "./path_columns.ts";
import { type PlainReader, plainReader } from "./plain_records.ts";

/** The numbers of bad and good rows in a split. */
export type Counts = [bad: number, good: number];

/** Returns the columns that the options declare, or else those that planning has found. */
export async function textSchema(source: Source, splits: readonly Split[]): Promise<Schema> {
  const { options } = source;
  let layout = splits[0]?.layout;
  if (layout === undefined && options.columns === undefined && source.format === "csv") {
    const storage = new Storage(options);
    const [first] = await sourceFiles(storage, source);
    const request = { storage, options, blockSize: Infinity, firstLayout: undefined, folderColumns: [] };
    layout = first && await csvLayout({ ...request, ...first });
  }
  return fieldsOf({ ...source, ...splits[0], layout }).map(({ name, type }) => ({
    name,
    type: sqlTypeOf(type),
  }));
}

/**
 * Returns the query for the columns `schema` of a split, or `undefined` if it has a record that is not plain.
 */
export async function plainQuery(
  session: Session,
  split: Split,
  schema: Schema,
  counts: Counts,
): Promise<string | undefined> {
  const reader = plainReader(split);
  if (reader === undefined) return undefined;
  const path = session.newPath();
  const lines = await copyRecords(split, reader, path);
  if (lines === undefined) return void rmSync(path);
  counts[1] = lines;
  const constants = pathColumnsOf(split);
  // A column that only other files have is empty.
  const missing = new Map(fieldsOf(split).map(({ name, type }) => [name, type.isNullable ? null : ""]));
  const items = schema.map(({ name, type }) =>
    named(
      reader.columns.get(name) ?? constantOf((constants.has(name) ? constants : missing).get(name), type),
      name,
    )
  );
  return `${select(items)} from ${reader.from(path)}`;
}

/** Like {@linkcode plainQuery}, for any split. It takes several times as long. */
export async function generalQuery(
  session: Session,
  split: Split,
  schema: Schema,
  counts: Counts,
): Promise<string> {
  const fields = fieldsOf(split).filter(({ name }) => schema.some((column) => column.name === name))
    .map(withMicroseconds);
  const batches = async function* () {
    for await (const batch of readSplit(split, () => void counts[0]++)) {
      counts[1] += batch.length;
      yield batch;
    }
  };
  const stored = await storeRows(session, fields, batches()).catch((cause) => {
    if (!(cause instanceof BadRowError)) throw cause;
    throw new BadFileError(split.file, undefined, `${cause.message} Or read the file as a Bag.`, { cause });
  });
  const constants = pathColumnsOf(split);
  const items = schema.map(({ name, type }) =>
    fields.some((field) => field.name === name)
      ? identifier(name)
      : named(constantOf(constants.get(name), type), name)
  );
  return applied(stored, select(items));
}

/** With `isForTable`, the readers keep the microseconds of a `"date"`, because a `TIMESTAMP` holds them. */
function withMicroseconds({ name, type }: Field<Declared>): Field<Declared> {
  if ("item" in type) {
    return { name, type: { ...type, item: withMicroseconds({ name, type: type.item }).type } };
  }
  if ("fields" in type) return { name, type: { ...type, fields: type.fields.map(withMicroseconds) } };
  return { name, type: type.kind === "date" ? { ...type, kind: "instant(us)" } : type };
}

function fieldsOf(split: Pick<Split, "format" | "options" | "layout" | "inferred">): Field<Declared>[] {
  if (split.format !== "csv" || split.layout === undefined) return jsonFieldsOf(split);
  return csvColumnsOf(split).map(({ name, type }) => ({ name, type: parseType(type) }));
}

/**
 * Copies the bytes of a split to `path`, as UTF-8 with LF, while its records are plain. Returns
 * `undefined` if one is not, and else the number of lines if bad rows are counted.
 */
async function copyRecords(split: Split, reader: PlainReader, path: string): Promise<number | undefined> {
  const finder = split.format === "csv" ? csvFinderOf(split) : lineFinderOf(split);
  const isCounting = split.options.badRows === "skip";
  const source = new TextSplit(new Storage(split.options), split, finder);
  let lines = 0;
  const copy = openSync(path, "wx");
  try {
    for await (const given of source.piecesAs(toUtf8((split.layout as TextLayout).encoding))) {
      checkTask();
      if (given === undefined) return undefined;
      const text = given.toString("latin1").replaceAll("\r\n", "\n");
      if (!reader.isPlain(text)) return undefined;
      if (isCounting) lines += text.split("\n").length - 1;
      writeFileSync(copy, text.length === given.length ? given : Buffer.from(text, "latin1"));
    }
    return lines;
  } catch (error) {
    // Only the Bag's reader counts lines, which the message should have.
    if (error instanceof BadFileError) return undefined;
    throw error;
  } finally {
    closeSync(copy);
  }
}

/** Returns a function that converts text to UTF-8, or gives `undefined` if it is not valid. */
function toUtf8(encoding: string): (bytes: Buffer) => Buffer | undefined {
  if (encoding === "utf-8") return (bytes) => isUtf8(bytes) ? bytes : undefined;
  const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
  return (bytes) => {
    try {
      return Buffer.from(decoder.decode(bytes));
    } catch {
      return undefined;
    }
  };
}

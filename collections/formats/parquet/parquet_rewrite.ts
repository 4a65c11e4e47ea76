/** Writes a Parquet part again with other columns; see `parquet_parts.ts`. */

import type { FileInfo, Storage } from "../../../storage/storage.ts";
import { ParquetFile } from "./parquet_file.ts";
import { type InferredColumns, writtenFields } from "../common/parquet_parts.ts";
import { defaultType } from "./parquet_schema.ts";
import { converterOf } from "./parquet_values.ts";
import { FileEncoder } from "./parquet_writer.ts";

/** Holds every digit, and can be written as any type of timestamp. */
const INSTANT = { kind: "instant(ns)", isNullable: true } as const;

/** Returns the bytes of a part with `columns`, which include its own. Those that it lacks are null. */
export async function* withColumns(
  storage: Storage,
  part: FileInfo,
  columns: InferredColumns,
): AsyncGenerator<Uint8Array> {
  const source = await ParquetFile.open(storage, part);
  const names = source.fields.map(({ name }) => name);
  const converters = source.fields.map(({ type }) =>
    converterOf(type, type.kind === "timestamp" ? INSTANT : defaultType(type))
  );
  const places = columns.map(({ name }) => names.indexOf(name));
  const file = new FileEncoder();
  for await (const { size, data } of source.slices(names, { start: 0, end: Infinity })) {
    const rows = Array.from({ length: size }, (_, i) => places.map((c) => converters[c]?.(data[c]?.[i])));
    yield file.rowGroup(writtenFields(columns), rows);
  }
  yield file.footer();
}

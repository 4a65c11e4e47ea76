/**
 * Reads the part of a Parquet footer that describes some row groups. A footer grows with its file, so the
 * work would be quadratic if each task parsed all of it.
 */

import { type FileMetaData, parquetMetadata } from "hyparquet";
import type { FileBytes, Range } from "./parquet_bytes.ts";
import { structListHeader, ThriftReader } from "./thrift.ts";
import { concatenate } from "../../../internal/bytes.ts";

/** The field `row_groups` of `FileMetaData` in parquet.thrift. */
const ROW_GROUPS = 4;
/** A file ends with the length of its footer, and `PAR1`. */
const TRAILER_BYTES = 8;

/** Where a file describes a run of its row groups. */
export interface FooterPart {
  /** The footer before the list of row groups, the entries of the run, and the rest of the file. */
  readonly ranges: readonly [Range, Range, Range];
  /** Number of row groups in the run. */
  readonly count: number;
}

/** Returns a function that locates the row groups from `first` up to `end`, given the whole footer. */
export async function locateGroups(
  file: FileBytes,
  { metadata_length: length }: FileMetaData,
): Promise<(first: number, end: number) => FooterPart> {
  const start = file.byteLength - TRAILER_BYTES - length;
  const reader = new ThriftReader(await file.view(start, start + length));
  reader.struct(ROW_GROUPS);
  const before = { start, end: start + reader.offset };
  const { length: count } = reader.list();
  const bounds = [start + reader.offset];
  while (bounds.length <= count) {
    reader.struct();
    bounds.push(start + reader.offset);
  }
  const after = { start: start + reader.offset, end: file.byteLength };
  return (first, end) => ({
    ranges: [before, { start: bounds[first] as number, end: bounds[end] as number }, after],
    count: end - first,
  });
}

/** Returns the metadata of a file as if it had only the row groups of `part`. */
export async function readFooterPart(file: FileBytes, { ranges, count }: FooterPart): Promise<FileMetaData> {
  await file.hold(ranges);
  const parts = await Promise.all(ranges.map(({ start, end }) => file.view(start, end)));
  const footer = concatenate(parts.toSpliced(1, 0, Uint8Array.from(structListHeader(count))));
  new DataView(footer.buffer).setUint32(footer.length - TRAILER_BYTES, footer.length - TRAILER_BYTES, true);
  return parquetMetadata(footer.buffer);
}

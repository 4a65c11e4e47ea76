/**
 * The contract between Bags and file formats. Sources, splits and sinks are plain data, so that they can be
 * arguments of tasks, and a changed file changes the key of the task that reads it.
 *
 * | function | module | runs in |
 * |---|---|---|
 * | `sourceOf(format, paths, options): Source` | `options.ts` | the client; checks the options |
 * | `sinkOf(format, folder, options): Sink` | `options.ts` | the client; checks the options |
 * | `planSplits(source): Promise<Split[]>` | `read.ts` | a task that is not pure |
 * | `readSplit(split, onSkip?): AsyncGenerator<unknown[]>` | `read.ts` | a pure task |
 * | `writePart(sink, index, batches): Promise<Part>` | `write.ts` | a task; writes atomically |
 * | `removeOtherParts(sink, parts): Promise<void>` | `write.ts` | a task, after all parts are written |
 *
 * @module
 */

import type { FileInfo, StorageOptions } from "../../storage/backend.ts";

/** The JavaScript type of each column type. */
export interface ColumnValues {
  /** Text. */
  string: string;
  /** A 64-bit floating-point number. */
  number: number;
  /** An integer of any size; in Parquet files, of 64 bits. */
  bigint: bigint;
  /** `true` or `false`. */
  boolean: boolean;
  /** A point in time. In text it is ISO 8601, and UTC unless it has an offset. */
  date: Date;
}

/** The type of a column. With `?`, an empty field is `null`. */
export type ColumnType = keyof ColumnValues | `${keyof ColumnValues}?`;

/** Column names with their types. */
export type Columns = Readonly<Record<string, ColumnType>>;

/** The type of the rows that have the columns `C`. */
export type RowOf<C extends Columns> = {
  -readonly [Name in keyof C]: C[Name] extends `${infer Type extends keyof ColumnValues}?`
    ? ColumnValues[Type] | null
    : ColumnValues[C[Name] & keyof ColumnValues];
};

/** Options of all readers. */
export interface ReadOptions extends StorageOptions {
  /** Bytes of a file per partition. Default: about 1/16 of all files, between 4 MiB and 32 MiB. */
  readonly blockSize?: number | undefined;
  /** Whether a row that can't be read fails the job, or is skipped and counted. Default: `"error"`. */
  readonly badRows?: "error" | "skip" | undefined;
}

/** Options of `readText` and `readNdjson`. */
export interface ReadTextOptions extends ReadOptions {
  /** A label that `TextDecoder` knows, such as `"windows-1252"`. Default: UTF-8. A BOM overrides it. */
  readonly encoding?: string | undefined;
  /** Size limit of a line or CSV record, in bytes. Default: 2 MiB for CSV, otherwise 16 MiB. */
  readonly maxRecordSize?: number | undefined;
}

/** Options of `readCsv`. */
export interface ReadCsvOptions<C extends Columns = Columns> extends ReadTextOptions {
  /** The columns to read. Default: all, as strings. */
  readonly columns?: C | undefined;
  /** The character between fields. Default: comma, semicolon, tab or `|`, whichever fits the header. */
  readonly delimiter?: string | undefined;
  /** The decimal separator. Default: the one that each column's first numbers show. */
  readonly decimal?: "." | "," | undefined;
  /** The names of all columns, for files without a header. */
  readonly header?: readonly string[] | undefined;
  /** Number of lines to ignore at the start of each file. Default: 0. */
  readonly skipLines?: number | undefined;
}

/** Options of `readParquet`. */
export interface ReadParquetOptions<C extends Columns = Columns> extends ReadOptions {
  /** The columns to read. Default: all, with the file's types. */
  readonly columns?: C | undefined;
}

/** Options of `writeNdjson`. */
export interface WriteTextOptions extends StorageOptions {
  /** Compresses each part. Default: no compression. */
  readonly compression?: "gzip" | "zstd" | undefined;
}

/** Options of `writeCsv`. */
export interface WriteCsvOptions extends WriteTextOptions {
  /** The columns to write, in order. Default: the properties of each part's first row. */
  readonly columns?: readonly string[] | Columns | undefined;
  /** The character between fields. Default: a comma. */
  readonly delimiter?: string | undefined;
  /** Whether to put `'` before text that a spreadsheet would run as a formula. Default: true. */
  readonly escapeFormulas?: boolean | undefined;
}

/** Options of `writeParquet`. */
export interface WriteParquetOptions extends StorageOptions {
  /** The columns to write. Default: the properties and types of each part's first rows. */
  readonly columns?: Columns | undefined;
}

/** The options of each format that can be read. */
export interface SourceOptions {
  text: ReadTextOptions;
  ndjson: ReadTextOptions;
  csv: ReadCsvOptions;
  parquet: ReadParquetOptions;
}

/** The options of each format that can be written. */
export interface SinkOptions {
  ndjson: WriteTextOptions;
  csv: WriteCsvOptions;
  parquet: WriteParquetOptions;
}

/** Files to read. */
export interface Source {
  readonly format: keyof SourceOptions;
  /** Paths, globs, folders or URLs. */
  readonly paths: readonly string[];
  /** The options of the format. Those of CSV include all others. */
  readonly options: ReadCsvOptions;
}

/** The part of a file that one task reads. `file.url` and `start` identify it within a source. */
export interface Split {
  readonly format: keyof SourceOptions;
  readonly file: FileInfo;
  readonly options: ReadCsvOptions;
  /** The range of bytes in which the split's records begin. For Parquet, a range of rows. */
  readonly start: number;
  readonly end: number;
  /** What planning found out about the file, such as its encoding and header. Only its format reads it. */
  readonly layout: unknown;
}

/**
 * A row that `badRows: "skip"` left out. A split always skips the same rows, so a count that is part of the
 * task's result, or is kept per split, is right even if the task runs twice.
 */
export interface SkippedRow {
  /** Returns a message with file, line and reason. It reads the file up to the split, so call it rarely. */
  describe(): Promise<string>;
}

/** A folder to write parts into. */
export interface Sink {
  readonly format: keyof SinkOptions;
  readonly folder: string;
  readonly options: WriteCsvOptions;
}

/** The outcome of writing one partition. */
export interface Part {
  /** The file, such as `/out/part-00003.csv`. A partition without rows has none. */
  readonly url: string | undefined;
  readonly rows: number;
}

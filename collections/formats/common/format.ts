/**
 * The contract between Bags and file formats. Sources, splits and sinks are plain data, so that they can be
 * arguments of tasks, and a changed file changes the key of the task that reads it.
 *
 * | function | module | runs in |
 * |---|---|---|
 * | `sourceOf(format, paths, options): Source` | `options.ts` | the client; checks the options |
 * | `sinkOf(format, path, options): Sink` | `options.ts` | the client; checks the options |
 * | `planSplits(source): Promise<Split[]>` | `read.ts` | a task that is not pure |
 * | `readSplit(split, onSkip?): AsyncGenerator<unknown[]>` | `read.ts` | a pure task |
 * | `beginOutput(sink, job, inputs): Promise<Destination>` | `output_folder.ts` | a task, first |
 * | `writePart(destination, index, batches): Promise<Part>` | `write.ts` | a task for each partition |
 * | `commitOutput(destination, outcome): Promise<void>` | `output_folder.ts` | a task, last |
 */

import type { TemporalValue } from "../../../internal/temporal.ts";
import type { FileInfo, HttpOptions, StorageOptions } from "../../../storage/backend.ts";
import type { ParquetColumns } from "./parquet_columns.ts";
import type { InferredColumns } from "./parquet_parts.ts";
import type { Shape } from "./shapes.ts";

/**
 * The JavaScript type of each column type.
 *
 * @internal
 */
export interface ColumnValues {
  /** Text. */
  string: string;
  /** A 64-bit floating-point number. */
  number: number;
  /** An integer of any size; in Parquet files, of 64 bits. */
  bigint: bigint;
  /** `true` or `false`. */
  boolean: boolean;
  /** An integer of 32 bits. */
  int32: number;
  /** A point in time of whole milliseconds. In text it is ISO 8601, and UTC unless it has an offset. */
  date: Date;
  /** A calendar day (DATE), as midnight in UTC. */
  day: Date;
  /** A point in time of whole microseconds, as a `Temporal.Instant`. */
  "instant(us)": TemporalValue<"Instant">;
  /** A point in time, as a `Temporal.Instant`. Parquet files and Tables hold those from 1677 to 2262. */
  "instant(ns)": TemporalValue<"Instant">;
  /** Like `"instant(us)"`, as nanoseconds since 1970. */
  "timestamp(us)": bigint;
  /** Like `"instant(ns)"`, as nanoseconds since 1970. */
  "timestamp(ns)": bigint;
  /** A time of day of whole microseconds, as a `Temporal.PlainTime`. */
  "time(us)": TemporalValue<"PlainTime">;
  /** A time of day, as a `Temporal.PlainTime`. */
  "time(ns)": TemporalValue<"PlainTime">;
  /** An exact decimal with a precision and a scale, as text. Numbers and `bigint`s can also be written. */
  [decimal: `decimal(${number},${number})`]: string;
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

/**
 * The property that the option `includePath` adds to a row.
 *
 * @internal
 */
export type PathOf<P> = P extends true ? { path: string }
  : P extends string ? { [Name in P]: string }
  : unknown;

/** Options of all readers. */
export interface ReadOptions extends StorageOptions, HttpOptions {
  /** Gives each row its file's path or URL, as the property `path` or the one named here. Default: false. */
  readonly includePath?: boolean | string | undefined;
  /** Bytes per partition. Default: about 1/16 of all files, between 4 MiB and 32 MiB. */
  readonly blockSize?: number | undefined;
  /** Whether a row that can't be read fails the job, or is skipped and counted. Default: `"error"`. */
  readonly badRows?: "error" | "skip" | undefined;
}

/** Options of the readers of text. */
export interface ReadTextOptions extends ReadOptions {
  /** A label that `TextDecoder` knows, such as `"windows-1252"`. Default: UTF-8. A BOM overrides it. */
  readonly encoding?: string | undefined;
  /** Size limit in bytes. Default: 2 MiB for a CSV record, 16 MiB for a line, 128 MiB for a JSON array. */
  readonly maxRecordSize?: number | undefined;
}

/** Options of `readNdjson`. */
export interface ReadNdjsonOptions<C extends ParquetColumns = ParquetColumns> extends ReadTextOptions {
  /** The properties to read, with their types. Default: each value as it is. */
  readonly columns?: C | undefined;
}

/** Options of `readCsv`. */
export interface ReadCsvOptions<C extends Columns = Columns> extends ReadTextOptions {
  /** The columns to read. Default: all, as strings. */
  readonly columns?: C | undefined;
  /**
   * The character between fields. Default: comma, semicolon, tab, `|` or Ctrl-A, whichever fits the header.
   */
  readonly delimiter?: string | undefined;
  /** The decimal separator. Default: the one that each column's first numbers show. */
  readonly decimal?: "." | "," | undefined;
  /**
   * Whether the files have a header. For files without one, pass the names of all columns, or `false` for
   * `column0`, `column1` and so on. Default: they have one, but a first line is refused if it has numbers and
   * dates where the rows do.
   */
  readonly header?: readonly string[] | boolean | undefined;
  /** Number of lines to ignore at the start of each file. Default: 0. */
  readonly skipLines?: number | undefined;
  /** The character around fields that hold delimiters or line breaks; `false` for none. Default: `"`. */
  readonly quote?: string | false | undefined;
  /** The character before a quote inside quotes, such as `"\\"`. Default: the quote itself. */
  readonly escape?: string | undefined;
  /** Lines that begin with this text, such as `"#"`, are ignored. Default: none. */
  readonly comment?: string | undefined;
  /**
   * The form of dates, with `YYYY`, `MM` and `DD`, such as `"MM/DD/YYYY"`. A time may follow it. Default: any
   * form that has one reading.
   */
  readonly dateFormat?: string | undefined;
  /**
   * The words that mean `null` in columns with `?`. Default: `NULL`, `NA` and the like, except in strings.
   */
  readonly nulls?: readonly string[] | undefined;
  /** Whether a row with too few fields is bad, or gets empty ones at its end. Default: `"error"`. */
  readonly shortRows?: "error" | "pad" | undefined;
  /** Whether to remove the `'` that escapes a formula. Default: where a Bag's manifest lists the file. */
  readonly escapeFormulas?: boolean | undefined;
}

/** Options of a Table's readers of CSV and NDJSON, for the columns that they infer without `columns`. */
export interface InferOptions<T extends ParquetColumns = ParquetColumns> {
  /** The types of some columns. The others are kept. All allow `null`, also without `?`. Default: none. */
  readonly types?: T | undefined;
  /** About how many bytes of the files show the types; `Infinity` for all. Default: 512 KiB. */
  readonly sampleSize?: number | undefined;
}

/** Options of `readParquet`. */
export interface ReadParquetOptions<C extends ParquetColumns = ParquetColumns> extends ReadOptions {
  /** The columns to read. Default: those of all files, with the types that they have in common. */
  readonly columns?: C | undefined;
}

/** Options of all writers. */
export interface WriteOptions extends StorageOptions {
  /**
   * What the job may delete. `true`: all `part-*` files of the folder. `"partitions"`: those in the folders
   * of `partitionBy` for which it has rows; the others stay. Default: false, so it replaces an earlier job's
   * output, but fails rather than delete another format, another partition, or another program's parts.
   */
  readonly overwrite?: boolean | "partitions" | undefined;
  /** Whether to write one file at the given path, instead of a folder of parts. Default: false. */
  readonly singleFile?: boolean | undefined;
  /** Columns whose values name folders, as in `year=2024/`. Not for `writeText`. Default: none. */
  readonly partitionBy?: readonly string[] | undefined;
}

/** Options of `writeNdjson` and `writeText`. */
export interface WriteTextOptions extends WriteOptions {
  /** Compresses each part. Default: no compression. */
  readonly compression?: "gzip" | "zstd" | undefined;
}

/** Options of `writeCsv`. */
export interface WriteCsvOptions extends WriteTextOptions {
  /** The columns to write, in order. Default: the properties of each part's first row. */
  readonly columns?: readonly string[] | Columns | undefined;
  /** The character between fields. Default: a comma. */
  readonly delimiter?: string | undefined;
  /**
   * Whether to put `'` before text that a spreadsheet would run as a formula. Default: yes, with a warning.
   */
  readonly escapeFormulas?: boolean | undefined;
}

/** Options of `writeParquet`. */
export interface WriteParquetOptions extends WriteOptions {
  /** The columns to write. Default: the properties of the rows, with the types of their values. */
  readonly columns?: ParquetColumns | undefined;
}

/** The options of each format that can be read. */
export interface SourceOptions {
  text: ReadTextOptions;
  ndjson: ReadNdjsonOptions;
  json: ReadTextOptions;
  csv: ReadCsvOptions;
  parquet: ReadParquetOptions;
}

/** The options of each format that can be written. */
export interface SinkOptions {
  text: Omit<WriteTextOptions, "partitionBy">;
  ndjson: WriteTextOptions;
  csv: WriteCsvOptions;
  parquet: WriteParquetOptions;
}

/** Files to read. */
export interface Source {
  readonly format: keyof SourceOptions;
  /** Paths, globs, folders or URLs. */
  readonly paths: readonly string[];
  /** The program's working directory, if a path is relative. */
  readonly directory?: string | undefined;
  /** About how many blocks the files are divided into without `blockSize`. Default: 16. */
  readonly blocks?: number;
  /** See `FileInfo.otherVersions`; by path. */
  readonly copies?: Readonly<Record<string, readonly string[]>>;
  /** The options of the format. Those of CSV include all others. */
  readonly options: ReadCsvOptions & InferOptions<Columns> & {
    /** Whether the columns that `types` does not name get their types from a sample. Default: false. */
    readonly inferTypes?: boolean | undefined;
    /**
     * Set if the rows go to a Table, whose types hold more. A `"date"` with microseconds is then a
     * `Temporal.Instant`, and a long number in `"json"` is raw JSON.
     */
    readonly isForTable?: boolean | undefined;
  };
}

/** The part of a file that one task reads. `file.url` and `start` identify it within a source. */
export interface Split {
  readonly format: keyof SourceOptions;
  readonly file: FileInfo;
  readonly options: Source["options"];
  /** The range of bytes in which the split's records begin. For Parquet, a range of rows. */
  readonly start: number;
  readonly end: number;
  /** About how many bytes its rows have. */
  readonly size: number;
  /** If `blockSize` does not bound its rows: about how many bytes they take in a task that holds them. */
  readonly uncutSize?: number | undefined;
  /** What its format knows about this split alone. */
  readonly detail?: unknown;
  /** The columns in the names of its folders, if there are any. */
  readonly fromFolders?: Readonly<Record<string, unknown>>;
  /**
   * With `inferTypes`: all columns that the files are known to have. Those without a shape are in the option
   * `types`, or the task does not need them.
   */
  readonly inferred?: ReadonlyMap<string, Shape | undefined>;
  /** Set if the split is read to infer types: about how many bytes are wanted. */
  readonly sampleSize?: number;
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

/** A folder to write parts into, or one file. */
export interface Sink {
  readonly format: keyof SinkOptions;
  /** An absolute path, or a URL. */
  readonly path: string;
  /** Whether the program has given a relative path. Default: false. */
  readonly isRelative?: boolean;
  readonly options: WriteCsvOptions;
  /** The columns of the job's source, if objects can't keep their order because some are numbers. */
  readonly order?: readonly string[] | undefined;
}

/** Where the tasks of one job write. */
export interface Destination {
  readonly sink: Sink;
  /** The file that names the job which began last. */
  readonly owner: string;
  /** The id of the job. */
  readonly job: string;
  /** The folder that holds the files until the job's end. */
  readonly staging: string;
  /** Whether the job adds to partitions that are there already. Default: false. */
  readonly isAdding?: boolean;
}

/** A file in the staging folder of a job. */
export interface StagedFile {
  /** Its path in the output folder, such as `year=2024/part-00003.csv`. */
  readonly path: string;
  /** Tells it from the file of another run of its task, which may end later and have other rows. */
  readonly run: string;
  /** For the file of a `singleFile` output: the hash by which its job recognizes it after the move. */
  readonly digest?: string | undefined;
}

/** A file that a task has written. */
export interface PartFile extends StagedFile {
  /** Number of cells with an escaped formula. */
  readonly escaped: number;
  /** Whether `readCsv` would have doubts about it, or keep its escapes, without a manifest. */
  readonly needsManifest: boolean;
  /** For Parquet without `columns`: the types of its rows. */
  readonly columns: InferredColumns | undefined;
}

/** The outcome of writing one partition. */
export interface Part {
  /** A partition without rows has none. */
  readonly files: readonly PartFile[];
  /** A staged file with only the columns. It becomes the output if no partition has rows. */
  readonly empty?: PartFile | undefined;
  readonly rows: number;
  /** The names in `columns` and `partitionBy` that none of its rows has. */
  readonly unseen: readonly string[];
  /** The types of the values of `partitionBy`. */
  readonly folderTypes: readonly (readonly [name: string, type: keyof ColumnValues])[];
}

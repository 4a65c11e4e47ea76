/** What each readable format implements, and how it reports faults in a file. */

import { DistributedError } from "../../../internal/errors.ts";
import { printableLines } from "../../../internal/escape_for_display.ts";
import { displayUrl, type FileInfo, type Storage } from "../../../storage/storage.ts";
import type { ColumnSamples } from "./column_sample.ts";
import type { SkippedRow, Split } from "./format.ts";

/** A file to plan. */
export interface PlanRequest {
  readonly storage: Storage;
  readonly file: FileInfo;
  readonly options: Split["options"];
  readonly blockSize: number;
  /** The layout of the source's first file, unless this is that file. */
  readonly firstLayout: unknown;
  /**
   * Columns that folders such as `year=2024/` give. No file needs to have them, even if `options.columns`
   * names them. Where a file lacks one, the reader leaves it out or makes it `null`, and `read.ts` fills it.
   */
  readonly folderColumns: readonly string[];
  /** Whether a Bag's manifest lists the file, and whether as one with escaped formulas. */
  readonly isOwn: boolean;
  readonly isEscaped: boolean;
}

/** A part of a file, as its format plans it. All parts of a file have the same layout. */
export type Range = Pick<Split, "start" | "end" | "size" | "uncutSize" | "detail" | "layout">;

/** What distinguishes a part of a split from the whole. */
export type Cut = Pick<Split, "start" | "end" | "detail">;

/** A column of the rows that a reader gives. */
export interface FileColumn {
  readonly name: string;
  /** The name of its type, or the kind of a nested one; with `?` if it allows null. */
  readonly type: string;
  /** False if only other files or folders have it. */
  readonly isInFile: boolean;
}

/** A format that can be read. */
export interface Reader {
  /** Divides a file into splits. A file without rows may have none. */
  plan(request: PlanRequest): Promise<Range[]>;
  /**
   * Gives the splits of all files one schema, before any row is read. Returns the same splits in the same
   * order, with their final layouts.
   */
  unify?(splits: readonly Split[], folderColumns: readonly string[]): Split[];
  /** Returns the columns of a split's rows, in order. */
  columnsOf?(split: Split): FileColumn[];
  /** Returns a function that adds some rows of a sample to `samples`. */
  samplerOf?(split: Split, samples: ColumnSamples): (rows: readonly Record<string, unknown>[]) => void;
  /**
   * Reads through a split that has an `uncutSize`, and yields its consecutive parts of about `size` bytes.
   */
  cut(storage: Storage, split: Split, size: number): AsyncGenerator<Cut>;
  /** Reads a split as batches of rows. */
  read(storage: Storage, split: Split, onSkip?: (row: SkippedRow) => void): AsyncGenerator<unknown[]>;
}

/** A file, or a row in it, can't be read. The message names the file, the place and the cause. */
export class BadFileError extends DistributedError {
  /** @param place For example `"line 7"`. */
  constructor(file: FileInfo, place: string | undefined, reason: string, options?: ErrorOptions) {
    super("BAD_FILE", describeFault(file, place, reason), options);
  }
}

/** Ends the message about a row that could be skipped. */
export const SKIP_ADVICE = ' To leave out such rows, pass { badRows: "skip" }.';

/** Returns a message about a place in a file. Control characters from the file are escaped. */
export function describeFault(file: FileInfo, place: string | undefined, reason: string): string {
  return printableLines(`${displayUrl(file.url)}${place === undefined ? "" : `, ${place}`}: ${reason}`);
}

/** Quotes text from a file for a message, and shortens it. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}…` : text);
}

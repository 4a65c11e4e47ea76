/**
 * Checks the arguments of readers and writers. The client calls this, so it loads no format.
 *
 * @module
 */

import { checkArgument, checkOptions, type Validators } from "../../internal/options/options.ts";
import {
  BOOLEAN,
  either,
  listOf,
  oneOf,
  PATH,
  RECORD,
  STRING,
  type Validator,
  whole,
} from "../../internal/options/validators.ts";
import type { S3Options } from "../../storage/backend.ts";
import type { Sink, SinkOptions, Source, SourceOptions } from "./format.ts";

const TYPE = oneOf(
  ...["string", "number", "bigint", "boolean", "date"].flatMap((type) => [type, `${type}?`]),
);
const COLUMNS: Validator = {
  wanted: 'an object with a type for each column, such as { city: "string", amount: "number?" }',
  accepts: (value) =>
    RECORD.accepts(value) && Object.keys(value as object).length > 0 &&
    Object.values(value as object).every(TYPE.accepts),
  parts: TYPE,
};
const NAMES = listOf("column names", STRING, 1, 100_000);
const DELIMITER: Validator = {
  wanted: "one ASCII character other than a quote or a line break",
  accepts: (value) => typeof value === "string" && /^(?!["\r\n])\p{ASCII}$/u.test(value),
};
const ENCODING: Validator = {
  wanted: 'an encoding that TextDecoder knows, such as "windows-1252"',
  accepts(value) {
    try {
      return typeof value === "string" && new TextDecoder(value).encoding !== "";
    } catch {
      return false;
    }
  },
};
const S3: Validators<S3Options> = {
  endpoint: {
    wanted: "an http: or https: URL without credentials",
    accepts: (value) => typeof value === "string" && /^https?:\/\/[^@?]+$/.test(value) && URL.canParse(value),
    fault: () => "this value",
  },
  region: {
    wanted: "the name of a region",
    accepts: (value) => typeof value === "string" && /^[\w-]+$/.test(value),
  },
};

const READ = { s3: RECORD, blockSize: whole(1), badRows: oneOf("error", "skip") };
const READ_TEXT = { ...READ, encoding: ENCODING, maxRecordSize: whole(1, 128 * 1024 * 1024) };
const WRITE_TEXT = { s3: RECORD, compression: oneOf("gzip", "zstd") };

const SOURCES: { [F in keyof SourceOptions]: Validators<SourceOptions[F]> } = {
  text: READ_TEXT,
  ndjson: READ_TEXT,
  csv: {
    ...READ_TEXT,
    columns: COLUMNS,
    delimiter: DELIMITER,
    decimal: oneOf(".", ","),
    header: NAMES,
    skipLines: whole(0),
  },
  parquet: { ...READ, columns: COLUMNS },
};
const SINKS: { [F in keyof SinkOptions]: Validators<SinkOptions[F]> } = {
  ndjson: WRITE_TEXT,
  csv: { ...WRITE_TEXT, columns: either(NAMES, COLUMNS), delimiter: DELIMITER, escapeFormulas: BOOLEAN },
  parquet: { s3: RECORD, columns: COLUMNS },
};

/**
 * Returns the source of a reader such as `readCsv`.
 *
 * @throws {TypeError} If a path or an option is invalid.
 */
export function sourceOf<F extends keyof SourceOptions>(
  format: F,
  paths: string | URL | readonly (string | URL)[],
  options?: SourceOptions[F],
): Source {
  const what = `read${capitalized(format)}`;
  const list = [paths].flat().map((path) => path instanceof URL ? path.href : path);
  checkArgument(what, "paths", list, listOf("paths or URLs", PATH, 1, 1_000_000));
  checkOptions<SourceOptions[F]>(what, options, SOURCES[format]);
  checkOptions(`${what}'s option s3`, options?.s3, S3);
  return { format, paths: list, options: structuredClone(options ?? {}) };
}

/**
 * Returns the sink of a writer such as `writeCsv`.
 *
 * @throws {TypeError} If the folder or an option is invalid.
 */
export function sinkOf<F extends keyof SinkOptions>(
  format: F,
  folder: string | URL,
  options?: SinkOptions[F],
): Sink {
  const what = `write${capitalized(format)}`;
  if (folder instanceof URL) folder = folder.href;
  checkArgument(what, "folder", folder, PATH);
  checkOptions<SinkOptions[F]>(what, options, SINKS[format]);
  checkOptions(`${what}'s option s3`, options?.s3, S3);
  return { format, folder, options: structuredClone(options ?? {}) };
}

function capitalized(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

/** Checks the arguments of readers and writers. The client calls this, so it loads no format. */

import { isAbsolute } from "node:path";
import { wrongArgument } from "../../internal/errors.ts";
import { checkArgument, checkOptions, type Validators } from "../../runtime/options/options.ts";
import {
  BOOLEAN,
  either,
  listOf,
  oneOf,
  PATH,
  RECORD,
  STRING,
  text,
  type Validator,
  whole,
} from "../../internal/options/validators.ts";
import type { S3Options, StorageOptions } from "../../storage/backend.ts";
import { absoluteUrl, schemeOf } from "../../storage/storage.ts";
import type { InferOptions, Sink, SinkOptions, Source, SourceOptions } from "./common/format.ts";
import { PARQUET_COLUMNS, TEXT_TYPE } from "./common/parquet_columns.ts";

type Paths = string | URL | readonly (string | URL)[];

const COLUMNS: Validator = {
  wanted: 'an object with a type for each column, such as { city: "string", amount: "number?" }',
  accepts: (value) =>
    RECORD.accepts(value) && Object.keys(value as object).length > 0 &&
    Object.values(value as object).every(TEXT_TYPE.accepts),
  parts: TEXT_TYPE,
};
const NAMES = listOf("column names", STRING, 1, 100_000);
const DELIMITER: Validator = {
  wanted: "one ASCII character other than a quote or a line break",
  accepts: (value) => typeof value === "string" && /^(?!["\r\n])\p{ASCII}$/u.test(value),
};
const CHARACTER: Validator = {
  wanted: "one ASCII punctuation mark",
  accepts: (value) => typeof value === "string" && /^[!-/:-@[-`{-~]$/.test(value),
};
const ENCODING: Validator = {
  wanted: 'an encoding that TextDecoder knows, such as "windows-1252"',
  accepts: (value) => typeof value === "string" && labelOf(value) !== undefined,
};
const HEADERS: Validator = {
  wanted: "an object of valid HTTP headers",
  accepts: (value) =>
    RECORD.accepts(value) &&
    Object.entries(value as object).every(([name, text]) =>
      /^[\w!#$%&'*+.^`|~-]+$/.test(name) && typeof text === "string" && /^[\t -~\x80-\xff]*$/.test(text)
    ),
  fault: () => "this value", // it may be a secret
};
const DATE_FORMAT: Validator = {
  wanted: 'a form with YYYY, MM and DD, such as "MM/DD/YYYY"',
  accepts: (value) =>
    typeof value === "string" && ["YYYY", "MM", "DD"].every((part) => value.includes(part)) &&
    /^(?:[^a-z]*(?:YYYY|MM|DD)){3}[^a-z]*$/i.test(value),
};
const PARTITION_NAME: Validator = {
  wanted: 'a name that does not begin with "." or "_", which would hide its folders',
  accepts: (value) => typeof value === "string" && /^[^._]/.test(value) && value.isWellFormed(),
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

const READ = {
  s3: RECORD,
  headers: HEADERS,
  blockSize: whole(1),
  badRows: oneOf("error", "skip"),
  includePath: either(BOOLEAN, text(1, 1000)),
};
const READ_TEXT = { ...READ, encoding: ENCODING, maxRecordSize: whole(1, 128 * 1024 * 1024) };
const WRITE = { s3: RECORD, overwrite: either(BOOLEAN, oneOf("partitions")), singleFile: BOOLEAN };
const WRITE_TEXT = { ...WRITE, compression: oneOf("gzip", "zstd") };
const partitionBy = listOf("column names", PARTITION_NAME, 1, 100);

const SOURCES: { [F in keyof SourceOptions]: Validators<SourceOptions[F]> } = {
  text: READ_TEXT,
  ndjson: { ...READ_TEXT, columns: PARQUET_COLUMNS },
  json: READ_TEXT,
  csv: {
    ...READ_TEXT,
    columns: COLUMNS,
    delimiter: DELIMITER,
    decimal: oneOf(".", ","),
    header: either(NAMES, BOOLEAN),
    skipLines: whole(0),
    quote: either(CHARACTER, { wanted: "false", accepts: (value) => value === false }),
    escape: CHARACTER,
    comment: {
      wanted: 'ASCII text such as "#"',
      accepts: (value) => typeof value === "string" && /^[!-~][ -~]*$/.test(value),
    },
    dateFormat: DATE_FORMAT,
    nulls: listOf("words", STRING, 0, 1000),
    shortRows: oneOf("error", "pad"),
    escapeFormulas: BOOLEAN,
  },
  parquet: { ...READ, columns: PARQUET_COLUMNS },
};
const INFERENCE: Validators<InferOptions> = {
  types: PARQUET_COLUMNS,
  sampleSize: either(whole(1), { wanted: "Infinity", accepts: (value) => value === Infinity }),
};
const TABLE_SOURCES = {
  csv: { ...SOURCES.csv, ...INFERENCE, types: COLUMNS, inferTypes: BOOLEAN },
  ndjson: { ...SOURCES.ndjson, ...INFERENCE },
  parquet: SOURCES.parquet,
};
const SINKS: { [F in keyof SinkOptions]: Validators<SinkOptions[F]> } = {
  text: WRITE_TEXT,
  ndjson: { ...WRITE_TEXT, partitionBy },
  csv: {
    ...WRITE_TEXT,
    partitionBy,
    columns: either(NAMES, COLUMNS),
    delimiter: DELIMITER,
    escapeFormulas: BOOLEAN,
  },
  parquet: { ...WRITE, partitionBy, columns: PARQUET_COLUMNS },
};

/**
 * Returns the source of a reader such as `readCsv`.
 *
 * @throws {TypeError} If a path or an option is invalid.
 */
export function sourceOf<F extends keyof SourceOptions>(
  format: F,
  paths: Paths,
  options?: SourceOptions[F],
): Source {
  return checkedSource(format, paths, options, SOURCES[format]);
}

/** Like {@linkcode sourceOf}, for the readers of a Table, which infer the types that are not declared. */
export function tableSourceOf(format: keyof typeof TABLE_SOURCES, paths: Paths, options?: object): Source {
  const source = checkedSource(format, paths, options, TABLE_SOURCES[format]);
  const { columns, types, inferTypes = format !== "parquet" } = source.options;
  if (columns !== undefined && types !== undefined) {
    throw wrongArgument(
      `read${capitalized(format)}: pass either "columns", to read only those, or "types", to keep the others`,
    );
  }
  const nullable = types && Object.fromEntries(
    Object.entries(types).map((
      [name, type],
    ) => [name, typeof type === "string" ? type.replace(/\??$/, "?") : type]),
  ) as typeof types;
  const own = { types: nullable, inferTypes: inferTypes && columns === undefined, isForTable: true };
  return { ...source, options: { ...source.options, ...own } };
}

function checkedSource(
  format: keyof SourceOptions,
  paths: Paths,
  options: StorageOptions | undefined,
  validators: Validators<StorageOptions>,
): Source {
  const what = `read${capitalized(format)}`;
  const list = [paths].flat().map((path) => path instanceof URL ? path.href : path);
  checkArgument(what, "paths", list, listOf("paths or URLs", PATH, 1, 1_000_000));
  checkOptions(what, options, validators);
  checkOptions(`${what}'s option s3`, options?.s3, S3);
  const own = structuredClone(options ?? {}) as Source["options"];
  if (own.delimiter !== undefined && [own.quote, own.escape].includes(own.delimiter)) {
    throw wrongArgument(`${what}: the options "quote" and "escape" must differ from "delimiter"`);
  }
  const isRelative = list.some(isRelativePath);
  return {
    format,
    paths: list,
    directory: isRelative ? absoluteUrl(".") : undefined,
    options: own.encoding === undefined ? own : { ...own, encoding: labelOf(own.encoding) },
  };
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
  const own = structuredClone(options ?? {}) as Sink["options"];
  if (own.singleFile === true && (own.partitionBy !== undefined || /[/\\]$/.test(folder))) {
    throw wrongArgument(`${what}: the option "singleFile" needs the path of a file, and no "partitionBy"`);
  }
  if (own.overwrite === "partitions" && own.partitionBy === undefined) {
    throw wrongArgument(`${what}: { overwrite: "partitions" } needs "partitionBy"`);
  }
  return { format, path: absoluteUrl(folder), isRelative: isRelativePath(folder), options: own };
}

/**
 * Returns the label of an encoding for `TextDecoder`, also from Python's spelling; undefined if it has none.
 */
function labelOf(given: string): string | undefined {
  const respelled = given.replaceAll("_", "-").replace(/^latin-/i, "latin").replace(/-sig$/i, "").replace(
    /-([lb]e)$/i,
    "$1",
  );
  return [given, respelled].find((label) => {
    try {
      return new TextDecoder(label).encoding !== "";
    } catch {
      return false;
    }
  });
}

function isRelativePath(path: string): boolean {
  return schemeOf(path) === undefined && !isAbsolute(path);
}

function capitalized(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

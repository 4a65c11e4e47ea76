/** Writes the result of `dask sql` to the files that `--output` names. */

import type { Written } from "../../../collections/common/output.ts";
import { sinkOf } from "../../../collections/formats/options.ts";
import type { Table } from "../../../collections/table/table.ts";
import { choiceFrom, type Flags, type ParsedFlags, UsageError, valueFrom } from "../../flags/flags.ts";
import { endingOf, type Format, FORMATS } from "./formats.ts";

/** The flags that describe an output. */
export const OUTPUT_FLAGS: Flags = {
  output: {
    type: "string",
    value: "PATH",
    help: "Write the rows to this folder; or to one file, if PATH has an ending such as .csv",
  },
  format: {
    type: "string",
    value: FORMATS.join("|"),
    help: "Format of the output [by its ending, or parquet]",
  },
  overwrite: { type: "boolean", help: "Also replace part-* files that another program or format has left" },
};

/** Where and how to write a result. */
export interface Output {
  readonly path: string;
  readonly format: Format;
  readonly options: object;
}

const WRITERS = { parquet: "writeParquet", csv: "writeCsv", ndjson: "writeNdjson" } as const;

/**
 * Returns undefined if the rows are to be printed.
 *
 * @throws {UsageError} If the flags contradict each other.
 */
export function outputFromFlags({ text, on }: ParsedFlags): Output | undefined {
  const path = text["output"];
  const chosen = text["format"] === undefined ? undefined : choiceFrom("format", text["format"], FORMATS);
  if (path === undefined) {
    if (chosen === undefined && on["overwrite"] !== true) return undefined;
    throw new UsageError(`${chosen === undefined ? "--overwrite" : "--format"} needs --output`);
  }
  const ending = endingOf(path);
  const { format, ...ofEnding } = ending ?? { format: chosen ?? "parquet" };
  if (chosen !== undefined && chosen !== format) {
    throw new UsageError(`--format is ${chosen}, but the ending of "${path}" means ${format}`);
  }
  const options = { ...ofEnding, singleFile: ending !== undefined, overwrite: on["overwrite"] === true };
  valueFrom("output", path, () => sinkOf(format, path, options));
  return { path, format, options };
}

/** Runs a Table into an output. */
export function writeResult(
  table: Table,
  { path, format, options }: Output,
  signal: AbortSignal,
): Promise<Written> {
  return table[WRITERS[format]](path, { ...options, signal });
}

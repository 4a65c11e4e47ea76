/** Turns the flags `--table`, `--types`, `--columns` and `--option` of `dask sql` into Tables. */

import { basename } from "node:path";
import type { Client } from "../../../client/client.ts";
import { tableSourceOf } from "../../../collections/formats/options.ts";
import { messageOf } from "../../../internal/errors.ts";
import { findFiles } from "../../../storage/glob.ts";
import { Storage, type StorageOptions } from "../../../storage/storage.ts";
import { readCsv, readNdjson, readParquet } from "../../../collections/table/sources.ts";
import type { Table } from "../../../collections/table/table.ts";
import { choiceFrom, type Flags, type ParsedFlags, UsageError } from "../../flags/flags.ts";
import { parseColumns } from "./columns.ts";
import { endingOf, type Format, FORMATS } from "./formats.ts";

/** The flags that describe the tables of a statement. */
export const INPUT_FLAGS: Flags = {
  table: {
    type: "string",
    value: "[NAME=]PATH",
    isList: true,
    help: "File, folder or glob of Parquet, CSV or NDJSON. Repeatable",
  },
  types: {
    type: "string",
    value: "NAME=COLUMNS",
    isList: true,
    help: 'Types that are not to be inferred, as in "sales=zip varchar, net decimal(9,2)"',
  },
  columns: {
    type: "string",
    value: "NAME=COLUMNS",
    isList: true,
    help: "Like --types, but reads only these columns of CSV or NDJSON",
  },
  option: {
    type: "string",
    value: "NAME.OPTION=VALUE",
    isList: true,
    help: "Option of a table's reader, as in sales.skipLines=2 or sales.format=csv",
  },
};

/** The files of a table, and how to read them. */
export interface Input {
  readonly name: string;
  readonly paths: readonly string[];
  readonly format: Format;
  readonly options: Readonly<Record<string, unknown>>;
}

/** What the flags say about one table. */
interface Declared {
  readonly paths: string[];
  readonly options: Map<string, unknown>;
}

const TYPE_FLAGS = ["types", "columns"] as const;
const READERS = { parquet: readParquet, csv: readCsv, ndjson: readNdjson } as const;

/**
 * Returns the tables that the flags declare. It needs no cluster.
 *
 * @throws {UsageError} If a flag is invalid, or the format of a table can't be told.
 */
export async function inputsFromFlags({ lists }: ParsedFlags): Promise<Input[]> {
  const tables = new Map<string, Declared>();
  for (const text of lists["table"] ?? []) {
    const [name, path] = nameAndPath(text);
    tables.getOrInsert(name, { paths: [], options: new Map() }).paths.push(path);
  }
  const setOption = (flag: string, name: string, option: string, value: unknown): void => {
    const options = tables.get(name)?.options;
    if (options === undefined) {
      throw new UsageError(`--${flag} is for "${name}", but no --table has that name`);
    }
    if (options.has(option)) throw new UsageError(`--${flag} gives "${option}" of "${name}" twice`);
    options.set(option, value);
  };
  for (const flag of TYPE_FLAGS) {
    for (const text of lists[flag] ?? []) {
      const [, name, columns = ""] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
      if (name === undefined) {
        throw new UsageError(`--${flag} must begin with a table's name: "NAME=${text}"`);
      }
      setOption(flag, name, flag, parseColumns(columns, flag));
    }
  }
  for (const text of lists["option"] ?? []) {
    const [, name, option = "", value = ""] = /^([^=]+)\.(\w+)=(.*)$/s.exec(text) ?? [];
    // The text is not quoted, because the option `headers` may have a secret.
    if (name === undefined) throw new UsageError("--option takes NAME.OPTION=VALUE, as in sales.skipLines=2");
    setOption("option", name, option, jsonOrText(value));
  }
  return await Promise.all(tables.entries().map(([name, declared]) => inputOf(name, declared)));
}

/** Returns a Table for each input, by name. */
export function tablesOf(client: Client, inputs: readonly Input[]): Record<string, Table> {
  return Object.fromEntries(
    inputs.map((
      { name, paths, format, options },
    ) => [name, READERS[format](client, paths, options as never)]),
  );
}

/** A path may have a `=` too, as in `sales/year=2024`, but only after a character that no name has. */
function nameAndPath(text: string): [name: string, path: string] {
  const [, given, path = text] = /^([^=/\\:]+)=(.+)$/s.exec(text) ?? [];
  const name = given ?? /^[\p{L}\p{N}_ -]+(?=\.|$)/u.exec(basename(path))?.[0];
  if (name === undefined) throw new UsageError(`--table needs a name for these files: "NAME=${text}"`);
  return [name, path];
}

function jsonOrText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

async function inputOf(name: string, { paths, options: given }: Declared): Promise<Input> {
  const { format: chosen, ...options } = Object.fromEntries(given);
  const format = chosen === undefined
    ? await formatOf(name, paths, options)
    : choiceFrom(`option ${name}.format`, String(chosen), FORMATS);
  const flag = TYPE_FLAGS.find((one) => given.has(one));
  if (format === "parquet" && flag !== undefined) {
    throw new UsageError(`"${name}" is Parquet, which has its own columns: leave out --${flag}`);
  }
  try {
    tableSourceOf(format, paths, options);
  } catch (cause) {
    throw new UsageError(`the table "${name}": ${messageOf(cause)}`, { cause });
  }
  return { name, paths, format, options };
}

/** Returns the format by the endings of the paths, or else of the files that this machine finds there. */
async function formatOf(name: string, paths: readonly string[], options: StorageOptions): Promise<Format> {
  const advice = `use a glob such as "*.parquet", or add --option ${name}.format=${FORMATS.join("|")}`;
  const formats = new Set<Format | undefined>();
  for (const path of paths) {
    const names = endingOf(path) !== undefined
      ? [path]
      : (await findFiles(new Storage(options), path)).files.map(({ url }) => url);
    if (names.length === 0) {
      throw new UsageError(`"${name}" has no files at "${path}". If only the workers see them, ${advice}`);
    }
    for (const one of names) formats.add(endingOf(one)?.format);
  }
  const [format] = formats;
  if (format !== undefined && formats.size === 1) return format;
  throw new UsageError(`the endings of the files of "${name}" don't show one format: ${advice}`);
}

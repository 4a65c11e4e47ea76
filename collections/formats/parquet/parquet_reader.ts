/**
 * Reads Parquet, a slice of rows at a time, and only the wanted columns. All files of a source give rows of
 * one type, which is decided from their footers.
 */

import type { RowGroup } from "hyparquet";
import { displayUrl, type FileInfo, schemeOf } from "../../../storage/storage.ts";
import { BadValue, locateColumns, nameSearch, placesIn, rowTemplate } from "../common/columns.ts";
import type { Split } from "../common/format.ts";
import { type Declared, declaredFields, declaredName, type Field } from "../common/parquet_columns.ts";
import { located, type Origin } from "../common/row_places.ts";
import { decodedSize, type GroupRun, ParquetFile, type RowRange } from "./parquet_file.ts";
import { commonType, decimalDigitsOf, defaultType, type Stored, storedName } from "./parquet_schema.ts";
import { converterOf } from "./parquet_values.ts";
import { BadFileError, describeFault, quoted, type Reader, SKIP_ADVICE } from "../common/reader.ts";

const BATCH_ROWS = 2048;
/** What a value in a list or a struct takes in a Table. */
const NESTED_VALUE_BYTES = 8;

/** A column of a file. `isEmpty` is set if the file's statistics say that it has only nulls. */
interface StoredColumn extends Field<Stored> {
  readonly isEmpty: boolean;
}

/** The layout that `plan` gives, and a file that has it. */
interface FileSchema {
  readonly file: FileInfo;
  readonly columns: readonly StoredColumn[];
}

/** A column of the rows, and what one file has of it. */
interface LayoutColumn extends Field<Declared> {
  /** Its name in the file, if that has it. */
  readonly column: string | undefined;
  readonly isEmpty: boolean;
  /** The largest precision of its decimals in the file; 0 if it has none. */
  readonly decimalDigits: number;
}

/** The layout that `unify` gives. */
export type ParquetLayout = readonly LayoutColumn[];

/** The `detail` of a split. */
export interface Detail extends Pick<RowRange, "resume"> {
  /** Until it is cut: a hash that is equal for files with exactly the same types. */
  readonly schema?: string;
  /** The row groups that have its rows, unless it is the only split of its file. */
  readonly run?: GroupRun;
  /** Until it is cut, if its rows go to a Table. */
  readonly forTable?: {
    /** The number of rows in its file. */
    readonly fileRows: number;
    /** Whether the file is local, and has neither page checksums nor timestamps of 96 bits. */
    readonly isPlain: boolean;
    /** The stored bytes of its strings and nested values, without compression, by the file's column. */
    readonly variableBytes: ReadonlyMap<string, number>;
  };
}

/** Reads Parquet files. A split is a run of row groups, until it is cut. */
export const parquetReader: Reader = {
  async plan({ storage, file, options, blockSize }) {
    const source = await ParquetFile.open(storage, file);
    const { metadata, fields } = source;
    const filled = new Set<string | undefined>();
    for (const { meta_data: chunk } of metadata.row_groups.flatMap(({ columns }) => columns)) {
      const [name, ...nested] = chunk?.path_in_schema ?? [];
      if (nested.length > 0 || chunk?.statistics?.null_count !== chunk?.num_values) filled.add(name);
    }
    const layout = fields.map((field) => ({ ...field, isEmpty: !filled.has(field.name) }));

    const declared = options.columns && nameSearch(Object.keys(options.columns));
    const wanted = new Set(fields.map(({ name }) => name).filter((name) => declared?.(name).length !== 0));
    const runs: { start: number; end: number; size: number; uncutSize: number; groups: [number, number] }[] =
      [];
    metadata.row_groups.forEach((group, index) => {
      const [size, rows] = [Number(group.total_byte_size), Number(group.num_rows)];
      let last = runs.at(-1);
      if (last === undefined || last.size + size > blockSize) {
        if (rows === 0) return;
        const start = last?.end ?? 0;
        runs.push(last = { start, end: start, size: 0, uncutSize: 0, groups: [index, index] });
      }
      last.end += rows;
      last.size += size;
      last.uncutSize += decodedSize(group, (column) => wanted.has(column));
      last.groups[1] = index + 1;
    });
    const locate = runs.length > 1 ? await source.locateGroups() : undefined;
    const isPlain = options.isForTable === true && schemeOf(file.url) === undefined &&
      metadata.schema.every(({ type }) => type !== "INT96") && !await source.mayHaveChecksums();
    const forTable = (groups: readonly RowGroup[]) => (
      { fileRows: runs.at(-1)?.end ?? 0, isPlain, variableBytes: variableBytesIn(groups) }
    );
    return runs.map(({ groups, ...range }) => {
      const run = locate && { run: { ...locate(...groups), first: range.start } };
      const detail: Detail = {
        schema: source.schemaHash,
        ...run,
        ...options.isForTable && { forTable: forTable(metadata.row_groups.slice(...groups)) },
      };
      return { ...range, layout, detail };
    });
  },

  unify(splits, folderColumns) {
    const schemas = new Map<unknown, FileSchema>();
    for (const { file, layout } of splits) {
      if (!schemas.has(layout)) schemas.set(layout, { file, columns: layout as StoredColumn[] });
    }
    const layouts = layoutsOf([...schemas.values()], splits[0]?.options.columns, folderColumns);
    const byPlan = new Map([...schemas.keys()].map((planned, i) => [planned, layouts[i]]));
    return splits.map((split): Split => ({ ...split, layout: byPlan.get(split.layout) }));
  },

  columnsOf: ({ layout }) =>
    (layout as ParquetLayout).map(({ name, type, column }) => (
      { name, type: declaredName(type) + (type.isNullable ? "?" : ""), isInFile: column !== undefined }
    )),

  async *cut(storage, { file, start, end, layout, detail }, size) {
    const { run } = (detail ?? {}) as Detail;
    const source = await ParquetFile.open(storage, file, run);
    const columns = (layout as ParquetLayout).flatMap(({ column }) => column ?? []);
    for await (const { resume, ...rows } of source.cut(columns, { start, end }, size)) {
      yield { ...rows, detail: { run, resume } };
    }
  },

  async *read(storage, { file, options, start, end, layout, detail }, onSkip) {
    const { run, resume } = (detail ?? {}) as Detail;
    const source = await ParquetFile.open(storage, file, run);
    const types = new Map(source.fields.map(({ name, type }) => [name, type]));
    const template = rowTemplate((layout as ParquetLayout).map(({ name }) => name));
    const columns = (layout as ParquetLayout).flatMap(({ name, type, column }) => {
      if (column === undefined) return [];
      const stored = types.get(column) as Stored;
      const isRaw = type.kind === "bytes" && (stored.kind === "string" || stored.kind === "json");
      if (isRaw) source.keepBytes(column);
      return { name, column, convert: converterOf(isRaw ? { kind: "bytes" } : stored, type) };
    });
    const origin: Origin = { path: displayUrl(file.url), unit: "row" };
    for await (const slice of source.slices(columns.map(({ column }) => column), { start, end, resume })) {
      for (let first = 0; first < slice.size; first += BATCH_ROWS) {
        const rows = Array.from(
          { length: Math.min(BATCH_ROWS, slice.size - first) },
          () => ({ ...template }),
        );
        const faults = new Map<number, { name: string; fault: BadValue }>();
        columns.forEach(({ name, convert }, c) => {
          const values = slice.data[c] as ArrayLike<unknown>;
          rows.forEach((row, i) => { // hot: per value
            const value = row[name] = convert(values[first + i]);
            if (value instanceof BadValue && !faults.get(i)?.fault.isAmbiguous) {
              faults.set(i, { name, fault: value });
            }
          });
        });
        for (const [i, { name, fault }] of [...faults].sort(([a], [b]) => a - b)) {
          const place = `row ${slice.first + first + i + 1}`;
          const reason = `the value in the column ${quoted(name)} ${fault.message}`;
          if (fault.isAmbiguous) throw new BadFileError(file, place, reason);
          if (options.badRows !== "skip") throw new BadFileError(file, place, reason + SKIP_ADVICE);
          onSkip?.({ describe: () => Promise.resolve(describeFault(file, place, reason)) });
        }
        const number = slice.first + first + 1;
        const kept = faults.size === 0 ? undefined : [...rows.keys()].filter((i) => !faults.has(i));
        yield located(kept?.map((i) => rows[i]) ?? rows, (i) => [origin, number + (kept?.[i] ?? i)]);
      }
    }
  },
};

function variableBytesIn(groups: readonly RowGroup[]): Map<string, number> {
  const bytes = new Map<string, number>();
  for (const { meta_data: chunk } of groups.flatMap(({ columns }) => columns)) {
    const [name = "", ...nested] = chunk?.path_in_schema ?? [];
    if (chunk === undefined || (nested.length === 0 && !chunk.type.endsWith("BYTE_ARRAY"))) continue;
    // A nested value may be stored in a bit or less.
    const values = nested.length > 0 ? Number(chunk.num_values) * NESTED_VALUE_BYTES : 0;
    bytes.set(name, (bytes.get(name) ?? 0) + Number(chunk.total_uncompressed_size) + values);
  }
  return bytes;
}

/** A column of the rows, and the column that each schema has for it. */
interface Match {
  readonly name: string;
  readonly declared?: Declared;
  readonly sources: (StoredColumn | undefined)[];
}

/** Returns the final layout for each schema. */
function layoutsOf(
  schemas: readonly FileSchema[],
  columns: object | undefined,
  folderColumns: readonly string[],
): ParquetLayout[] {
  const matches = columns === undefined
    ? matchAll(schemas)
    : matchDeclared(schemas, declaredFields(columns), folderColumns);
  const types = matches.map((match) => typeOf(match, schemas));
  return schemas.map((_, s) =>
    matches.map(({ name, sources }, i) => ({
      name,
      type: types[i] as Declared,
      column: sources[s]?.name,
      isEmpty: sources[s]?.isEmpty ?? true,
      decimalDigits: decimalDigitsOf(sources[s]?.type ?? { kind: "null" }),
    }))
  );
}

/** Matches the columns of all files by name, in the order of their first appearance. */
function matchAll(schemas: readonly FileSchema[]): Match[] {
  const matches: Match[] = [];
  schemas.forEach(({ file, columns }, s) => {
    const names = columns.map(({ name }) => name);
    if (new Set(names).size < names.length) {
      throw new BadFileError(file, undefined, locateColumns(names, names) as string);
    }
    placesIn(matches, columns).forEach((place, i) => {
      if (place < 0) place = matches.push({ name: names[i] as string, sources: [] }) - 1;
      (matches[place] as Match).sources[s] = columns[i];
    });
  });
  return matches;
}

/** Finds the declared columns. A file may lack one that allows `null`, if another file has it. */
function matchDeclared(
  schemas: readonly FileSchema[],
  fields: readonly Field<Declared>[],
  folderColumns: readonly string[],
): Match[] {
  const inFolders = nameSearch(folderColumns);
  const namesOf = ({ columns }: FileSchema) => columns.map(({ name }) => name);
  const inAnyFile = nameSearch([...new Set(schemas.flatMap(namesOf))]);
  const matches = fields.map(({ name, type }): Match => ({ name, declared: type, sources: [] }));
  schemas.forEach((schema, s) => {
    const names = namesOf(schema);
    const inFile = nameSearch(names);
    const wanted = matches.filter(({ name, declared }) => {
      if (inFile(name).length > 0 || inFolders(name).length > 0) return inFile(name).length > 0;
      if (inAnyFile(name).length === 0) return true;
      if (declared?.isNullable) return false;
      const advice = 'Other files have it. To read it as null here, add "?" to its type.';
      throw new BadFileError(schema.file, undefined, `the file has no column ${quoted(name)}. ${advice}`);
    });
    const indexes = locateColumns(names, wanted.map(({ name }) => name));
    if (typeof indexes === "string") throw new BadFileError(schema.file, undefined, indexes);
    wanted.forEach(({ sources }, i) => sources[s] = schema.columns[indexes[i] as number]);
  });
  return matches;
}

/** Returns the type in which all files give a column. */
function typeOf({ name, declared, sources }: Match, schemas: readonly FileSchema[]): Declared {
  const present = schemas.flatMap(({ file }, s) => sources[s] === undefined ? [] : { file, ...sources[s] });
  const [first] = present.sort((a, b) => Number(a.isEmpty) - Number(b.isEmpty));
  if (first === undefined) return declared as Declared;
  let common: Stored = { kind: "null" };
  for (const { file, type, isEmpty } of present) {
    const wider = commonType(common, type);
    if (wider !== undefined) common = wider;
    else if (isEmpty) continue;
    else if (declared !== undefined) return declared;
    else {
      const other = present.find((earlier) => commonType(earlier.type, type) === undefined) ?? first;
      const reason = `the column ${quoted(name)} has the type ${storedName(type)}, but ` +
        `${storedName(other.type)} in ${displayUrl(other.file.url)}. Read these files separately, or as ` +
        'a Bag with the option columns: its type "json" takes each value as it is.';
      throw new BadFileError(file, undefined, reason);
    }
  }
  const unknown = declared && unknownField(declared, common);
  if (unknown === undefined) return declared === undefined ? defaultType(common) : resolved(declared, common);
  const reason = `the column ${quoted(name)} has no field ${quoted(unknown)}. It is ${storedName(common)}.`;
  throw new BadFileError(first.file, undefined, reason);
}

/** Replaces `"json"` in a declared type by the type that the files have in common there. */
function resolved(declared: Declared, common: Stored): Declared {
  if (declared.kind === "json") return defaultType(common);
  if (declared.kind === "list" && common.kind === "list") {
    return { ...declared, item: resolved(declared.item, common.item) };
  }
  if (declared.kind !== "struct" || common.kind !== "struct") return declared;
  const places = placesIn(common.fields, declared.fields);
  const fields = declared.fields.map(({ name, type }, i) => (
    { name, type: resolved(type, (common.fields[places[i] as number] as Field<Stored>).type) }
  ));
  return { ...declared, fields };
}

/** Returns the name of a field that is declared, but that no file has. */
function unknownField(declared: Declared, common: Stored): string | undefined {
  if (declared.kind === "list" && common.kind === "list") return unknownField(declared.item, common.item);
  if (declared.kind !== "struct" || common.kind !== "struct") return undefined;
  const places = placesIn(common.fields, declared.fields);
  return declared.fields.map(({ name, type }, i) => {
    const field = common.fields[places[i] as number];
    return field === undefined ? name : unknownField(type, field.type);
  }).find((name) => name !== undefined);
}

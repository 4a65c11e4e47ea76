/**
 * The types in the option `columns` of all readers and writers. CSV has those that are not nested or binary.
 * The client checks them, so this module loads no library.
 */

import { RECORD, type Validator } from "../../../internal/options/validators.ts";
import type { ColumnValues } from "./format.ts";

/**
 * The JavaScript type of each Parquet column type that is not a list or struct.
 *
 * @internal
 */
export interface ParquetValues extends ColumnValues {
  /** Binary data. */
  bytes: Uint8Array;
  /** Any value, also `null`. It is read with the file's own type, and written as JSON. */
  json: unknown;
}

/**
 * The type of a Parquet column. `?` allows `null`, and `[]` makes a list. An object of types is a struct, and
 * an array of one type is a list of that type; these two forms always allow `null`.
 */
export type ParquetType =
  | `${keyof ParquetValues}${"" | "?"}${"" | "[]" | "[]?"}`
  | readonly [ParquetType]
  | ParquetColumns;

/** Names of Parquet columns, or of the fields of a struct, with their types. */
export interface ParquetColumns {
  /** The type of the column or field of this name. */
  readonly [name: string]: ParquetType;
}

/**
 * The JavaScript type of the Parquet column type `T`.
 *
 * @internal
 */
export type ParquetValue<T> = ParquetType extends T ? unknown
  : T extends `${infer Base}?` ? ParquetValue<Base> | null
  : T extends `${infer Item}[]` ? ParquetValue<Item>[]
  : T extends keyof ParquetValues ? ParquetValues[T]
  : T extends readonly [infer Item] ? ParquetValue<Item>[] | null
  : ParquetRow<T> | null;

/** The type of the rows that have the Parquet columns `C`. */
export type ParquetRow<C> = { -readonly [Name in keyof C]: ParquetValue<C[Name]> };

/** A named part of a row or struct. */
export interface Field<T> {
  readonly name: string;
  readonly type: T;
}

/** A parsed {@linkcode ParquetType}. Only types that are derived from files have maps. */
export type Declared =
  & {
    readonly isNullable: boolean;
    /** Set for a `"number"` that the program has not asked for, which must not round a decimal. */
    readonly isExact?: boolean;
  }
  & (
    | { readonly kind: typeof SCALARS[number] }
    | { readonly kind: "decimal"; readonly precision: number; readonly scale: number }
    | { readonly kind: "list"; readonly item: Declared }
    | { readonly kind: "map"; readonly item: Declared }
    | { readonly kind: "struct"; readonly fields: readonly Field<Declared>[] }
  );

const TEXT_SCALARS = [
  "string",
  "number",
  "bigint",
  "boolean",
  "date",
  "int32",
  "day",
  "instant(us)",
  "instant(ns)",
  "timestamp(us)",
  "timestamp(ns)",
  "time(us)",
  "time(ns)",
] as const;
const SCALARS = [...TEXT_SCALARS, "bytes", "json"] as const;
/** The most digits that Arrow's decimals have. */
const PRECISION_MAX = 76;
/** Maximum nesting of a type. It also ends the walk of a cycle. */
const DEPTH_MAX = 32;

const TYPE: Validator = {
  wanted: `${oneOfTypes(SCALARS)} or "[]"; or an object of types; or an array of one type`,
  accepts: (value) => parseParquetType(value) !== undefined,
  texts: SCALARS.flatMap((name) => [name, `${name}?`]),
};

/** Validator for the type of a column of CSV. */
export const TEXT_TYPE: Validator = {
  wanted: oneOfTypes(TEXT_SCALARS),
  accepts: (value) => [...TEXT_SCALARS, "decimal"].includes(parseParquetType(value)?.kind ?? ""),
  texts: TEXT_SCALARS.flatMap((name) => [name, `${name}?`]),
};

/** Validator for {@linkcode ParquetColumns}. */
export const PARQUET_COLUMNS: Validator = {
  wanted: 'an object with a type for each column, such as { city: "string", amount: "number?" }',
  accepts: (value) => RECORD.accepts(value) && parseParquetType(value)?.kind === "struct",
  parts: TYPE,
};

/** Parses columns that {@linkcode PARQUET_COLUMNS} has accepted. */
export function declaredFields(columns: object): Field<Declared>[] {
  return Object.entries(columns).map(([name, type]) => ({ name, type: parseParquetType(type) as Declared }));
}

/** Returns the name of a type without its `?`, such as `decimal(9,2)`; for a nested one, its kind. */
export function declaredName(type: Declared): string {
  return type.kind === "decimal" ? `decimal(${type.precision},${type.scale})` : type.kind;
}

function oneOfTypes(names: readonly string[]): string {
  const quoted = names.map((name) => `"${name}"`);
  return `one of ${quoted.join(", ")} or "decimal(precision,scale)", optionally with "?"`;
}

/** Returns `undefined` if `type` is not a {@linkcode ParquetType}. */
export function parseParquetType(type: unknown, depth = 0): Declared | undefined {
  if (depth > DEPTH_MAX) return undefined;
  if (typeof type === "string") {
    const isNullable = type.endsWith("?");
    const base = isNullable ? type.slice(0, -1) : type;
    if (base.endsWith("[]")) {
      const item = parseParquetType(base.slice(0, -2), depth + 1);
      return item && { kind: "list", item, isNullable };
    }
    const kind = SCALARS.find((name) => name === base);
    if (kind !== undefined) return { kind, isNullable: isNullable || kind === "json" };
    const [, precision = 0, scale = 0] = /^decimal\((\d+), ?(\d+)\)$/.exec(base)?.map(Number) ?? [];
    const isValid = precision >= 1 && precision <= PRECISION_MAX && scale <= precision;
    return isValid ? { kind: "decimal", precision, scale, isNullable } : undefined;
  }
  if (Array.isArray(type)) {
    const item = type.length === 1 ? parseParquetType(type[0], depth + 1) : undefined;
    return item && { kind: "list", item, isNullable: true };
  }
  if (!RECORD.accepts(type)) return undefined;
  const fields: Field<Declared>[] = [];
  for (const [name, part] of Object.entries(type as object)) {
    const field = parseParquetType(part, depth + 1);
    if (field === undefined) return undefined;
    fields.push({ name, type: field });
  }
  return fields.length > 0 ? { kind: "struct", fields, isNullable: true } : undefined;
}

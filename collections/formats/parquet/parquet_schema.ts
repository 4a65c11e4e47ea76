/**
 * The types that Parquet files store, and the one type that several files have in common.
 *
 * hyparquet rounds decimals and times, and loses some keys of maps. So {@linkcode takeSchema} removes those
 * annotations from the metadata, hyparquet returns the plain values, and `parquet_values.ts` converts them.
 */

import type { SchemaElement, SchemaTree } from "hyparquet";
import { placesIn } from "../common/columns.ts";
import type { Declared, Field } from "../common/parquet_columns.ts";

/** The type of a column in a file, as plain data. */
export type Stored =
  | { readonly kind: "null" | "boolean" | "int32" | "int64" | "float" | "string" | "bytes" | "interval" }
  /** JSON text, and values that hyparquet decodes: variants and geometries. */
  | { readonly kind: "json" | "any" }
  | { readonly kind: "decimal"; readonly precision: number; readonly scale: number }
  /** `unit` is in nanoseconds. */
  | { readonly kind: "timestamp" | "time"; readonly unit: number | "int96" }
  /** With `under`, hyparquet returns an object that has the items in that property. */
  | { readonly kind: "list"; readonly item: Stored; readonly under?: string }
  /** hyparquet returns an object whose property `under` lists the entries. */
  | {
    readonly kind: "map";
    readonly under: string;
    readonly key: Field<Stored>;
    readonly value: Field<Stored>;
  }
  | { readonly kind: "struct"; readonly fields: readonly Field<Stored>[] };

/** Nanoseconds per day. */
export const DAY = 86_400e9;

const UNITS = { MILLIS: 1e6, MICROS: 1e3, NANOS: 1 };
const NUMERIC: readonly Stored["kind"][] = ["int32", "int64", "decimal", "float"];
const NESTED: readonly Stored["kind"][] = ["json", "any", "list", "map", "struct"];

/** Returns the columns of a file, and changes its schema so that hyparquet returns what they describe. */
export function takeSchema(root: SchemaTree): Field<Stored>[] {
  return root.children.map(fieldOf);
}

/**
 * Returns a type that holds the values of both, or `undefined` if there is none. It only serves as input to
 * itself and to {@linkcode defaultType}.
 */
export function commonType(a: Stored, b: Stored): Stored | undefined {
  if (a.kind === "null" || b.kind === "null") return a.kind === "null" ? b : a;
  if (a.kind === "list" && b.kind === "list") {
    const item = commonType(a.item, b.item);
    return item && { ...a, item };
  }
  if (a.kind === "map" && b.kind === "map") {
    const type = commonType(a.value.type, b.value.type);
    return type && { ...a, value: { ...a.value, type } };
  }
  if (a.kind === "struct" && b.kind === "struct") {
    const fields = [...a.fields];
    for (const [i, index] of placesIn(a.fields, b.fields).entries()) {
      const [known, field] = [fields[index], b.fields[i] as Field<Stored>];
      const type = known === undefined ? field.type : commonType(known.type, field.type);
      if (type === undefined) return undefined;
      fields[known === undefined ? fields.length : index] = { name: (known ?? field).name, type };
    }
    return { kind: "struct", fields };
  }
  if (a.kind === b.kind) return a;
  if (NUMERIC.includes(a.kind) && NUMERIC.includes(b.kind)) {
    return NUMERIC.indexOf(a.kind) > NUMERIC.indexOf(b.kind) ? a : b;
  }
  const hasJson = [a, b].some(({ kind }) => kind === "json" || kind === "any");
  return hasJson && NESTED.includes(a.kind) && NESTED.includes(b.kind) ? { kind: "any" } : undefined;
}

/** Returns the type in which a column is read without `columns`. */
export function defaultType(type: Stored): Declared {
  const isNullable = true;
  switch (type.kind) {
    case "boolean":
    case "string":
    case "bytes":
      return { kind: type.kind, isNullable };
    case "int32":
    case "float":
    case "decimal":
      return { kind: "number", isNullable, isExact: true };
    case "int64":
    case "time":
      return { kind: "bigint", isNullable };
    case "timestamp":
      return { kind: "date", isNullable };
    case "list":
      return { kind: "list", item: defaultType(type.item), isNullable };
    case "map":
      return { kind: "map", item: defaultType(type.value.type), isNullable };
    case "struct": {
      const fields = type.fields.map(({ name, type }) => ({ name, type: defaultType(type) }));
      return { kind: "struct", fields, isNullable };
    }
    case "null":
    case "interval":
    case "json":
    case "any":
      return { kind: "json", isNullable };
  }
}

/** Returns the largest precision of the decimals in a type, or 0 if it has none. */
export function decimalDigitsOf(type: Stored): number {
  if (type.kind === "list") return decimalDigitsOf(type.item);
  if (type.kind === "decimal") return type.precision;
  const fields = type.kind === "map" ? [type.key, type.value] : type.kind === "struct" ? type.fields : [];
  return fields.reduce((most, { type }) => Math.max(most, decimalDigitsOf(type)), 0);
}

/** Names a type for a message. */
export function storedName(type: Stored): string {
  if (type.kind === "list") return `${storedName(type.item)}[]`;
  if (type.kind === "map") return `map of ${storedName(type.value.type)}`;
  if (type.kind !== "struct") return type.kind;
  return `{ ${type.fields.map(({ name, type }) => `${name}: ${storedName(type)}`).join(", ")} }`;
}

function fieldOf(node: SchemaTree): Field<Stored> {
  const { name, repetition_type } = node.element;
  const type = typeOf(node);
  return { name, type: repetition_type === "REPEATED" ? { kind: "list", item: type } : type };
}

/** Follows `LogicalTypes.md` of parquet-format, with its rules for the lists and maps of old writers. */
function typeOf({ element, children }: SchemaTree): Stored {
  const [group] = children;
  if (group === undefined) return leafOf(element);
  if (element.logical_type?.type === "VARIANT") return { kind: "any" };
  const annotation = element.converted_type ?? element.logical_type?.type;
  const under = group.element.name;
  delete element.converted_type;
  delete element.logical_type;
  if (children.length === 1 && group.element.repetition_type === "REPEATED") {
    const isMap = annotation === "MAP" || annotation === "MAP_KEY_VALUE";
    const [first, second, third] = group.children;
    if (isMap && first !== undefined && second !== undefined && third === undefined) {
      return { kind: "map", under, key: fieldOf(first), value: fieldOf(second) };
    }
    if (isMap || annotation === "LIST") {
      const isItem = first === undefined || second !== undefined ||
        (under === "array" || under === `${element.name}_tuple`) &&
          first.element.repetition_type !== "REPEATED";
      if (isItem) return { kind: "list", item: typeOf(group), under };
      element.converted_type = "LIST";
      return { kind: "list", item: fieldOf(first).type };
    }
  }
  return { kind: "struct", fields: children.map(fieldOf) };
}

function leafOf(element: SchemaElement): Stored {
  const { type, logical_type: logical, converted_type: converted } = element;
  const plain = (stored: Stored): Stored => {
    delete element.logical_type;
    element.converted_type = "INT_64"; // hyparquet converts nothing for it, not even INT96
    return stored;
  };
  if (logical?.type === "NULL") return { kind: "null" };
  if (logical?.type === "TIMESTAMP") return plain({ kind: "timestamp", unit: UNITS[logical.unit] });
  if (logical?.type === "TIME") return plain({ kind: "time", unit: UNITS[logical.unit] });
  if (logical?.type === "DECIMAL") {
    return plain({ kind: "decimal", precision: logical.precision, scale: logical.scale });
  }
  if (logical?.type === "GEOMETRY" || logical?.type === "GEOGRAPHY") return { kind: "any" };
  if (logical?.type === "FLOAT16") return { kind: "float" };
  if (logical?.type === "UUID") return { kind: "string" };
  switch (converted ?? logical?.type) {
    case "DECIMAL":
      return plain({ kind: "decimal", precision: element.precision ?? 38, scale: element.scale ?? 0 });
    case "DATE":
      return plain({ kind: "timestamp", unit: DAY });
    case "TIMESTAMP_MILLIS":
    case "TIMESTAMP_MICROS":
      return plain({
        kind: "timestamp",
        unit: converted === "TIMESTAMP_MILLIS" ? UNITS.MILLIS : UNITS.MICROS,
      });
    case "TIME_MILLIS":
    case "TIME_MICROS":
      return plain({ kind: "time", unit: converted === "TIME_MILLIS" ? UNITS.MILLIS : UNITS.MICROS });
    case "INTERVAL":
      return plain({ kind: "interval" });
    case "JSON":
      return plain({ kind: "json" });
    case "BSON":
      return plain({ kind: "bytes" });
    case "UTF8":
    case "STRING":
    case "ENUM":
      element.converted_type = "UTF8";
      return { kind: "string" };
  }
  if (type === "INT96") return plain({ kind: "timestamp", unit: "int96" });
  if (type === "INT32" || type === "INT64") return { kind: type === "INT32" ? "int32" : "int64" };
  return { kind: type === "BOOLEAN" ? "boolean" : type === "FLOAT" || type === "DOUBLE" ? "float" : "bytes" };
}

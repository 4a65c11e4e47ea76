/** Gives the objects of NDJSON declared columns, as a Table needs them. Bags take the values as they are. */

import { BadValue } from "./common/columns.ts";
import type { Split } from "./common/format.ts";
import { type Declared, declaredFields, type Field } from "./common/parquet_columns.ts";
import { type FileColumn, quoted } from "./common/reader.ts";
import { BadRowError, typeName } from "./common/writer.ts";
import { dateParser } from "./csv/csv_dates.ts";
import { encoderOf } from "./parquet/parquet_encoders.ts";

const parseDate = dateParser("YYYY-MM-DD");

/** Returns the columns of the option `columns`. Any of them may come from a folder. */
export function jsonColumnsOf({ options: { columns = {} } }: Split): FileColumn[] {
  return declaredFields(columns).map(({ name, type }) => (
    { name, type: type.kind + (type.isNullable ? "?" : ""), isInFile: false }
  ));
}

/** Returns a function that gives a parsed value the split's columns, or says why it is a bad row. */
export function rowConverter({ options: { columns }, fromFolders = {} }: Split): (value: unknown) => unknown {
  if (columns === undefined) return (value) => value;
  const fields = declaredFields(columns).map((field) => ({
    ...field,
    check: encoderOf(field.name, field.type),
  }));
  return (row) => {
    if (!isObject(row)) return new BadValue(`the line has ${typeName(row)}, not an object.`);
    try {
      for (const { name, type, check } of fields) { // hot: per value
        if (Object.hasOwn(row, name)) check(row[name] = converted(row[name], { name, type }));
        else if (!Object.hasOwn(fromFolders, name) && !type.isNullable) {
          return new BadValue(`the row has no property ${quoted(name)}. To allow that, add "?" to its type.`);
        }
      }
      return row;
    } catch (error) {
      if (error instanceof BadRowError) return new BadValue(error.message);
      throw error;
    }
  };
}

/** Parses the dates in a value, and drops the fields of its objects that were not declared. */
function converted(value: unknown, { name, type }: Field<Declared>): unknown {
  if (type.kind === "list" && Array.isArray(value)) {
    return value.map((item) => converted(item, { name, type: type.item }));
  }
  if (type.kind === "struct" && isObject(value)) {
    const present = type.fields.filter(({ name }) => Object.hasOwn(value, name));
    return Object.fromEntries(present.map((field) => [field.name, converted(value[field.name], field)]));
  }
  if (typeof value !== "string" || (type.kind !== "date" && type.kind !== "day")) return value;
  const date = parseDate(value);
  if (date instanceof BadValue) throw new BadRowError(`${quoted(value)} in ${quoted(name)} ${date.message}`);
  return date;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

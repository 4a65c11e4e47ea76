/** Gives the objects of NDJSON their declared or inferred columns. Without any, values stay as they are. */

import { BadValue, rowTemplate } from "./common/columns.ts";
import type { Split } from "./common/format.ts";
import { isRawJSON, parseExactJson, parseJson, parseWrittenJson } from "./common/json.ts";
import { misfit, typesOption } from "./common/misfits.ts";
import {
  type Declared,
  declaredFields,
  declaredName,
  type Field,
  parseParquetType,
} from "./common/parquet_columns.ts";
import { type FileColumn, quoted } from "./common/reader.ts";
import { numberShape, type Shape, structShape, typeOfShape, union } from "./common/shapes.ts";
import { isTimeKind } from "./common/times.ts";
import { BadRowError, typeName } from "./common/writer.ts";
import { timeParser } from "./csv/csv_dates.ts";
import { timeShaper } from "./csv/csv_shapes.ts";
import { decimalText } from "./parquet/parquet_decimals.ts";
import { encoderOf } from "./parquet/parquet_encoders.ts";

/** Returns a value in the type of its column, or throws a `BadRowError`. */
type Convert = (value: unknown) => unknown;

interface ConvertMode {
  readonly isForTable: boolean;
  /** Whether a string column takes numbers and booleans as their text. With `columns`, it does not. */
  readonly makesText: boolean;
}

/** How the lines of a split become rows. */
export interface LineReader {
  /** Parses a line, or throws a `SyntaxError`. */
  parse(line: string): unknown;
  /** Gives a parsed line the columns, or returns a {@linkcode BadValue} that says why it can't. */
  convert(value: unknown): unknown;
}

/** Carries a {@linkcode BadValue} that must not be skipped out of a nested value. */
class NeedsOtherType extends BadRowError {}

/** A column. If its type was inferred, it has a shape. */
export type JsonField = Field<Declared> & { readonly shape?: Shape | undefined };

/** Values that are nested more deeply are inferred as JSON. */
const DEPTH_MAX = 16;

const stringShape = timeShaper("YYYY-MM-DD");

/** Returns the columns that are read from a split. */
export function jsonFieldsOf({ options, inferred }: Pick<Split, "options" | "inferred">): JsonField[] {
  const declared = declaredFields(options.columns ?? options.types ?? {});
  if (inferred === undefined) return declared;
  return [...inferred].flatMap(([name, shape]) =>
    shape === undefined
      ? declared.filter((field) => field.name === name)
      : { name, shape, type: parseParquetType(typeOfShape(shape)) as Declared }
  );
}

/** Returns the shape of a value from `parseExactJson`. */
export function jsonShape(value: unknown, depth = 0): Shape { // hot: per value
  if (value === null) return "null";
  if (typeof value === "string") return /^\d/.test(value) ? stringShape(value) : "string";
  if (typeof value === "number") return Number.isSafeInteger(value) ? "integer" : "number";
  if (typeof value === "boolean") return "boolean";
  if (isRawJSON(value)) return numberShape(value.rawJSON);
  if (depth === DEPTH_MAX) return "mixed";
  const part = (one: unknown) => jsonShape(one, depth + 1);
  if (Array.isArray(value)) return { item: value.reduce((shape, one) => union(shape, part(one)), "null") };
  return structShape(new Map(Object.entries(value as object).map(([name, one]) => [name, part(one)])));
}

/** Returns the columns of a split's rows. Any of them may come from a folder. */
export function jsonColumnsOf(split: Split): FileColumn[] {
  return (split.sampleSize === undefined ? jsonFieldsOf(split) : []).map(({ name, type }) => (
    { name, type: declaredName(type) + (type.isNullable ? "?" : ""), isInFile: false }
  ));
}

/** Returns the reader of a split's lines. */
export function lineReader(split: Split): LineReader {
  const { options: { columns, isForTable = false }, fromFolders = {}, inferred, sampleSize } = split;
  if (sampleSize !== undefined) {
    return { parse: parseWrittenJson, convert: (value) => isObject(value) ? value : notAnObject(value) };
  }
  if (columns === undefined && inferred === undefined) return { parse: parseJson, convert: (value) => value };
  const declared = jsonFieldsOf(split);
  const fields = declared.map((field) => ({
    ...field,
    convert: field.shape === undefined
      ? converterOf(field, { isForTable, makesText: inferred !== undefined })
      : inferredConverter(field, field.shape),
  }));
  const template = rowTemplate(declared.map(({ name }) => name));
  const convert = (value: unknown): unknown => {
    if (!isObject(value)) return notAnObject(value);
    const unknown = inferred && Object.keys(value).find((name) => !inferred.has(name));
    if (unknown !== undefined) return unknownProperty(unknown, value[unknown]);
    const row = { ...template };
    try {
      for (const { name, type, convert } of fields) { // hot: per value
        if (Object.hasOwn(value, name)) row[name] = convert(value[name]);
        else if (Object.hasOwn(fromFolders, name)) delete row[name];
        else if (!type.isNullable) {
          return new BadValue(`the row has no property ${quoted(name)}. To allow that, add "?" to its type.`);
        }
      }
      return row;
    } catch (error) {
      if (error instanceof BadRowError) return new BadValue(error.message, error instanceof NeedsOtherType);
      throw error;
    }
  };
  return {
    parse: inferred !== undefined || declared.some(({ type }) => needsDigits(type, isForTable))
      ? parseExactJson
      : parseJson,
    convert,
  };
}

function notAnObject(value: unknown): BadValue {
  return new BadValue(`the line has ${typeName(plain(value))}, not an object.`);
}

function unknownProperty(name: string, value: unknown): BadValue {
  return new BadValue(
    `the row has the property ${quoted(name)}, which a sample of the files did not have. To read it, pass ` +
      `${
        typesOption(name, typeOfShape(jsonShape(value)))
      }, or raise sampleSize. To leave it out, pass columns.`,
    true,
  );
}

/** Returns the converter of a column with an inferred type. No value that it refuses may be skipped. */
function inferredConverter(field: Field<Declared>, shape: Shape): Convert {
  const [{ name }, convert] = [field, converterOf(field, { isForTable: true, makesText: true })];
  return (value) => { // hot: per value
    const fault = misfit(name, shape, union(shape, jsonShape(value)));
    if (fault !== undefined) {
      const text = typeof value === "string" ? value : JSON.stringify(value);
      throw new NeedsOtherType(`${quoted(text)} in the column ${quoted(name)} ${fault.message}`);
    }
    try {
      return convert(value);
    } catch (error) {
      if (!(error instanceof BadRowError)) throw error;
      throw new NeedsOtherType(`${error.message} Its type was inferred: the option types sets another.`);
    }
  };
}

/** Whether a type holds numbers that a double may not. The `JSON` of a Table is text, and so it does. */
function needsDigits(type: Declared, isForTable: boolean): boolean {
  if ("item" in type) return needsDigits(type.item, isForTable);
  if ("fields" in type) return type.fields.some((field) => needsDigits(field.type, isForTable));
  return type.kind === "decimal" || type.kind === "json" && isForTable;
}

/** Values must fit their type as for `writeParquet`. Fields that were not declared are dropped. */
function converterOf({ name, type }: Field<Declared>, mode: ConvertMode): Convert {
  const { isForTable, makesText } = mode;
  const check = encoderOf(name, type);
  const checked: Convert = (given) => {
    const value = plain(given);
    check(value);
    return value ?? null;
  };
  if (isTimeKind(type.kind)) {
    const parse = timeParser(type.kind, { dateFormat: "YYYY-MM-DD", isForTable });
    return (value) => {
      if (typeof value !== "string") return checked(value);
      const time = parse(value);
      if (!(time instanceof BadValue)) return time;
      const message = `${quoted(value)} in ${quoted(name)} ${time.message}`;
      throw time.isAmbiguous ? new NeedsOtherType(message) : new BadRowError(message);
    };
  }
  switch (type.kind) {
    case "list": {
      const convert = converterOf({ name: `${name}[]`, type: type.item }, mode);
      return (value) => Array.isArray(value) ? value.map(convert) : checked(value);
    }
    case "struct": {
      const fields = type.fields.map((field) =>
        [field.name, converterOf({ ...field, name: `${name}.${field.name}` }, mode)] as const
      );
      return (value) =>
        isObject(value)
          ? Object.fromEntries(
            fields.map(([key, convert]) => [key, convert(Object.hasOwn(value, key) ? value[key] : null)]),
          )
          : checked(value);
    }
    case "string":
      return makesText ? (value) => checked(scalarText(value) ?? value) : checked;
    case "decimal":
      return (value) => {
        const units = check(isRawJSON(value) ? value.rawJSON : value) as bigint | null;
        return units === null ? null : decimalText(units, type.scale);
      };
    case "json":
      return isForTable ? (value) => (check(value), value) : allPlain;
    case "bigint":
    case "int32":
      return (value) => check(plain(value));
    default:
      return checked;
  }
}

/** Returns the text of a number or boolean; undefined for other values. */
function scalarText(value: unknown): string | undefined {
  if (typeof value === "number" || typeof value === "boolean") return String(value);
  return isRawJSON(value) ? value.rawJSON : undefined;
}

/** Returns a number that `parseExactJson` has kept as text as `parseJson` gives it. */
function plain(value: unknown): unknown {
  return typeof value === "object" && isRawJSON(value) ? parseJson(value.rawJSON) : value;
}

function allPlain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(allPlain);
  if (!isObject(value)) return plain(value);
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, allPlain(part)]));
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !isRawJSON(value);
}

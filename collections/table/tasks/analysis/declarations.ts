/**
 * Checks `as`. It casts each column to its declared type, and fails for a value that the cast would change.
 */

import { type Declared, declaredName } from "../../../formats/common/parquet_columns.ts";
import { quoted } from "../../../formats/common/reader.ts";
import type { Schema } from "../common/contract.ts";
import { columnOf, identifier, literal, named, RESERVED, select, sqlTypeOf } from "../common/sql_text.ts";
import type { DuckDb, Type } from "../engine/duckdb.ts";
import type { Session } from "../engine/session.ts";
import { Refusal } from "../statements/syntax.ts";
import { checkNames, columnsNamed, type Compiled, compiled, describe, type Of } from "./checked.ts";

const NUMBERS = /^(?:U?(?:(?:TINY|SMALL|BIG|HUGE)INT|INTEGER)|DECIMAL|FLOAT|DOUBLE)$/;
const INSTANTS = /^(?:DATE|TIMESTAMP\w*)$/;
const TIMES_OF_DAY = /^TIME(?:_NS)?$/;

/** The types of DuckDB that each declared type can be made from. */
const SOURCES: Readonly<Record<Exclude<Declared["kind"], "json">, RegExp>> = {
  string: /^(?:VARCHAR|ENUM|UUID|DECIMAL|DATE)$/,
  number: NUMBERS,
  int32: NUMBERS,
  bigint: NUMBERS,
  decimal: NUMBERS,
  boolean: /^BOOLEAN$/,
  date: INSTANTS,
  day: INSTANTS,
  "instant(us)": INSTANTS,
  "instant(ns)": INSTANTS,
  "timestamp(us)": INSTANTS,
  "timestamp(ns)": INSTANTS,
  "time(us)": TIMES_OF_DAY,
  "time(ns)": TIMES_OF_DAY,
  bytes: /^BLOB$/,
  list: /^(?:LIST|ARRAY)$/,
  map: /^(?:LIST|ARRAY)$/,
  struct: /^STRUCT$/,
};

/** Checks `as`. */
export async function checkAs(session: Session, { fields }: Of<"as">, input: Schema): Promise<Compiled> {
  checkNames(fields, "Declare it once");
  const columns = await columnsNamed(session, input, fields.map(({ name }) => name));
  const types = await session.typesOf(columns.map(({ type }) => type));
  const clause = select(input.map((column) => {
    const [own, i] = [identifier(column.name), columns.indexOf(column)];
    const field = fields[i];
    // The declared spelling of the name is the one that TypeScript expects in the rows.
    return field === undefined
      ? own
      : named(converted(session.duckdb, own, types[i] as Type, field.type, [field.name]), field.name);
  }));
  return { ...compiled(await describe(session, input, clause), clause), forms: fields };
}

/**
 * Returns the expression that gives a value the type `wanted`.
 *
 * @param path The name of the column, and the way to a value within it.
 */
function converted(
  duckdb: DuckDb,
  value: string,
  type: Type,
  wanted: Declared,
  path: readonly string[],
): string {
  if (wanted.kind === "json") return value;
  const [where, source] = [`the column ${quoted(path.join(""))}`, type.alias ?? `${type}`];
  const id = type.alias ?? duckdb.DuckDBTypeId[type.typeId] ?? "";
  if (id !== "SQLNULL" && !SOURCES[wanted.kind].test(id)) {
    // A cast of JSON to text would keep the quotes and escapes of its strings.
    const cast = id === "JSON" && wanted.kind === "string" ? " ->> '$'" : `::${sqlTypeOf(wanted)}`;
    const example = path.length === 1 ? `, as in ${identifier(path.join(""))}${cast}` : "";
    throw new Refusal(
      `${where} has the type ${source}, not ${quoted(declaredName(wanted))}. ` +
        `Declare another type, or convert it with withColumns${example}`,
    );
  }
  const fail = (...parts: readonly string[]) =>
    `error(${[literal(`Table.as: ${where} has `), ...parts].join(" || ")})`;
  const cases = wanted.isNullable
    ? []
    : [`when ${value} is null then ${fail(literal('a NULL. To allow that, add "?" to its type'))}`];
  const target = sqlTypeOf(wanted);
  let result = value;
  if (id === "SQLNULL") result = `null::${target}`;
  else if (wanted.kind === "list" || wanted.kind === "map") {
    const item = `${RESERVED}item_${path.length}`;
    const own = converted(duckdb, item, type.valueType, wanted.item, [...path, "[]"]);
    if (own !== item || id === "ARRAY") result = `list_transform(${value}, lambda ${item}: ${own})`;
  } else if (wanted.kind === "struct") {
    const own = type.entryNames.map((name, i) => ({ name, type: type.entryTypes[i] as Type }));
    if (own.length !== wanted.fields.length || !wanted.fields.every(({ name }) => columnOf(own, name))) {
      throw new Refusal(`${where} has the type ${source}. Declare each of its fields, and no others`);
    }
    const fields = wanted.fields.map(({ name, type }) => {
      const field = `struct_extract(${value}, ${literal(name)})`;
      const part = converted(duckdb, field, columnOf(own, name)?.type as Type, type, [...path, `.${name}`]);
      return `${identifier(name)} := ${part}`;
    });
    result = `case when ${value} is not null then struct_pack(${fields.join(", ")}) end`;
  } else if (wanted.kind === "string") {
    if (source !== target) result = `${value}::${target}`;
  } else if (source !== target) {
    // By way of text, a decimal equals the double that prints as it does, as 0.1 equals 0.1.
    const isByText = /^(?:DECIMAL DOUBLE|(?:DOUBLE|FLOAT) DECIMAL.*)$/.test(`${id} ${target}`);
    const cast = (value: string, type: string) =>
      `try_cast(${value}${isByText ? "::VARCHAR" : ""} as ${type})`;
    result = cast(value, target);
    // DuckDB can't cast nanoseconds to these.
    const back = /^TIMESTAMP_M?S$/.test(id) ? "TIMESTAMP" : source;
    const advice = `, which ${
      quoted(declaredName(wanted))
    } can't hold. Declare another type, or round it first`;
    cases.push(
      `when ${cast(result, back)} is distinct from ${value} ` +
        `then ${fail(literal("the value "), `${value}::VARCHAR`, literal(advice))}`,
    );
  }
  return cases.length === 0 ? result : `case ${cases.join(" ")} else ${result} end`;
}

/** Checks the arguments of a Table's methods, and brings each kind into one form. */

import { wrongArgument } from "../internal/errors.ts";
import { either, listOf, oneOf, RECORD, type Validator } from "../internal/options/validators.ts";
import { checkArgument } from "../runtime/options/options.ts";
import type { FormulaOf } from "./plans.ts";
import { EXPRESSION, type Expression, NAME, partsOf, Sql } from "./sql.ts";
import type { Assignment, Direction } from "./tasks/common/contract.ts";

/** Names of new columns, with their expressions. */
export type Expressions = Readonly<Record<string, Expression>>;

/**
 * The columns on which a join's rows are equal: a name that both sides have, a list of those, or the name on
 * the right for each on the left.
 */
export type JoinKeys = string | readonly string[] | Readonly<Record<string, string>>;

/** Columns with their directions, the most significant first: as an object, or as a list of pairs. */
export type SortOrder = Readonly<Record<string, Direction>> | readonly (readonly [string, Direction])[];

const COLUMNS_MAX = 100_000;
const DIRECTION = oneOf(
  ...["asc", "desc"].flatMap((way) => [way, `${way} nulls first`, `${way} nulls last`]),
);

/** Validator for a list of names, which may be empty. */
export const NAMES: Validator = listOf("names", NAME, 0, COLUMNS_MAX);

const EXPRESSIONS = recordOf('an object of SQL expressions, such as { total: "sum(amount)" }', EXPRESSION, 0);
const KEYS = either(
  NAME,
  listOf("names", NAME, 1, COLUMNS_MAX),
  recordOf('an object such as { id: "user_id" }', NAME, 1),
);
const TERM: Validator = {
  wanted: "a name and a direction",
  accepts: (value) =>
    Array.isArray(value) && value.length === 2 && NAME.accepts(value[0]) && DIRECTION.accepts(value[1]),
};
const ORDER = either(
  recordOf('an object such as { total: "desc" }', DIRECTION, 1),
  listOf("pairs", TERM, 1, COLUMNS_MAX),
);

/** Returns a function that gives the columns of a `select`. A name alone keeps that column. */
export function assignmentsOf(
  what: string,
  columns: readonly (string | Expressions)[],
  { allowsNames = false } = {},
): (formulaOf: FormulaOf) => Assignment[] {
  for (const one of columns) {
    checkArgument(what, "columns", one, allowsNames ? either(NAME, EXPRESSIONS) : EXPRESSIONS);
  }
  const entries = columns.flatMap((one): [string, Expression?][] =>
    typeof one === "string" ? [[one]] : Object.entries(one)
  );
  return (formulaOf) =>
    entries.map(([name, given]) =>
      given === undefined ? { name } : { name, formula: formulaOf(partsOf(given)) }
    );
}

/** Returns the left and the right name of each key. */
export function pairsOf(what: string, on: JoinKeys): [string, string][] {
  checkArgument(what, "on", on, KEYS);
  return typeof on === "string" || Array.isArray(on)
    ? [on].flat().map((name) => [name, name])
    : Object.entries(on);
}

/** Returns the columns of a sort with their directions. */
export function termsOf(what: string, order: SortOrder): [string, Direction][] {
  checkArgument(what, "order", order, ORDER);
  if (Array.isArray(order)) return order.map(([name, direction]) => [name, direction]);
  const terms = Object.entries(order);
  const [number] = terms.find(([name]) => /^\d+$/.test(name)) ?? [];
  if (number === undefined || terms.length === 1) return terms;
  throw wrongArgument(
    `${what}: an object always lists the name "${number}" first. Pass a list of [name, direction]`,
  );
}

/** Returns the validator of a plain object that has at least `least` names, whose values `parts` accepts. */
export function recordOf(wanted: string, parts: Validator, least: number): Validator {
  return {
    wanted,
    parts,
    accepts: (value) =>
      RECORD.accepts(value) && !(value instanceof Sql) &&
      Object.prototype.toString.call(value) === "[object Object]" &&
      Object.keys(value as object).length >= least &&
      Object.entries(value as object).every(([name, part]) => NAME.accepts(name) && parts.accepts(part)),
  };
}

/** Checks the arguments of a Table's methods, and brings each kind into one form. */

import { wrongArgument } from "../../../internal/errors.ts";
import { either, listOf, oneOf, RECORD, type Validator } from "../../../internal/options/validators.ts";
import { checkArgument } from "../../../runtime/options/options.ts";
import type { FormulaOf } from "./plans.ts";
import { EXPRESSION, type Expression, NAME, partsOf, Sql } from "./sql.ts";
import type { Assignment, Direction, Order, Term } from "../tasks/common/contract.ts";

/** Names of new columns, with their expressions. */
export type Expressions = Readonly<Record<string, Expression>>;

/**
 * The columns on which a join's rows are equal: a name that both sides have, a list of those, or the name on
 * the right for each on the left.
 */
export type JoinKeys = string | readonly string[] | Readonly<Record<string, string>>;

/** What rows are grouped or sorted by: the name of a column, or an expression in an `sql` template. */
export type Key = string | Sql;

/** Keys with their directions, the most significant first: as an object, or as a list of pairs. */
export type SortOrder = Readonly<Record<string, Direction>> | readonly (readonly [Key, Direction])[];

const COLUMNS_MAX = 100_000;
const DIRECTION = oneOf(
  ...["asc", "desc"].flatMap((way) => [way, `${way} nulls first`, `${way} nulls last`]),
);

/** Validator for a list of names, which may be empty. */
export const NAMES: Validator = listOf("names", NAME, 0, COLUMNS_MAX);

const EXPRESSIONS = recordOf('an object of SQL expressions, such as { total: "sum(amount)" }', EXPRESSION, 0);
const KEY: Validator = {
  wanted: "the name of a column, or an expression as sql`…`",
  accepts: (value) => value instanceof Sql || NAME.accepts(value),
};
const TERM: Validator = {
  wanted: "a name and a direction",
  accepts: (value) =>
    Array.isArray(value) && value.length === 2 && KEY.accepts(value[0]) && DIRECTION.accepts(value[1]),
};

/** Validator for a list of {@linkcode Key}s, which may be empty. */
export const KEYS: Validator = listOf("names, or expressions as sql`…`", KEY, 0, COLUMNS_MAX);

/** Validator for a list of what `select` takes, which may be empty. */
export const COLUMNS: Validator = listOf(
  'names, or objects such as { year: "year(day)" }',
  either(NAME, EXPRESSIONS),
  0,
  COLUMNS_MAX,
);

/** Validator for {@linkcode JoinKeys}. */
export const JOIN_KEYS: Validator = either(
  NAME,
  NAMES,
  recordOf('an object such as { id: "user_id" }', NAME, 1),
);

/** Validator for a {@linkcode SortOrder}. */
export const ORDER: Validator = either(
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
  checkArgument(what, "on", on, JOIN_KEYS);
  return typeof on === "string" || Array.isArray(on)
    ? [on].flat().map((name) => [name, name])
    : Object.entries(on);
}

/** Returns a key as a worker gets it. */
export function termOf(key: Key, formulaOf: FormulaOf): Term {
  return typeof key === "string" ? key : formulaOf(partsOf(key));
}

/** Returns a function that gives the keys of a sort with their directions. */
export function termsOf(what: string, order: SortOrder): (formulaOf: FormulaOf) => Order {
  checkArgument(what, "order", order, ORDER);
  const terms: [Key, Direction][] = Array.isArray(order)
    ? order.map(([key, direction]) => [key, direction])
    : Object.entries(order);
  const number = Array.isArray(order) ? undefined : Object.keys(order).find((name) => /^\d+$/.test(name));
  if (number !== undefined && terms.length > 1) {
    throw wrongArgument(
      `${what}: an object always lists the name "${number}" first. Pass a list of [name, direction]`,
    );
  }
  return (formulaOf) => terms.map(([key, direction]) => [termOf(key, formulaOf), direction]);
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

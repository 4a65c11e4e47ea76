/** What the planner must know about DuckDB's functions. */

import { folded } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";
import { nodesOf, type Part, partsOf, type Tree } from "./syntax.ts";

/** The table functions that make rows of their arguments alone. */
export const TABLE_FUNCTIONS: readonly string[] = [
  ...["range", "generate_series", "unnest", "repeat", "repeat_row", "json_each", "json_tree"],
];

/** The functions that may give another value at each call, and have no other effect. */
const VOLATILE = /^(?:random|uuid|uuidv4|uuidv7|gen_random_uuid|sleep_ms|pg_sleep)$/;

/** Keywords that read the clock. They are parsed as columns. */
export const CLOCK_KEYWORDS = /^(?:current_(?:date|time|timestamp)|localtime|localtimestamp)$/;

/** Functions that read the state of a database, although its catalog does not call them volatile. */
const READS_STATE = /^(?:current_setting|getvariable|txid_current|json_serialize_plan|in_search_path)$/;

/** Macros that aggregate. One that is missing here makes its query run as one task. */
const AGGREGATE_MACROS = /^(?:geomean|geometric_mean|wavg|weighted_avg|(?:json|variant)_group_\w+)$/;

/** Functions that turn a row into several. */
const EXPANDING = /^(?:unnest|unlist|generate_subscripts|regexp_split_to_table)$/;

/** The names of DuckDB's functions of some kinds. */
export interface Functions {
  readonly aggregates: ReadonlySet<string>;
  /** Those that are volatile, and the macros that read DuckDB's own tables. */
  readonly impure: ReadonlySet<string>;
}

let known: Functions | undefined;

/** Reads DuckDB's catalog, once per thread. That must precede the other calls of this module. */
export async function loadFunctions(session: Session): Promise<Functions> {
  if (known !== undefined) return known;
  const rows = await session.rows(
    `select function_name, function_type = 'aggregate', function_name <> 'error' and (stability = 'VOLATILE'
      or function_type = 'macro' and regexp_matches(macro_definition, '\\b(duckdb|pragma)_\\w+\\('))
    from duckdb_functions()`,
  );
  const namesBy = (column: number) => new Set(rows.filter((row) => row[column]).map(([name]) => `${name}`));
  return known = { aggregates: namesBy(1), impure: namesBy(2) };
}

/** Returns the name of the function that an expression calls, or else `""`. */
export function calledBy({ function_name = "" }: Tree): string {
  return folded(function_name);
}

/** Whether an expression is the call of an aggregate function, without `OVER`. */
export function isAggregate(node: Tree): boolean {
  const name = calledBy(node);
  return node.class === "FUNCTION" &&
    ((known as Functions).aggregates.has(name) || AGGREGATE_MACROS.test(name));
}

/** Whether an expression is a call that reads or changes the settings or the state of a database. */
export function touchesState(node: Tree): boolean {
  const name = calledBy(node);
  return READS_STATE.test(name) || ((known as Functions).impure.has(name) && !VOLATILE.test(name));
}

/** Whether a part may give other rows or values each time that it runs. */
export function isVolatile(root: Part): boolean {
  return partsOf(root).some((part) =>
    ("sample" in part && part.sample !== null) || VOLATILE.test(calledBy(part as Tree)) ||
    CLOCK_KEYWORDS.test(folded((part as Tree).column_names?.join(".") ?? ""))
  );
}

/** Whether an expression may turn a row into several, or none. */
export function isExpanding(tree: Tree): boolean {
  return nodesOf(tree).some((node) => EXPANDING.test(calledBy(node)));
}

/**
 * Whether an expression gives strings a collation, which neither their type's name nor a piece would show.
 */
export function isCollated(node: Tree): boolean {
  if (node.class === "COLLATE") return true;
  if (!/^(?:json_transform|from_json)/.test(calledBy(node))) return false;
  // The structure is JSON. Its keys are the names of fields, and its other strings are types.
  const strings = nodesOf(node.arguments?.at(-1)).flatMap(({ literal }) =>
    literal?.text?.match(/"(?:[^"\\]|\\.)*"(?:\s*:)?/g) ?? []
  );
  return strings.some((text) => !text.endsWith(":") && /(?:\s|\\[nrt])collate\b/i.test(text));
}

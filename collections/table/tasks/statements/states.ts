/** Splits an aggregate, so that each partition sends only the states of its groups (`EXPORT_STATE`). */

import type { Schema } from "../common/contract.ts";
import { applied, emptyQuery, folded, select } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";
import { mentionsOf, print, type Tree } from "./syntax.ts";

/**
 * The aggregates whose state is small, and does not depend on the order of rows. DuckDB also exports the
 * state of others, which may be as large as their group.
 */
const SPLITTABLE: ReadonlySet<string> = new Set([
  ...["count", "count_star", "count_if", "countif", "approx_count_distinct"],
  ...["sum", "fsum", "avg", "mean", "min", "max", "arg_min", "arg_max", "min_by", "max_by"],
  ...["bool_and", "bool_or", "bit_and", "bit_or", "bit_xor"],
  ...["stddev", "stddev_samp", "stddev_pop", "variance", "var_samp", "var_pop"],
  ...["corr", "covar_samp", "covar_pop"],
]);

/** With one argument, their state is their result. DuckDB can't cast it for some types, such as `BIT`. */
const SELF_COMBINING: ReadonlySet<string> = new Set(["min", "max", "bit_and", "bit_or", "bit_xor"]);

/** The SQL of an aggregate within each partition, and of the one that combines those results. */
export interface Halves {
  readonly partial: string;
  readonly total: string;
}

/**
 * Splits one aggregate. SQL has no name for the type of a state, so it moves in the column `column` as the
 * plain value that it consists of, and gets its type back from a query that is not run.
 */
export async function halvesOf(session: Session, call: Tree, input: Schema, column: string): Promise<Halves> {
  const name = folded(call.function_name ?? "");
  if (SELF_COMBINING.has(name) && call.arguments?.length === 1) {
    return { partial: await print(session, call), total: `${name}(${column})` };
  }
  const state = await print(session, { ...call, export_state: true });
  // Only its own columns, or the SQL of all aggregates would grow with the square of their number.
  const names = new Set(mentionsOf(call));
  const like = applied(emptyQuery(input.filter(({ name }) => names.has(name))), select([state]));
  const [plain] = await session.typesOfQuery(like);
  return {
    partial: `${state}::${plain}`,
    total: `finalize(combine_aggr(cast_to_type(${column}, (${like}))))`,
  };
}

/** Whether {@linkcode halvesOf} can split an expression. */
export function isSplittable(
  { class: kind, function_name = "", qualified_name, distinct, order_bys }: Tree,
): boolean {
  return kind === "FUNCTION" && SPLITTABLE.has(folded(function_name)) && qualified_name?.path.length === 1 &&
    !distinct && order_bys?.orders.length === 0;
}

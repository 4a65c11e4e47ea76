/** The plans of `describe` and `valueCounts`. */

import { wrongArgument } from "../../../internal/errors.ts";
import { checkArgument } from "../../../runtime/options/options.ts";
import { aggregate, sort } from "./operators.ts";
import type { Plan } from "./plans.ts";
import { NAME } from "./sql.ts";
import { folded } from "../tasks/common/sql_text.ts";

/** A row of `Table.describe`: the statistics of one column. All but `nulls` leave out `NULL`. */
export type ColumnStatistics = {
  /** The name of the column. */
  name: string;
  /** Its type in SQL. */
  type: string;
  /** The number of its values. */
  count: bigint;
  /** The number of its `NULL`s. */
  nulls: bigint;
  /** The least value, as text with all digits; `null` for nested types, JSON and bytes. */
  min: string | null;
  /** The greatest value, like `min`. */
  max: string | null;
  /** The mean. This and the following are `null` unless the column has numbers. */
  mean: number | null;
  /** The sample standard deviation. */
  std: number | null;
  /** The first quartile. Like the next two, it is exact, and interpolated linearly between two values. */
  q25: number | null;
  /** The median. */
  median: number | null;
  /** The third quartile. */
  q75: number | null;
};

/** Returns the plan of the statistics of each column. */
export function statisticsPlan(input: Plan): Plan {
  return { method: "Table.describe", inputs: [input], origin: () => ({ kind: "describe" }) };
}

/** Returns the plan that counts the rows of each value of some columns, the most frequent first. */
export function valueCountsPlan(input: Plan, by: readonly string[]): Plan {
  const method = "Table.valueCounts";
  for (const name of by) checkArgument(method, "columns", name, NAME);
  if (by.length === 0) throw wrongArgument(`${method} needs at least one column`);
  if (by.some((name) => folded(name) === "count")) {
    throw wrongArgument(`${method} adds the column "count", so it can't count one of that name. Rename it`);
  }
  const counts = { ...aggregate(input, by, { count: "count(*)" }), method };
  return { ...sort(counts, [["count", "desc"], ...by.map((name) => [name, "asc"] as const)], {}), method };
}

/**
 * Plans `pivot`. It aggregates each *cell*, and then spreads the cells of a row over columns. To find those
 * columns, a job stores the cells first, so that it reads its input once.
 */

import type { Job } from "../../common/job.ts";
import { quoted } from "../../formats/common/reader.ts";
import { wrongArgument } from "../../../internal/errors.ts";
import { either, listOf, type Validator } from "../../../internal/options/validators.ts";
import { checkArgument, checkOptions } from "../../../runtime/options/options.ts";
import { assignmentsOf, COLUMNS, type Expressions, type Key, recordOf } from "./arguments.ts";
import { lastStage } from "./build.ts";
import { aggregate, planned, select, sort } from "./operators.ts";
import type { PivotOptions, PivotValue } from "./options.ts";
import { checkQuery, type Plan } from "./plans.ts";
import { allRows } from "../graph/results.ts";
import { column, EXPRESSION, type Expression, isText, NAME, Sql } from "./sql.ts";
import { storeResult } from "./stored.ts";
import { identifier, PIVOT_KEY } from "../tasks/common/sql_text.ts";

/** More values than this are most likely a wrong key, such as an id. Each cell is compared with each. */
const VALUES_MAX = 1000;

const VALUE: Validator = {
  wanted: "a string, a finite number, a bigint, a boolean or null",
  accepts: (value) =>
    value === null || isText(value) || Number.isFinite(value) || typeof value === "bigint" ||
    typeof value === "boolean",
};
const CELLS = either(EXPRESSION, recordOf('an object such as { total: "sum(amount)" }', EXPRESSION, 1));

/** Returns the plan of `pivot`. */
export function pivot(
  input: Plan,
  by: readonly (string | Expressions)[],
  on: Key,
  given: Expression | Expressions,
  options: PivotOptions,
): Plan {
  const what = "Table.pivot";
  checkArgument(what, "by", by, COLUMNS);
  checkArgument(what, "on", on, on instanceof Sql ? EXPRESSION : NAME);
  checkArgument(what, "cells", given, CELLS);
  checkOptions(what, options, { values: listOf("values", VALUE, 1, VALUES_MAX) });
  const named: [string, Expression][] = typeof given === "string" || given instanceof Sql
    ? [["", given]]
    : Object.entries(given).map(([name, cell]) => [`_${name}`, cell]);
  const key = { [PIVOT_KEY]: on instanceof Sql ? on : column(on) };
  const keys = assignmentsOf(what, [...by, key], { allowsNames: true });
  const columns = assignmentsOf(what, named.map(([, cell], i) => ({ [`${PIVOT_KEY} ${i}`]: cell })));
  const cells = planned(
    "pivot",
    [input],
    (formulaOf) => ({ kind: "cells", by: keys(formulaOf), columns: columns(formulaOf) }),
  );
  const suffixes = named.map(([suffix]) => suffix);
  const spread = (cells: Plan, values: readonly PivotValue[]) =>
    planned("pivot", [cells], () => ({ kind: "spread", values, suffixes }));
  if (options.values !== undefined) return spread(cells, [...options.values]);

  const resolve = async (job: Job) => {
    const query = await checkQuery(job, cells, what, { kind: "table" });
    const { plan } = await storeResult(query, "pivot", "cells", true);
    const values = await valuesIn(job, plan);
    if (values.length <= VALUES_MAX) return spread(plan, values);
    throw wrongArgument(
      `${what}: ${on instanceof Sql ? "the key" : quoted(on)} has more than ${VALUES_MAX} values, and each ` +
        'would be a column. List those that you need in the option "values", or use aggregate',
    );
  };
  return { ...spread(cells, []), resolve };
}

/** Returns the first keys of some cells as text, in the order of their type. */
async function valuesIn(job: Job, cells: Plan): Promise<(string | null)[]> {
  const first = sort(aggregate(cells, [PIVOT_KEY], {}), { [PIVOT_KEY]: "asc" }, { limit: VALUES_MAX + 1 });
  const texts = select(first, [{ text: `${identifier(PIVOT_KEY)}::varchar` }]);
  const query = await checkQuery(job, texts, "Table.pivot", { kind: "javascript" });
  const rows = await allRows(query.stages, await lastStage(query)) as { text: string | null }[];
  return rows.map(({ text }) => text);
}

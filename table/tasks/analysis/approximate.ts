/**
 * Finds the columns that two runs of a task may compute differently from the same rows, because an aggregate
 * or a window function has taken those in another order: floating-point numbers are then rounded differently,
 * and lists have another order. All other columns are compared exactly after a recomputation.
 */

import { approximateInAll, type Compared } from "../common/comparison.ts";
import type { Column, Operator } from "../common/contract.ts";
import { columnOf, folded } from "../common/sql_text.ts";
import { approximateIn } from "../statements/relations.ts";
import type { Checked } from "./checked.ts";

/** Returns the folded names of an operator's approximate columns. */
export async function approximateColumns(
  operator: Operator,
  { schema, plan }: Checked,
  inputs: readonly Compared[],
): Promise<readonly string[]> {
  if (operator.kind === "given") return operator.approximate ?? [];
  const ofInputs = inherited(operator, inputs);
  const computed = "columns" in operator ? operator.columns.filter(({ formula }) => formula) : [];
  const found: string[] = [];
  for (const name of approximateIn(schema)) {
    const column = columnOf(schema, name) as Column;
    let isApproximate = ofInputs.includes(name);
    if (operator.kind === "derive") isApproximate &&= columnOf([operator.column], name) === undefined;
    else if (computed.some((one) => folded(one.name) === name)) {
      isApproximate = operator.kind !== "select" ||
        (await plan([column], [])).needs.flat().some((used) => ofInputs.includes(folded(used)));
    }
    if (isApproximate) found.push(name);
  }
  return found;
}

/** Returns the names that are approximate in the rows that an operator takes from its inputs. */
function inherited(operator: Operator, inputs: readonly Compared[]): readonly string[] {
  if (operator.kind !== "join") return inputs.flatMap(({ approximate }) => approximate);
  const isFilter = operator.how === "semi" || operator.how === "anti";
  return approximateInAll(isFilter ? inputs.slice(0, 1) : inputs);
}

/** Checks the operators that combine Tables by the names of their columns. */

import { quoted } from "../../../formats/common/reader.ts";
import type { Schema } from "../common/contract.ts";
import { columnOf, emptyQuery } from "../common/sql_text.ts";
import type { Catalog } from "../statements/catalog.ts";
import { relationOf } from "../statements/subqueries.ts";
import { Refusal, selectAll, type SetOperation } from "../statements/syntax.ts";
import { columnsNamed, type Of, plainNames } from "./checked.ts";
import { nested, type Operand } from "./nesting.ts";
import { renamed } from "./reshaping.ts";

/** Returns the result of `concat`, which is SQL's `UNION ALL BY NAME`. */
export async function concatenated(catalog: Catalog, inputs: readonly Operand[]): Promise<Operand> {
  const distinct = new Set(inputs.map(({ relation }) => `(${emptyQuery(relation.schema)})`));
  const schema = await catalog.session.describe([...distinct].join(" union all by name "));
  return setOperation(catalog, "UNION_BY_NAME", true, schema, inputs);
}

/** Returns the result of `intersect` or `except`. SQL goes by positions, so the right columns are ordered. */
export async function compared(
  catalog: Catalog,
  { kind, all }: Of<"intersect" | "except">,
  [left, right]: readonly [Operand, Operand],
): Promise<Operand> {
  const [ours, theirs] = [left.relation.schema, right.relation.schema];
  const alone = [...ours, ...theirs].find(({ name }) => !columnOf(ours, name) || !columnOf(theirs, name));
  if (alone !== undefined) {
    throw new Refusal(
      `only one side has the column ${quoted(alone.name)}. Give both the same columns with select, or ` +
        `compare keys with join and { how: "${kind === "except" ? "anti" : "semi"}" }`,
    );
  }
  const columns = await columnsNamed(catalog.session, theirs, plainNames(ours));
  const ordered = await nested(catalog, renamed(columns.map((one) => [one, one.name])), [right], false);
  const schema = await catalog.session.describe(`(${emptyQuery(ours)}) ${kind} (${emptyQuery(columns)})`);
  return setOperation(catalog, kind.toUpperCase(), all, schema, [left, ordered]);
}

function setOperation(
  catalog: Catalog,
  type: string,
  all: boolean,
  schema: Schema,
  inputs: readonly Operand[],
): Operand {
  const query: SetOperation = {
    type: "SET_OPERATION_NODE",
    setop_type: type,
    setop_all: all,
    children: inputs.map(({ relation }) => selectAll(catalog.add(relation))),
    modifiers: [],
    cte_map: { map: [] },
  };
  const forms = inputs[0]?.forms.filter(({ name }) => inputs.every(({ forms }) => columnOf(forms, name)));
  return { relation: relationOf(catalog, query, schema), forms: forms ?? [] };
}

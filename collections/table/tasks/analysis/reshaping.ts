/** Checks the operators that rename or drop columns, or turn them into rows or back. */

import { quoted } from "../../../formats/common/reader.ts";
import type { Column, Forms, Schema } from "../common/contract.ts";
import {
  applied,
  columnOf,
  emptyQuery,
  identifier,
  literal,
  named,
  namesOf,
  PIVOT_KEY,
  select,
} from "../common/sql_text.ts";
import { QueryError, type Session } from "../engine/session.ts";
import { Refusal } from "../statements/syntax.ts";
import { checkNames, columnsNamed, type Compiled, compiled, describe, type Of } from "./checked.ts";
import { checkAggregate } from "./projections.ts";

/** Returns the operator that keeps some columns under these names. */
export function renamed(columns: readonly (readonly [column: Column, name: string])[]): Compiled {
  return compiled(
    columns.map(([{ type }, name]) => ({ name, type })),
    select(columns.map(([column, name]) => named(identifier(column.name), name))),
  );
}

/** Checks `rename`. */
export async function checkRename(
  session: Session,
  { names }: Of<"rename">,
  input: Schema,
): Promise<Compiled> {
  checkNames(names.map(([name]) => ({ name })), "Rename it once");
  const old = await columnsNamed(session, input, names.map(([name]) => name));
  const result = renamed(input.map((column) => [column, names[old.indexOf(column)]?.[1] ?? column.name]));
  checkNames(result.schema, "Choose another, or drop the other column first");
  return result;
}

/** Checks `drop`. */
export async function checkDrop(session: Session, { names }: Of<"drop">, input: Schema): Promise<Compiled> {
  const dropped = await columnsNamed(session, input, names);
  const kept = input.filter((column) => !dropped.includes(column));
  if (kept.length === 0) throw new Refusal("at least one column must remain");
  return renamed(kept.map((column) => [column, column.name]));
}

/** Checks `explode`. */
export async function checkExplode(
  session: Session,
  { name, keepsEmpty }: Of<"explode">,
  input: Schema,
  forms: Forms,
): Promise<Compiled> {
  const [column] = await columnsNamed(session, input, [name]) as [Column];
  if (!column.type.endsWith("]")) {
    throw new Refusal(
      `the column ${
        quoted(column.name)
      } has the type ${column.type}, and is no list. Make one with withColumns, as with ` +
        (column.type === "JSON" ? "a cast to JSON[]" : "string_split(text, ',')"),
    );
  }
  const own = identifier(column.name);
  const list = keepsEmpty ? `case when len(${own}) > 0 then ${own}[:] else [null] end` : own;
  const clause = `select * replace (unnest(${list}) as ${own})`;
  const form = columnOf(forms, name)?.type;
  return {
    ...compiled(await describe(session, input, clause), clause),
    forms: form?.kind === "list" ? [{ name, type: form.item }] : [],
  };
}

/** Checks `unpivot`. It unnests lists, because the planner would give SQL's `UNPIVOT` to one task. */
export async function checkUnpivot(
  session: Session,
  { names, isExcept, into }: Of<"unpivot">,
  input: Schema,
): Promise<Compiled> {
  const listed = [...new Set(await columnsNamed(session, input, names))];
  const others = input.filter((column) => !listed.includes(column));
  const [kept, columns] = isExcept ? [input.filter((one) => listed.includes(one)), others] : [others, listed];
  if (columns.length === 0) throw new Refusal("no column is left to turn into rows");
  checkNames([...kept, { name: into.name }, { name: into.value }], 'Pass the options "name" and "value"');
  const clause = select([
    ...namesOf(kept),
    named(`unnest([${columns.map(({ name }) => literal(name)).join(", ")}])`, into.name),
    named(`unnest([${namesOf(columns).join(", ")}])`, into.value),
  ]);
  try {
    return compiled(await describe(session, input, clause), clause);
  } catch (cause) {
    if (!(cause instanceof QueryError)) throw cause;
    const examples = [...Map.groupBy(columns, ({ type }) => type)].map(([type, [first]]) =>
      `${quoted(first?.name ?? "")} (${type})`
    );
    throw new Refusal(`${examples.join(" and ")} have no common type. Cast them with withColumns`, { cause });
  }
}

/** Names the column with the value of a cell that has no rows, such as the 0 of a count. */
function emptyName(cell: string): string {
  return `${cell} empty`;
}

/** Checks the first half of `pivot`, which aggregates its cells. */
export async function checkCells(session: Session, operator: Of<"cells">, input: Schema): Promise<Compiled> {
  const cells = await checkAggregate(session, operator, input);
  const ofAll = await checkAggregate(session, { by: [], columns: operator.columns }, input);
  const [texts = []] = await session.rows(
    applied(emptyQuery(input), ofAll.clause, select(namesOf(ofAll.schema).map((name) => `${name}::varchar`))),
  );
  const empty = ofAll.schema.flatMap(({ name, type }, i) =>
    texts[i] === null
      ? []
      : [{ name: emptyName(name), formula: constant(`${literal(`${texts[i]}`)}::${type}`) }]
  );
  return empty.length === 0
    ? cells
    : await checkAggregate(session, { ...operator, columns: [...operator.columns, ...empty] }, input);
}

function constant(text: string): { text: string; parameters: [] } {
  return { text, parameters: [] };
}

/** Checks the second half of `pivot`, which gives each value of the key its columns. */
export async function checkSpread(
  session: Session,
  { values, suffixes }: Of<"spread">,
  input: Schema,
): Promise<Compiled> {
  const keys = input.slice(0, input.findIndex(({ name }) => name === PIVOT_KEY));
  const columns = values.flatMap((value) =>
    suffixes.map((suffix, i) => {
      const given = typeof value === "string" ? literal(value) : String(value);
      const position = `list_position(list(${identifier(PIVOT_KEY)}), ${given})`;
      const [cell, empty] = [`${PIVOT_KEY} ${i}`, emptyName(`${PIVOT_KEY} ${i}`)];
      // All columns share these lists. An aggregate for each would take seconds to plan.
      const found = `list(${identifier(cell)})[${position}]`;
      const sql = columnOf(input, empty) === undefined
        ? found
        : `case when ${position} > 0 then ${found} else any_value(${identifier(empty)}) end`;
      return { name: `${value === "" ? "(empty)" : value ?? "NULL"}${suffix}`, sql };
    })
  );
  if (keys.length + columns.length === 0) {
    throw new Refusal('there are no rows, and so no columns. Pass the option "values"');
  }
  checkNames(
    [...keys, ...columns],
    "Pivot on an expression that tells them apart, such as sql`'x_' || lower(name)`",
  );
  const items = [...namesOf(keys), ...columns.map(({ name, sql }) => named(sql, name))];
  const clause = `${select(items)} group by ${namesOf(keys).join(", ") || "()"}`;
  return { ...compiled(await describe(session, input, clause), clause), ignoresOrder: true };
}

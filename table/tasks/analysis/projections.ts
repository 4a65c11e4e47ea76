/** Checks the operators that keep the rows of their input, or some of them, and compute columns. */

import type { Assignment, Column, Formula, Operator, Schema } from "../common/contract.ts";
import { columnOf, folded, identifier, named, namesOf, RESERVED, select } from "../common/sql_text.ts";
import { QueryError, type Session } from "../engine/session.ts";
import { toJavaScript } from "../engine/to_javascript.ts";
import { callText } from "../engine/user_functions.ts";
import { type Checked, checkNames, columnsNamed, describe, keysOf, plainNames } from "./checked.ts";
import { isExpanding } from "../statements/functions.ts";
import {
  callOf,
  mentionsOf,
  operandsOf,
  print,
  reference,
  Refusal,
  rewritten,
  type Tree,
} from "../statements/syntax.ts";
import { parse, type Parsed, shown } from "./formulas.ts";

type Of<Kind> = Operator & { readonly kind: Kind };

/** A column of a `select` clause. */
export interface Item extends Parsed {
  readonly name: string;
}

/** Checks `filter`. */
export async function checkFilter(
  session: Session,
  { condition }: Of<"filter">,
  input: Schema,
): Promise<Checked> {
  const { sql, tree } = await parse(session, condition, input);
  await describe(session, input, `select * where ${sql}`);
  return {
    schema: input,
    passes: [input],
    conditions: operandsOf("AND", tree).map((tree) => ({
      tree,
      columns: mentionsOf(tree).filter((name) => columnOf(input, name)),
    })),
    plan: (wanted) => ({
      work: { kind: "rows", clause: `${select(namesOf(wanted))} where ${sql}` },
      description: shown(condition.text),
      needs: [[...plainNames(wanted), ...mentionsOf(tree)]],
    }),
  };
}

/** Checks `select` and `withColumns`. */
export async function checkSelect(
  session: Session,
  { columns, keepsOthers }: Of<"select">,
  input: Schema,
): Promise<Checked> {
  const own = await itemsOf(session, columns, input);
  const items = keepsOthers ? withItems(input, own) : own;
  return {
    schema: await describeByRow(session, input, items),
    passes: [
      input.filter(({ name }) => items.some((item) => item.name === name && item.sql === identifier(name))),
    ],
    plan(wanted) {
      const { clause, needs } = pruned(items, wanted);
      return { work: { kind: "rows", clause }, description: plainNames(own).join(", "), needs: [needs] };
    },
  };
}

/** Checks `derive`. `id` must be unique in the query. */
export async function checkDerive(
  session: Session,
  { column: given, inputs }: Of<"derive">,
  input: Schema,
  id: number,
): Promise<Checked> {
  checkNames([given], "Choose another");
  const column = (await describe(session, [given], "select *"))[0] as Column;
  const values: Item[] = [];
  for (const [i, formula] of inputs.entries()) {
    values.push({ name: `${RESERVED}${i}`, ...await parse(session, formula, input) });
  }
  const inputTypes = (await describeByRow(session, input, values)).map(({ type }) => type);
  for (const [i, type] of (await session.typesOf(inputTypes)).entries()) {
    toJavaScript(session.duckdb, shown((inputs[i] as Formula).text), type);
  }
  const call = { id, column, inputTypes };
  const trees = values.map(({ tree }) => tree);
  const item = {
    name: column.name,
    sql: callText(call, values.map(({ sql }) => sql)),
    tree: callOf("derive", ...trees),
  };
  const items = withItems(input, [item]);
  const others = input.filter(({ name }) => folded(name) !== folded(column.name));
  return {
    schema: items.map(({ name }) => columnOf(others, name) ?? column),
    passes: [others],
    plan(wanted) {
      const { clause, needs } = pruned(items, wanted);
      return { work: { kind: "rows", clause, call }, description: column.name, needs: [needs] };
    },
  };
}

/** Checks `window`. Its keys are put before those of each `OVER`. */
export async function checkWindow(
  session: Session,
  { by, columns }: Of<"window">,
  input: Schema,
): Promise<Checked> {
  const keys = await columnsNamed(session, input, by);
  const byKeys = (node: Tree): Tree | undefined =>
    node.class === "WINDOW"
      ? { ...node, partitions: [...by.map((name) => reference(name)), ...node.partitions ?? []] }
      : undefined;
  const own: Item[] = [];
  for (const { name, tree: given } of await itemsOf(session, columns, input, { allowsWindows: true })) {
    const tree = rewritten(given, byKeys);
    own.push({ name, tree, sql: await print(session, tree) });
  }
  const items = withItems(input, own);
  return {
    schema: await describeByRow(session, input, items, "Add OVER, as in sum(x) over ()"),
    passes: [keys.filter(({ name }) => !own.some((item) => folded(item.name) === folded(name)))],
    plan(wanted) {
      const { clause, needs } = pruned(items, wanted);
      return {
        work: { kind: "groups", keys: keysOf(keys), clause },
        description: `${plainNames(own).join(", ")} by [${by.join(", ")}]; shuffles whole groups`,
        needs: [[...by, ...needs]],
      };
    },
  };
}

/** Parses the columns that an operator computes. */
export async function itemsOf(
  session: Session,
  columns: readonly Assignment[],
  input: Schema,
  options?: Parameters<typeof parse>[3],
): Promise<Item[]> {
  checkNames(columns, "Choose another");
  await columnsNamed(session, input, plainNames(columns.filter(({ formula }) => formula === undefined)));
  const items: Item[] = [];
  for (const { name, formula } of columns) {
    items.push(
      formula === undefined ? copyOf(name) : { name, ...await parse(session, formula, input, options) },
    );
  }
  return items;
}

/** Returns the item that keeps a column. */
export function copyOf(name: string): Item {
  return { name, sql: identifier(name), tree: reference(name) };
}

/** Returns the texts of items in a `select` clause. */
export function listOf(items: readonly Pick<Item, "name" | "sql">[]): string[] {
  return items.map(({ name, sql }) => named(sql, name));
}

/**
 * Returns the columns that some items make of each row.
 *
 * @throws {Refusal} If one has an aggregate, even within a macro.
 */
export async function describeByRow(
  session: Session,
  input: Schema,
  items: readonly Pick<Item, "name" | "sql">[],
  advice = "Use aggregate or window",
): Promise<Schema> {
  // Beside an aggregate, DuckDB refuses any plain column.
  const probe = { name: `${RESERVED}probe`, type: "BOOLEAN" };
  try {
    const [, ...schema] = await describe(session, [probe, ...input], select([probe.name, ...listOf(items)]));
    if (schema.length === items.length) return schema;
    throw new Refusal("an expression must give one column. Select the fields of a struct one by one");
  } catch (cause) {
    if (!(cause instanceof QueryError && cause.message.includes("must appear in the GROUP BY"))) throw cause;
    throw new Refusal(`an aggregate function would see only one partition. ${advice}`, { cause });
  }
}

/** Returns the items for all columns of `input`, where `own` replace those of their names, or follow. */
function withItems(input: Schema, own: readonly Item[]): Item[] {
  const all = [...input.map(({ name }) => copyOf(name)), ...own];
  return [...new Map(all.map((item) => [folded(item.name), item])).values()];
}

/** Returns the clause that gives at least the columns `wanted`, and the names that it uses. */
function pruned(items: readonly Item[], wanted: Schema): { clause: string; needs: string[] } {
  const needs = new Set<string>();
  const kept: Item[] = [];
  // An item may use the result of an earlier one.
  for (const item of items.toReversed()) {
    // One that multiplies the rows can't be left out even if nobody reads its column.
    if (
      columnOf(wanted, item.name) === undefined && !needs.has(folded(item.name)) && !isExpanding(item.tree)
    ) continue;
    kept.push(item);
    for (const name of mentionsOf(item.tree)) needs.add(folded(name));
  }
  return { clause: select(listOf(kept.reverse())), needs: [...needs] };
}

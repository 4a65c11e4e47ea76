/** Checks the operators that have expressions of the user. */

import type { Assignment, Column, Formula, Schema, Term } from "../common/contract.ts";
import { columnOf, folded, identifier, named, RESERVED, select } from "../common/sql_text.ts";
import { QueryError, type Session } from "../engine/session.ts";
import { toJavaScript } from "../engine/to_javascript.ts";
import { callText } from "../engine/user_functions.ts";
import { isExpanding } from "../statements/functions.ts";
import { newRelation, type Relation } from "../statements/relations.ts";
import { mentionsOf, print, reference, Refusal, rewritten, type Tree } from "../statements/syntax.ts";
import {
  checkNames,
  columnsNamed,
  type Compiled,
  compiled,
  describe,
  type Of,
  plainNames,
} from "./checked.ts";
import { parse, type Parsed, shown } from "./formulas.ts";
import type { Operand } from "./nesting.ts";

/** A column of a `select` clause. */
interface Item extends Parsed {
  readonly name: string;
}

/** Checks `filter`. */
export async function checkFilter(
  session: Session,
  { condition }: Of<"filter">,
  input: Schema,
): Promise<Compiled> {
  const clause = `select * where ${(await parse(session, condition, input)).sql}`;
  await describe(session, input, clause);
  return compiled(input, clause);
}

/** Checks `select` and `withColumns`. */
export async function checkSelect(
  session: Session,
  { columns, keepsOthers }: Of<"select">,
  input: Schema,
): Promise<Compiled> {
  const own = await itemsOf(session, columns, input);
  const items = keepsOthers ? withItems(input, own) : own;
  return compiled(await describeByRow(session, input, items), select(listOf(items)));
}

/** Checks `aggregate`. */
export async function checkAggregate(
  session: Session,
  { by, columns }: Pick<Of<"aggregate">, "by" | "columns">,
  input: Schema,
): Promise<Compiled & { readonly clause: string }> {
  checkNames([...by, ...columns], "Choose another");
  const spelled = by.map((key) => key.formula ? key : { name: columnOf(input, key.name)?.name ?? key.name });
  const keys = await itemsOf(session, spelled, input);
  if (by.some(({ formula }) => formula)) await checkKeys(session, input, keys);
  const items = [...keys, ...await itemsOf(session, columns, input)];
  const clause = `${select(listOf(items))} group by ${keys.map((_, i) => i + 1).join(", ") || "()"}`;
  const schema = await describe(session, input, clause);
  if (schema.length !== items.length) throw new Refusal("an expression must give one column");
  return { ...compiled(schema, clause), ignoresOrder: true };
}

/**
 * Checks `derive`. It is a relation of its own, because the planner copies and moves the expressions of a
 * statement.
 *
 * @param node The position of the operator.
 */
export async function checkDerive(
  session: Session,
  { column: given, inputs }: Of<"derive">,
  { relation, forms }: Operand,
  node: number,
): Promise<Operand> {
  const { schema: input, isOrdered } = relation;
  checkNames([given], "Choose another");
  const column = (await describe(session, [given], "select *"))[0] as Column;
  const values: Item[] = [];
  for (const [i, formula] of inputs.entries()) {
    const parsed = columnOf(input, formula.text)
      ? copyOf(formula.text)
      : await parse(session, formula, input);
    values.push({ ...parsed, name: `${RESERVED}${i}` });
  }
  const inputTypes = (await describeByRow(session, input, values)).map(({ type }) => type);
  for (const [i, type] of (await session.typesOf(inputTypes)).entries()) {
    toJavaScript(session.duckdb, shown((inputs[i] as Formula).text), type);
  }
  const inputForms = values.map(({ tree: { column_names: path = [] } }) =>
    path.length === 1 ? columnOf(forms, path[0] as string)?.type : undefined
  );
  const call = { id: node, column, inputTypes, inputForms };
  const item = named(callText(call, values.map(({ sql }) => sql)), column.name);
  const trees = values.map(({ tree }) => tree);
  const isOther = (name: string) => folded(name) !== folded(column.name);
  const plan: Relation["plan"] = (wanted, later) => {
    const others = wanted.filter(({ name }) => isOther(name));
    // An input that multiplies the rows can't be left out, even if nobody reads the column.
    const isCalled = others.length < wanted.length || trees.some(isExpanding);
    const items = wanted.map(({ name }) => isOther(name) ? identifier(name) : item);
    if (isCalled && !items.includes(item)) items.push(item);
    return {
      work: { kind: "rows", clause: select(items), ...isCalled && { call } },
      schema: wanted,
      name: "derive",
      description: column.name,
      inputs: [{
        relation,
        columns: [...plainNames(others), ...isCalled ? mentionsOf(trees) : []],
        conditions: later.filter(({ columns }) => columns.every(isOther)),
      }],
      approximate: ([before]) => before?.approximate.filter(isOther) ?? [],
    };
  };
  return {
    relation: newRelation({
      schema: withColumns(input, [column]),
      node,
      isRepeatable: false,
      isOrdered,
      plan,
    }),
    forms: forms.filter(({ name }) => isOther(name)),
  };
}

/** Checks `window`. Its keys are put before those of each `OVER`. */
export async function checkWindow(
  session: Session,
  { by, columns }: Of<"window">,
  input: Schema,
): Promise<Compiled> {
  const keys = await parseKeys(session, by, input);
  const byKeys = (node: Tree): Tree | undefined =>
    node.class === "WINDOW"
      ? { ...node, partitions: [...keys.map(({ tree }) => tree), ...node.partitions ?? []] }
      : undefined;
  const own: Item[] = [];
  for (const { name, tree: given } of await itemsOf(session, columns, input, { allowsWindows: true })) {
    const tree = rewritten(given, byKeys);
    own.push({ name, tree, sql: await print(session, tree) });
  }
  const items = withItems(input, own);
  const schema = await describeByRow(session, input, items, "Add OVER, as in sum(x) over ()");
  return compiled(schema, select(listOf(items)));
}

/** Parses and checks keys. */
export async function parseKeys(session: Session, terms: readonly Term[], input: Schema): Promise<Parsed[]> {
  await columnsNamed(session, input, terms.filter((term) => typeof term === "string"));
  const keys: Item[] = [];
  for (const [i, term] of terms.entries()) {
    keys.push(
      typeof term === "string" ? copyOf(term) : { name: RESERVED + i, ...await parse(session, term, input) },
    );
  }
  if (terms.some((term) => typeof term !== "string")) await checkKeys(session, input, keys);
  // In `ORDER BY` and `DISTINCT ON`, a bare number would be the position of a column.
  return keys.map((key) => key.tree.class === "CONSTANT" ? { ...key, sql: `coalesce${key.sql}` } : key);
}

/** Throws unless each item gives one value for each row. */
async function checkKeys(session: Session, input: Schema, keys: readonly Item[]): Promise<void> {
  if (keys.some(({ tree }) => isExpanding(tree))) throw new Refusal("a key can't unnest a list. Use explode");
  await describeByRow(session, input, keys, "Compute the key first, with aggregate or window");
}

/** Parses the columns that an operator computes. */
async function itemsOf(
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
function copyOf(name: string): Item {
  return { name, sql: identifier(name), tree: reference(name) };
}

/** Returns the texts of items in a `select` clause. */
function listOf(items: readonly Item[]): string[] {
  return items.map(({ name, sql }) => named(sql, name));
}

/**
 * Returns the columns that some items make of each row.
 *
 * @throws {Refusal} If one has an aggregate, even within a macro.
 */
async function describeByRow(
  session: Session,
  input: Schema,
  items: readonly Item[],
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

/** Returns the items for all columns of `input`, and `own`. */
function withItems(input: Schema, own: readonly Item[]): Item[] {
  return withColumns(plainNames(input).map(copyOf), own);
}

/** Returns the columns `input`, where `own` replace those of their names, or follow. */
function withColumns<T extends Pick<Column, "name">>(input: readonly T[], own: readonly T[]): T[] {
  return [...new Map([...input, ...own].map((column) => [folded(column.name), column])).values()];
}

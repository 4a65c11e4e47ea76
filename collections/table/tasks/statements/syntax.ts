/**
 * DuckDB's syntax tree, as `json_serialize_sql` gives it. Its nodes have more properties than those declared
 * here, so they are copied and changed, and never made from nothing unless that is all of their kind.
 */

import { quoted } from "../../../formats/common/reader.ts";
import { literal } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";

/** A query can't run. The message says why. */
export class Refusal extends Error {}

/** An expression. */
export interface Tree {
  readonly class: string;
  readonly type: string;
  readonly alias?: string;
  /** Of a column, with its qualifiers. */
  readonly column_names?: readonly string[];
  /** Of a column that is given by its position. */
  readonly index?: number;
  /** Of a parameter. */
  readonly identifier?: string;
  readonly literal?: { readonly kind: string; readonly text?: string };
  readonly children?: readonly Tree[];
  readonly child?: Tree | null;
  readonly left?: Tree;
  readonly right?: Tree;

  // Calls, also of window functions
  readonly function_name?: string;
  readonly schema?: string;
  readonly catalog?: string;
  readonly qualified_name?: { readonly path: readonly string[] };
  readonly arguments?: readonly { readonly name: string; readonly expression: Tree }[];
  readonly distinct?: boolean;
  readonly filter?: Tree | null;
  readonly export_state?: boolean;
  readonly order_bys?: { readonly orders: readonly OrderTerm[] };
  readonly partitions?: readonly Tree[];
  readonly orders?: readonly OrderTerm[];

  // Subqueries
  readonly subquery?: { readonly node: Query } | undefined;
  readonly subquery_type?: string;
  readonly comparison_type?: string;

  // Lambdas
  readonly lhs?: Tree;
  /** `"SINGLE_ARROW"` is no lambda, but the operator `->` of JSON. */
  readonly syntax_type?: string;

  // Stars. `expr` is also the body of a lambda.
  readonly relation_name?: string;
  readonly columns?: boolean;
  readonly expr?: Tree | null;
  readonly exclude_list?: readonly string[];
  readonly replace_list?: readonly { readonly key: string; readonly value: Tree }[];
  readonly qualified_exclude_list?: readonly unknown[];
  readonly rename_list?: readonly unknown[];

  // The planner's own notes, which DuckDB ignores
  /** Whether a name is that of a lambda's parameter, and not of a column. */
  readonly isParameter?: boolean;
  /** For `IN`: the relation that has the values of its subquery; see `subqueries.ts`. */
  readonly valuesIn?: string;
  /**
   * Equal for the copies of a subquery in a key, of which only one has `subquery`; see `repeated_keys.ts`.
   */
  readonly keySubquery?: number | undefined;
}

/** A term of `ORDER BY`. */
export interface OrderTerm {
  readonly type: string;
  readonly null_order: string;
  readonly expression: Tree;
}

/** `DISTINCT`, `ORDER BY` or `LIMIT`. */
export interface Modifier {
  readonly type: string;
  readonly distinct_on_targets?: readonly Tree[];
  readonly orders?: readonly OrderTerm[];
  readonly limit?: Tree | null;
  readonly offset?: Tree | null;
  readonly limit_type?: string;
}

/** A common table expression. */
export interface Cte {
  readonly key: string;
  readonly value: { readonly aliases: readonly string[]; readonly query_node: Query };
}

interface QueryBase {
  readonly modifiers: readonly Modifier[];
  readonly cte_map: { readonly map: readonly Cte[] };
  /** The planner's own note that its `ORDER BY` only chooses the rows of `DISTINCT ON`. */
  readonly isUnsorted?: boolean;
}

/** One `SELECT` with its clauses. */
export interface Select extends QueryBase {
  readonly type: "SELECT_NODE";
  readonly select_list: readonly Tree[];
  readonly from_table: From;
  readonly where_clause: Tree | null;
  readonly group_expressions: readonly Tree[];
  /** Positions in `group_expressions`. */
  readonly group_sets: readonly (readonly number[])[];
  /** `"FORCE_AGGREGATES"` for `GROUP BY ALL`. */
  readonly aggregate_handling: string;
  readonly having: Tree | null;
  readonly qualify: Tree | null;
  readonly sample: unknown;
}

/** `UNION`, `INTERSECT` or `EXCEPT`. */
export interface SetOperation extends QueryBase {
  readonly type: "SET_OPERATION_NODE";
  readonly setop_type: string;
  readonly setop_all: boolean;
  readonly children: readonly Query[];
}

/** The body of a recursive common table expression. */
export interface Recursion extends QueryBase {
  readonly type: "RECURSIVE_CTE_NODE";
  readonly cte_name: string;
  readonly left: Query;
  readonly right: Query;
}

/** What gives rows. */
export type Query = Select | SetOperation | Recursion;

/** What stands in `FROM`: a table, a subquery, a join or the like. */
export interface From {
  readonly type: string;
  readonly alias: string;
  readonly sample?: unknown;
  readonly column_name_alias?: readonly string[];
  readonly table_name?: string;
  readonly schema_name?: string;
  readonly qualified_name?: { readonly path: readonly string[] };
  readonly subquery?: { readonly node: Query };
  readonly function?: Tree;

  // Joins
  readonly left?: From;
  readonly right?: From;
  readonly condition?: Tree | null;
  readonly join_type?: string;
  readonly ref_type?: string;
  readonly using_columns?: readonly string[];

  // The planner's own notes, which DuckDB ignores
  /** The names of its columns, if they are known. */
  readonly names?: readonly string[];
  /** Whether it is a subquery that only selects, filters and joins, and has one named item per column. */
  readonly isView?: boolean;
  /** Whether its reader takes sorted rows in any order. */
  readonly ignoresOrder?: boolean;
}

/** Any part of a tree. */
export type Part = object;

const { rawJSON, isRawJSON } = JSON as unknown as {
  rawJSON(text: string): unknown;
  isRawJSON(value: unknown): boolean;
};

/** Whether a part is an expression. */
export function isExpression(part: Part): part is Tree {
  return "class" in part;
}

/** Whether a part is a query. */
export function isQuery(part: Part): part is Query {
  return "cte_map" in part;
}

/** Whether a part stands in `FROM`. */
export function isFrom(part: Part): part is From {
  return "sample" in part && !isQuery(part);
}

/** Returns a part and all within it, outermost first. It does not look into those for which `stops` holds. */
export function partsOf(root: unknown, stops?: (part: Part) => boolean): Part[] {
  const found: Part[] = [];
  const visit = (part: unknown): void => {
    if (!isPart(part)) return;
    found.push(part);
    if (!stops?.(part)) Object.values(part).forEach(visit);
  };
  visit(root);
  return found;
}

/** Returns the expressions in a part, also those of its subqueries. */
export function nodesOf(root: unknown): Tree[] {
  return partsOf(root).filter(isExpression);
}

/** Returns the expressions in a part, without those of its subqueries. */
export function ownNodesOf(root: unknown): Tree[] {
  return partsOf(root, isQuery).filter(isExpression);
}

/** Returns a copy of a part, in which `map` has replaced each part that is directly within it. */
export function mapChildren<T extends Part>(part: T, map: (child: Part) => unknown): T {
  const mapped = (child: unknown) => isPart(child) ? map(child) : child;
  if (Array.isArray(part)) return part.map(mapped) as T;
  return Object.fromEntries(Object.entries(part).map(([key, child]) => [key, mapped(child)])) as T;
}

/** Like {@linkcode mapChildren}, for a function that is awaited for one child after the other. */
export async function mapChildrenAsync<T extends Part>(
  part: T,
  map: (child: Part) => Promise<unknown>,
): Promise<T> {
  const mapped = new Map<Part, unknown>();
  for (const child of Object.values(part)) if (isPart(child)) mapped.set(child, await map(child));
  return mapChildren(part, (child) => mapped.get(child));
}

/** Returns a copy of a part. Where `replace` returns something, outermost first, that takes the place. */
export function replaced<T extends Part>(root: T, replace: (part: Part) => Part | undefined): T {
  return (replace(root) ?? mapChildren(root, (child) => replaced(child, replace))) as T;
}

/** Like {@linkcode replaced}, for the expressions outside of subqueries. */
export function rewritten<T extends Part>(root: T, replace: (node: Tree) => Tree | undefined): T {
  return replaced(root, (part) => isQuery(part) ? part : isExpression(part) ? replace(part) : undefined);
}

/** Replaces the expressions in the clauses that can read the keys of `GROUP BY`, innermost first. */
export function rewrittenAfterWhere(query: Select, replace: (node: Tree) => Tree): Select {
  const visit = <T extends Part>(root: T): T => rewritten(root, (node) => replace(mapChildren(node, visit)));
  const { group_expressions, select_list, having, qualify, modifiers } = query;
  return { ...query, ...visit({ group_expressions, select_list, having, qualify, modifiers }) };
}

/** Returns a query in which all copies of a key's subquery have it again, with the same tables. */
export function withKeysRepeated(query: Select): Select {
  if (query.group_expressions.length === 0 && query.aggregate_handling === "STANDARD_HANDLING") return query;
  const originals = new Map(
    ownNodesOf(Object.values(query)).filter(({ subquery }) => subquery).map((
      node,
    ) => [node.keySubquery, node]),
  );
  return rewrittenAfterWhere(query, (node) => {
    const { keySubquery, alias = "", child = null } = node;
    if (keySubquery === undefined) return node;
    return { ...originals.get(keySubquery) as Tree, alias, child, keySubquery: undefined };
  });
}

function isPart(value: unknown): value is Part {
  return typeof value === "object" && value !== null && !isRawJSON(value);
}

/**
 * Parses statements, without looking at anything that they name.
 *
 * @throws {Refusal} If the text is not valid, or has another statement than `SELECT`.
 */
export async function parseStatements(session: Session, text: string): Promise<Query[]> {
  const [[json] = []] = await session.rows(`select json_serialize_sql(${literal(text)})`);
  const { error_type, error_message, statements } = JSON.parse(
    String(json),
    (key, value, context?: { source?: string }) => {
      if (key.startsWith("query_location")) return undefined;
      if (isPart(value) && isExpression(value)) return printable(value);
      // DuckDB refuses -1 where it wrote -1.0.
      return typeof value === "number" && `${value}` !== context?.source
        ? rawJSON(context?.source as string)
        : value;
    },
  ) as { error_type?: string; error_message?: string; statements: { node: Query }[] };
  if (error_message === undefined) return statements.map(({ node }) => node);
  if (error_type === "parser" || !error_message.startsWith("Only SELECT")) {
    throw new Refusal(`Parser Error: ${error_message}`);
  }
  throw new Refusal(
    /\bpivot(?:_wider)?\b/i.test(text)
      ? "the columns of a PIVOT must be known before rows are read. List them, as in ON year IN (2025, 2026)"
      : "only a SELECT statement can run. To store its rows, call writeParquet on the result",
  );
}

/**
 * Returns an expression in a form that DuckDB prints without changing its meaning.
 *
 * @throws {Refusal} If it has none.
 */
function printable(node: Tree): Tree {
  const { function_name = "", children: [, field] = [] } = node;
  // DuckDB does not quote this name, so any SQL in it would run unchecked.
  if (node.class === "WINDOW" && !/^\w+$/.test(function_name)) {
    throw new Refusal(`there is no window function ${quoted(function_name)}`);
  }
  // It doubles the apostrophe of `(x)."it's"`, but not of `x['it''s']`.
  const isMisprinted = node.type === "STRUCT_EXTRACT" && field?.literal?.text?.includes("'");
  return isMisprinted ? { ...node, type: "ARRAY_EXTRACT" } : node;
}

/** Returns the SQL of a query. */
export async function printQuery(session: Session, node: Query): Promise<string> {
  const json = JSON.stringify(
    { error: false, statements: [{ node }] },
    (_, value) => value?.type === "SELECT_NODE" ? withKeysRepeated(value) : value,
  );
  const [[text] = []] = await session.rows(`select json_deserialize_sql(${literal(json)})`);
  return String(text);
}

/** Returns the SQL of an expression, in parentheses. */
export async function print(session: Session, tree: Tree): Promise<string> {
  return `(${(await printQuery(session, selectOf([aliased(tree, "")]))).replace(/^SELECT /, "")})`;
}

/** Returns the query `select <items> from <from> where <condition>`. */
export function selectOf(
  items: readonly Tree[],
  from: From = { type: "EMPTY", alias: "", sample: null },
  condition: Tree | null = null,
): Select {
  return {
    type: "SELECT_NODE",
    modifiers: [],
    cte_map: { map: [] },
    select_list: items,
    from_table: from,
    where_clause: condition,
    group_expressions: [],
    group_sets: [],
    aggregate_handling: "STANDARD_HANDLING",
    having: null,
    qualify: null,
    sample: null,
  };
}

/** Returns what reads a table in `FROM`. */
export function tableOf(name: string, alias: string = name): From {
  return { type: "BASE_TABLE", alias, sample: null, table_name: name, qualified_name: { path: [name] } };
}

/** Returns the expression that reads a column. */
export function reference(...path: readonly string[]): Tree {
  return { class: "COLUMN_REF", type: "COLUMN_REF", column_names: path };
}

/** Returns an expression under another name. */
export function aliased(tree: Tree, alias: string): Tree {
  return { ...tree, alias };
}

/** Returns the call of a function. */
export function callOf(name: string, ...values: readonly Tree[]): Tree {
  return {
    class: "FUNCTION",
    type: "FUNCTION",
    function_name: name,
    qualified_name: { path: [name] },
    arguments: values.map((expression) => ({ name: "", expression })),
    order_bys: { type: "ORDER_MODIFIER", orders: [] } as Modifier & { orders: [] },
  };
}

/** Returns `(<value>).<name>`. */
export function fieldOf(value: Tree, name: string): Tree {
  const children = [value, { ...TRUE, literal: { kind: "STRING", text: name } }];
  return printable({ class: "OPERATOR", type: "STRUCT_EXTRACT", children });
}

/** Returns `coalesce(…)`. */
export function coalesceOf(...children: readonly Tree[]): Tree {
  return { class: "OPERATOR", type: "OPERATOR_COALESCE", children };
}

/** A condition that always holds. */
export const TRUE: Tree = {
  class: "CONSTANT",
  type: "VALUE_CONSTANT",
  literal: { kind: "BOOLEAN", text: "true" },
};

/** `*`. */
export const STAR: Tree = { class: "STAR", type: "STAR" };

/** `#1`. As an item, it makes DuckDB refuse a query that aggregates, even within a macro or a subquery. */
export const FIRST_COLUMN: Tree = { class: "POSITIONAL_REFERENCE", type: "POSITIONAL_REFERENCE", index: 1 };

/** Returns `case when <condition> then <value> end`. */
export function caseOf(condition: Tree, value: Tree): Tree {
  const otherwise = { ...TRUE, literal: { kind: "NULL_LITERAL", text: "" } };
  const checks = [{ when_expr: condition, then_expr: value }];
  return { class: "CASE", type: "CASE_EXPR", case_checks: checks, else_expr: otherwise } as Tree;
}

/** Returns the operands of `AND` or `OR`. Any other condition is its only operand. */
export function operandsOf(operator: "AND" | "OR", tree: Tree | null | undefined): Tree[] {
  if (tree?.type !== `CONJUNCTION_${operator}`) return tree ? [tree] : [];
  return (tree.children ?? []).flatMap((child) => operandsOf(operator, child));
}

/** Joins conditions with `AND` or `OR`. Returns `null` for none. */
export function connected(operator: "AND" | "OR", children: readonly Tree[]): Tree | null {
  if (children.length < 2) return children[0] ?? null;
  return { class: "CONJUNCTION", type: `CONJUNCTION_${operator}`, children };
}

/** Returns what reads a subquery in `FROM`. */
export function subqueryOf(node: Query, alias: string): From {
  return { type: "SUBQUERY", alias, sample: null, subquery: { node } };
}

/** Returns the query for all columns of a table whose names are known. */
export function selectAll(table: From): Select {
  return selectOf((table.names ?? []).map((name) => reference(table.alias, name)), table);
}

/** Returns one of the last clauses of a query. */
export function modifierOf(query: Query, kind: "DISTINCT" | "ORDER" | "LIMIT"): Modifier | undefined {
  return query.modifiers.find(({ type }) => type.startsWith(kind));
}

/** Returns a text that is equal for equal expressions, whatever their aliases. */
export function identityOf(tree: Tree): string {
  return JSON.stringify(
    aliased(tree, ""),
    (key, value) => key === "alias" && value === "" ? undefined : value,
  );
}

/** Returns the tree of an expression that this package has written. */
export async function parseExpression(session: Session, text: string): Promise<Tree> {
  const [query] = await parseStatements(session, `select ${text}`);
  return (query as Select).select_list[0] as Tree;
}

/** Returns the names that a part may use as columns. */
export function mentionsOf(root: unknown): string[] {
  // In `a.f()`, which means `f(a)`, the column is a part of the function's name.
  return nodesOf(root).flatMap((node) => node.column_names ?? node.qualified_name?.path.slice(0, -1) ?? []);
}

/**
 * Parses the user's expressions with DuckDB, and refuses those whose value would depend on the partition, the
 * worker or the time at which a task runs.
 */

import { parseExactJson } from "../../../formats/common/json.ts";
import type { Formula, Schema } from "../common/contract.ts";
import { columnOf, folded, literal, RESERVED } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";

import { Refusal } from "../statements/syntax.ts";

export { Refusal };

/** An expression in DuckDB's syntax tree. It has more properties than these. */
export interface Tree {
  readonly class: string;
  readonly type: string;
  readonly alias?: string;
  readonly function_name?: string;
  readonly qualified_name?: { readonly path: readonly string[] };
  readonly arguments?: readonly unknown[];
  readonly distinct?: boolean;
  readonly export_state?: boolean;
  readonly order_bys?: { readonly orders: readonly unknown[] };
  readonly column_names?: readonly string[];
  readonly identifier?: string;
  readonly literal?: { readonly text?: string };
  readonly children?: readonly Tree[];
  readonly partitions?: readonly Tree[];
}

/** A checked expression. */
export interface Parsed {
  /** Its text, safe to put into a query. */
  readonly sql: string;
  readonly tree: Tree;
}

interface Statements {
  readonly error_message?: string;
  readonly statements: readonly { readonly node: { readonly select_list?: readonly Tree[] } }[];
}

const PASS_IT = "Compute the value first, and pass it with sql`… ${value}`";

/** Why a class of expression is refused. */
const REFUSED: Readonly<Record<string, string>> = {
  SUBQUERY: `a subquery would see only one partition. ${PASS_IT}, or use join`,
  WINDOW: "a window function would see only one partition. Use window(by, columns)",
  COLLATE: "rows that are equal by COLLATE would not meet in a shuffle. Use a function such as lower()",
  STAR: "* and COLUMNS are not supported. Name the columns",
  POSITIONAL_REFERENCE: "positions of columns are not supported. Name the columns",
};

/** Functions and keywords that DuckDB keeps constant in a query, but that differ between tasks. */
const OF_THE_MOMENT = new RegExp(
  "^(?:now|today|ago|localtime(?:stamp)?|transaction_timestamp|txid_current|getvariable|" +
    "(?:get_)?current_(?:date|(?:local)?time(?:stamp)?|setting)|pg_(?:conf_load|postmaster_start)_time)$",
);

/** The names of the functions that give another value at each call. */
let volatile: ReadonlySet<unknown> | undefined;

/**
 * Parses and checks an expression on the columns `schema`.
 *
 * @throws {Refusal} If it is not one expression, or has a part that is refused.
 */
export async function parse(
  session: Session,
  { text, parameters }: Formula,
  schema: Schema,
  { allowsWindows = false } = {},
): Promise<Parsed> {
  const refuse = (reason: string): never => {
    throw new Refusal(`${reason}\nIn: ${shown(text)}`);
  };
  const { error_message, statements } = await serialized(session, `select ${text}`);
  if (error_message !== undefined) refuse(`Parser Error: ${error_message}`);
  const tree = statements[0]?.node.select_list?.[0];
  if (
    tree === undefined || tree.alias || shapeOf(statements) !== shapeOf((await template(session)).statements)
  ) {
    return refuse("this must be one expression, without AS or further clauses");
  }
  const unstable = await volatileFunctions(session);
  const seen = new Set<unknown>();
  for (const node of nodesOf(tree)) {
    const reason = allowsWindows && node.class === "WINDOW" ? undefined : REFUSED[node.class];
    if (reason !== undefined) refuse(reason);
    if (hasCollatedResult(node)) refuse(REFUSED["COLLATE"] as string);
    if (node.export_state) refuse("EXPORT_STATE is not supported");
    if (node.class === "PARAMETER") seen.add(node.identifier);
    const [column = ""] = node.column_names ?? [];
    if (folded(column).startsWith(RESERVED)) refuse(`names that begin with ${RESERVED} are reserved`);
    // Keywords such as `current_date` are parsed as columns.
    const name = folded(node.function_name ?? (columnOf(schema, column) === undefined ? column : ""));
    // With one argument, `age` counts from today.
    if (OF_THE_MOMENT.test(name) || (name === "age" && argumentCount(node, schema) === 1)) {
      refuse(`${name} would differ between partitions. ${PASS_IT}`);
    }
    if (node.class === "FUNCTION" && unstable.has(name)) {
      refuse(
        `${name}() would give other values if a task ran again. Derive them from a key, as with hash(id)`,
      );
    }
  }
  if (parameters.some((name) => !seen.has(name))) {
    refuse("a value of sql`…` must not be inside quotes or a comment");
  }
  if (seen.size > parameters.length) refuse("to pass a value, write sql`… ${value}`");
  return { sql: `(${text}\n)`, tree }; // the text may end with a comment
}

/** Returns the text of an expression for a message. */
export function shown(text: string): string {
  return text.replaceAll(new RegExp(`\\$${RESERVED}\\d+`, "g"), "?").replace(/\s+/g, " ").trim();
}

/** Returns the SQL of an expression. */
export async function print(session: Session, tree: Tree): Promise<string> {
  const { statements: [first], ...rest } = await template(session);
  const json = JSON.stringify({
    ...rest,
    statements: [{ ...first, node: { ...first?.node, select_list: [tree] } }],
  });
  const [[text] = []] = await session.rows(`select json_deserialize_sql(${literal(json)})`);
  return `(${String(text).replace(/^SELECT /, "")})`;
}

/** Returns the expression that reads a column. */
export function reference(name: string): Tree {
  return { class: "COLUMN_REF", type: "COLUMN_REF", column_names: [name] };
}

/** Returns the names that an expression may use as columns. */
export function mentionsOf(tree: Tree): string[] {
  // In `a.f()`, which means `f(a)`, the column is a part of the function's name.
  return nodesOf(tree).flatMap((node) => node.column_names ?? node.qualified_name?.path.slice(0, -1) ?? [])
    .toArray();
}

/** Yields an expression and all within it. */
export function* nodesOf(part: unknown): Generator<Tree> {
  if (typeof part !== "object" || part === null) return;
  if ("class" in part) yield part as Tree;
  for (const child of Object.values(part)) yield* nodesOf(child);
}

/**
 * Returns a copy of an expression, in which `replace` has had the choice to replace each, outermost first.
 */
export function rewritten(tree: Tree, replace: (node: Tree) => Tree): Tree {
  const text = JSON.stringify(tree, (_, part) => part?.class === undefined ? part : replace(part));
  return parseExactJson(text) as Tree;
}

/** Whether a call gives its strings a collation, which neither their type's name nor a piece would show. */
function hasCollatedResult({ function_name = "", arguments: given = [] }: Tree): boolean {
  if (!/^(?:json_transform|from_json)/i.test(function_name)) return false;
  // The structure is JSON. Its keys are the names of fields, and its other strings are types.
  const strings = [...nodesOf(given.at(-1))].flatMap(({ literal }) =>
    literal?.text?.match(/"(?:[^"\\]|\\.)*"(?:\s*:)?/g) ?? []
  );
  return strings.some((text) => !text.endsWith(":") && /(?:\s|\\[nrt])collate\b/i.test(text));
}

/** Returns the number of arguments of a call. In `a.f(b)`, the column `a` is the first. */
function argumentCount({ arguments: given = [], qualified_name }: Tree, schema: Schema): number {
  const [receiver] = qualified_name?.path.slice(0, -1) ?? [];
  const isMethod = receiver !== undefined && (given.length === 0 || columnOf(schema, receiver) !== undefined);
  return given.length + (isMethod ? 1 : 0);
}

async function serialized(session: Session, query: string): Promise<Statements> {
  const [[json] = []] = await session.rows(`select json_serialize_sql(${literal(query)})`);
  return parseExactJson(String(json)) as Statements;
}

let plainSelect: Statements | undefined;

/** Returns a statement that has one expression and nothing else. */
async function template(session: Session): Promise<Statements> {
  return plainSelect ??= await serialized(session, "select 1");
}

/** Returns all that some statements have besides their selected expressions. */
function shapeOf(statements: Statements["statements"]): string {
  return JSON.stringify(statements.map(({ node }) => ({ ...node, select_list: node.select_list?.length })));
}

async function volatileFunctions(session: Session): Promise<ReadonlySet<unknown>> {
  const query =
    "select function_name from duckdb_functions() where stability = 'VOLATILE' and function_name <> 'error'";
  return volatile ??= new Set((await session.rows(query)).flat());
}

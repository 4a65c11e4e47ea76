/**
 * Parses the user's expressions with DuckDB, and refuses those whose value would depend on the partition, the
 * worker or the time at which a task runs.
 */

import type { Formula, Schema } from "../common/contract.ts";
import { columnOf, folded, RESERVED } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";
import { isCollated, loadFunctions, touchesState } from "../statements/functions.ts";
import { checkParameters } from "../statements/guards.ts";
import {
  nodesOf,
  parseStatements,
  type Query,
  Refusal,
  type Select,
  selectOf,
  type Tree,
} from "../statements/syntax.ts";

/** A checked expression. */
export interface Parsed {
  /** Its text, safe to put into a query. */
  readonly sql: string;
  readonly tree: Tree;
}

const ONE_EXPRESSION = "this must be one expression, without AS or further clauses";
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
  const { impure } = await loadFunctions(session);
  const inText = (error: unknown): never => {
    if (error instanceof Refusal) {
      refuse(error.message.startsWith("only a SELECT") ? ONE_EXPRESSION : error.message);
    }
    throw error;
  };
  const statements = await parseStatements(session, `select ${text}`).catch(inText);
  const tree = (statements[0] as Partial<Select> | undefined)?.select_list?.[0];
  if (tree === undefined || tree.alias || shapeOf(statements) !== shapeOf([selectOf([tree])])) {
    return refuse(ONE_EXPRESSION);
  }
  for (const node of nodesOf(tree)) {
    const reason = allowsWindows && node.class === "WINDOW" ? undefined : REFUSED[node.class];
    if (reason !== undefined) refuse(reason);
    if (isCollated(node)) refuse(REFUSED["COLLATE"] as string);
    if (node.export_state) refuse("EXPORT_STATE is not supported");
    const [column = ""] = node.column_names ?? [];
    if (folded(column).startsWith(RESERVED)) refuse(`names that begin with ${RESERVED} are reserved`);
    // Keywords such as `current_date` are parsed as columns.
    const name = folded(node.function_name ?? (columnOf(schema, column) === undefined ? column : ""));
    // With one argument, `age` counts from today.
    if (OF_THE_MOMENT.test(name) || (name === "age" && argumentCount(node, schema) === 1)) {
      refuse(`${name} would differ between partitions. ${PASS_IT}`);
    }
    if (node.class === "FUNCTION" && impure.has(name)) {
      refuse(
        `${name}() would give other values if a task ran again. Derive them from a key, as with hash(id)`,
      );
    }
    if (touchesState(node)) refuse(`${name}() uses the settings or the state of one DuckDB. ${PASS_IT}`);
  }
  try {
    checkParameters(tree, parameters);
  } catch (error) {
    inText(error);
  }
  return { sql: `(${text}\n)`, tree }; // the text may end with a comment
}

/** Returns the text of an expression for a message. */
export function shown(text: string): string {
  return text.replaceAll(new RegExp(`\\$${RESERVED}\\d+`, "g"), "?").replace(/\s+/g, " ").trim();
}

/** Returns the number of arguments of a call. In `a.f(b)`, the column `a` is the first. */
function argumentCount({ arguments: given = [], qualified_name }: Tree, schema: Schema): number {
  const [receiver] = qualified_name?.path.slice(0, -1) ?? [];
  const isMethod = receiver !== undefined && (given.length === 0 || columnOf(schema, receiver) !== undefined);
  return given.length + (isMethod ? 1 : 0);
}

/** Returns all that some statements have besides their selected expressions. */
function shapeOf(statements: readonly Query[]): string {
  return JSON.stringify(
    statements.map((query) =>
      Object.entries({ ...query, select_list: (query as Select).select_list?.length }).sort()
    ),
  );
}

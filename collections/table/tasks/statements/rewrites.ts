/** Spells out what a statement leaves implicit, so that its expressions mean the same in any task. */

import { folded, NOW } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";
import { calledBy, CLOCK_KEYWORDS } from "./functions.ts";
import {
  aliased,
  callOf,
  isExpression,
  isFrom,
  mapChildrenAsync,
  parseExpression,
  type Part,
  partsOf,
  type Query,
  reference,
  rewritten,
  type Tree,
} from "./syntax.ts";

const SCHEMAS = /^(?:main|system|pg_catalog)$/;

/** The type in which each function or keyword gives the current time. */
const CLOCKS: readonly (readonly [RegExp, string])[] = [
  [
    /^(?:now|(?:get_current|current|transaction)_timestamp|pg_(?:conf_load|postmaster_start)_time)$/,
    "TIMESTAMPTZ",
  ],
  [/^(?:today|current_date)$/, "DATE"],
  [/^(?:get_)?current_time$/, "TIMETZ"],
  [/^(?:current_)?localtime$/, "TIME"],
  [/^(?:current_)?localtimestamp$/, "TIMESTAMP"],
];

/** For functions that name the fields of their result after columns: the first argument that is a field. */
const FIRST_FIELD: Readonly<Record<string, number>> = {
  struct_pack: 0,
  union_value: 0,
  struct_insert: 1,
  struct_update: 1,
};

/**
 * Turns `a.f()` into `f(a)`, `struct_pack(a)` into `struct_pack(a := a)`, and the clock into the parameter
 * {@linkcode NOW}.
 *
 * @param columns The names of the columns of its tables.
 */
export function spelledOut(session: Session, query: Query, columns: readonly string[]): Promise<Query> {
  const declared = new Set([...columns, ...partsOf(query).flatMap(namesDeclaredBy)].map(folded));
  const visit = async (given: Part): Promise<Part> => {
    const part = await mapChildrenAsync(given, visit);
    if (!isExpression(part)) return part;
    const node = withFieldNames(withReceiver(part, declared));
    const time = await fromClock(session, node, declared);
    return time === undefined ? node : aliased(time, node.alias ?? "");
  };
  return visit(query) as Promise<Query>;
}

function namesDeclaredBy(part: Part): readonly string[] {
  if (isExpression(part)) return part.alias ? [part.alias] : [];
  return isFrom(part) ? part.column_name_alias ?? [] : (part as { aliases?: string[] }).aliases ?? [];
}

function withReceiver(node: Tree, declared: ReadonlySet<string>): Tree {
  const path = node.class === "FUNCTION" ? node.qualified_name?.path.slice(0, -1) ?? [] : [];
  const first = folded(path[0] ?? "");
  const isMethod = SCHEMAS.test(first)
    ? declared.has(first) && node.arguments?.length === 0
    : path.length > 0;
  if (!isMethod) return node;
  const call = callOf(node.function_name as string, reference(...path));
  const values = [...call.arguments ?? [], ...node.arguments ?? []];
  return {
    ...call,
    ...node,
    schema: "",
    catalog: "",
    qualified_name: { path: [calledBy(node)] },
    arguments: values,
  };
}

function withFieldNames(node: Tree): Tree {
  if (!Object.hasOwn(FIRST_FIELD, calledBy(node))) return node;
  const values = (node.arguments ?? []).map(({ name, expression }, i) => {
    const isField = i >= (FIRST_FIELD[calledBy(node)] as number);
    return { name: name || (isField && expression.column_names?.at(-1)) || "", expression };
  });
  return { ...node, arguments: values };
}

/** Returns what takes the place of an expression that reads the clock. */
async function fromClock(
  session: Session,
  node: Tree,
  declared: ReadonlySet<string>,
): Promise<Tree | undefined> {
  const [keyword = "", field] = node.column_names?.map(folded) ?? [];
  // If it may be a column, it stays, and counts as volatile.
  const isKeyword = field === undefined && CLOCK_KEYWORDS.test(keyword) && !declared.has(keyword);
  const name = isKeyword ? keyword : calledBy(node);
  const [argument, second] = node.arguments ?? [];
  const now = `$${NOW}::TIMESTAMP::TIMESTAMPTZ`;
  if (argument !== undefined && second === undefined && /^ag[eo]$/.test(name)) {
    const text = name === "ago" ? `${now} - x::INTERVAL` : `age(${now}::DATE::TIMESTAMP, x)`;
    return rewritten(
      await parseExpression(session, text),
      (part) => part.column_names && argument.expression,
    );
  }
  const [, type] = CLOCKS.find(([pattern]) => pattern.test(name)) ?? [];
  return type === undefined ? undefined : await parseExpression(session, `$${NOW}::TIMESTAMP::${type}`);
}

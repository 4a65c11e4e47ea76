/**
 * Finds the columns that a block may use. It goes by names alone, and so may keep too many, but never too
 * few.
 */

import { folded, RESERVED } from "../common/sql_text.ts";
import {
  type From,
  isExpression,
  isFrom,
  mentionsOf,
  ownNodesOf,
  type Part,
  partsOf,
  type Query,
  replaced,
  type Select,
  type Tree,
  TRUE,
} from "./syntax.ts";

/**
 * Returns a query without the items of views that nothing uses.
 *
 * @param needs It adds the columns that are needed of each table.
 */
export function pruned(query: Query, needs: Map<string, readonly string[]>): Query {
  // A view binds alone, so its names mean nothing outside of it.
  const parts = partsOf(query, (part) => isFrom(part) && part.isView === true);
  const rows = new Set(parts.flatMap((part) => {
    const { column_names: path = [] } = part as Tree;
    return path.length === 1 ? path.map(folded) : [];
  }));
  const usesAll = parts.some(usesAllColumns);
  return replaced(query, (part) => {
    if (!isFrom(part) || !(part.isView || part.type === "BASE_TABLE")) return undefined;
    const names = new Set(parts.flatMap((one) => namesIn(one, part.alias)).map(folded));
    // The name of a table alone stands for its whole row.
    const isUsed = (name: string) => usesAll || rows.has(folded(part.alias)) || names.has(folded(name));
    if (part.isView) return { ...part, subquery: { node: pruned(withItems(part, isUsed), needs) } };
    needs.set(part.table_name as string, part.names?.filter(isUsed) ?? []);
    return part;
  });
}

/** Returns the names that a part may use as columns of the table `alias`. */
function namesIn(part: Part, alias: string): readonly string[] {
  if (isFrom(part)) return part.using_columns ?? [];
  const path = isExpression(part) ? part.column_names ?? part.qualified_name?.path.slice(0, -1) ?? [] : [];
  // The planner's own qualifiers are certain.
  return path[0]?.startsWith(RESERVED) && path[0] !== alias ? path.slice(0, 1) : path;
}

function usesAllColumns(part: Part): boolean {
  if (isFrom(part)) {
    return part.type === "PIVOT" || part.ref_type === "NATURAL" ||
      (part.type === "JOIN" && part.alias !== "");
  }
  return isExpression(part) && /^(?:STAR|POSITIONAL_REFERENCE)$/.test(part.class);
}

function withItems(view: From, isUsed: (name: string) => boolean): Select {
  const query = view.subquery?.node as Select;
  // Its own subqueries may use the aliases of its items.
  const subqueries = ownNodesOf([query.select_list, query.where_clause]).map(({ subquery }) => subquery);
  const own = new Set(mentionsOf(subqueries).map(folded));
  const items = query.select_list.filter(({ alias = "" }) => isUsed(alias) || own.has(folded(alias)));
  return { ...query, select_list: items.length > 0 ? items : [TRUE] };
}

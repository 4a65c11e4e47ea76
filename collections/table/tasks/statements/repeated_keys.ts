/**
 * Keeps the subqueries of `GROUP BY` keys equal to their copies in other clauses. A key is recognized by its
 * syntax, and the planner gives each subquery tables of its own. So while it does that, only one of the
 * copies has the subquery; `withKeysRepeated` in `syntax.ts` gives it back to the others.
 */

import { folded } from "../common/sql_text.ts";
import { isByRow, itemAt } from "./normal_form.ts";
import {
  isQuery,
  mapChildren,
  mentionsOf,
  ownNodesOf,
  type Part,
  rewrittenAfterWhere,
  type Select,
  type Tree,
} from "./syntax.ts";

/** The properties of a syntax tree in which DuckDB ignores case. */
const NAMES = /^(?:alias|aliases|column_names|column_name_alias|using_columns|path|\w+_name|key)$/;

/** Returns a query in which each `SELECT` has each subquery of its keys only once. */
export function withKeysOnce<T extends Part>(part: T): T {
  const own = isQuery(part) && part.type === "SELECT_NODE" ? withOwnKeysOnce(part) as T : part;
  return mapChildren(own, withKeysOnce);
}

function withOwnKeysOnce(query: Select): Select {
  const subqueries = ownNodesOf(keysOf(query)).filter(({ subquery }) => subquery).map(spellingOf);
  if (subqueries.length === 0) return query;
  const seen = new Set<number>();
  return rewrittenAfterWhere(query, (node) => {
    const keySubquery = node.subquery ? subqueries.indexOf(spellingOf(node)) : -1;
    if (keySubquery < 0) return node;
    const subquery = seen.has(keySubquery) ? undefined : node.subquery;
    seen.add(keySubquery);
    return { ...node, keySubquery, subquery };
  });
}

/** Returns the expressions of `GROUP BY`, and the items that they may stand for. */
function keysOf({ select_list: items, group_expressions: keys, aggregate_handling }: Select): Tree[] {
  if (aggregate_handling === "FORCE_AGGREGATES") return items.filter(isByRow);
  const names = new Set(mentionsOf(keys).map(folded));
  return [
    ...keys.map((key) => itemAt(items, key) ?? key),
    ...items.filter(({ alias = "" }) => names.has(folded(alias))),
  ];
}

/**
 * Returns a text that is the same for equal subqueries, without the left side of `IN`. It leaves out the
 * unused names of their results. Any other alias may matter, as to `USING` or `COLUMNS`, even if nothing
 * names it.
 */
function spellingOf({ subquery, subquery_type, comparison_type }: Tree): string {
  const used = new Set(mentionsOf(subquery).map(folded));
  const results: readonly unknown[] = subquery?.node.type === "SELECT_NODE" ? subquery.node.select_list : [];
  return JSON.stringify([subquery, subquery_type, comparison_type], function (key, value) {
    if (key === "alias" && results.includes(this) && !used.has(folded(value))) return undefined;
    return NAMES.test(key) ? folded(JSON.stringify(value)) : value;
  });
}

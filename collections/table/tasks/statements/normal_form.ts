/**
 * Brings a `SELECT` into a form whose expressions can be moved between queries. They read only the columns of
 * `FROM`: stars, aliases, positions and `ALL` are replaced by what they stand for.
 */

import type { Direction } from "../common/contract.ts";
import { folded } from "../common/sql_text.ts";
import { Unsplittable } from "./catalog.ts";
import { calledBy, isAggregate, isExpanding } from "./functions.ts";
import { isDeclared, lookUp, qualifierOf, type Scope, scopeOf } from "./scope.ts";
import {
  aliased,
  fieldOf,
  type From,
  identityOf,
  mapChildren,
  type Modifier,
  modifierOf,
  nodesOf,
  ownNodesOf,
  type Query,
  rewritten,
  type Select,
  type Tree,
  withKeysRepeated,
} from "./syntax.ts";

/** `GROUP BY`. An aggregate of all rows has no keys, and one empty set. */
export interface Grouping {
  readonly keys: readonly Tree[];
  /** Positions in `keys`. */
  readonly sets: readonly (readonly number[])[];
}

/** The clauses of a `SELECT`, in the order in which they act. */
export interface NormalForm {
  readonly from: From;
  readonly where: Tree | null;
  readonly grouping: Grouping | undefined;
  readonly having: Tree | null;
  readonly qualify: Tree | null;
  /** One for each column of the result. */
  readonly items: readonly Tree[];
  /** The items by their folded aliases. */
  readonly aliases: ReadonlyMap<string, Tree>;
  /** What `DISTINCT` or `DISTINCT ON` compares. */
  readonly distinct: readonly Tree[] | undefined;
  readonly order: readonly (readonly [Tree, Direction])[];
  readonly limit: Modifier | undefined;
}

/** Whether a query only selects, filters and joins, as far as its syntax shows. */
export function isPlain(query: Query): query is Select {
  return query.type === "SELECT_NODE" && query.modifiers.length + query.cte_map.map.length === 0 &&
    query.group_sets.length === 0 && query.aggregate_handling === "STANDARD_HANDLING" &&
    query.having === null && query.qualify === null && query.sample === null &&
    query.select_list.every(isByRow);
}

/** Whether an expression has neither an aggregate nor a window function. */
export function isByRow(tree: Tree): boolean {
  return !ownNodesOf(tree).some((node) => node.class === "WINDOW" || isAggregate(node));
}

/**
 * Returns the normal form of a query that has `width` columns.
 *
 * @throws {Unsplittable} If the meaning of a name is in doubt.
 */
export function normalFormOf(select: Select, width: number): NormalForm {
  const query = withKeysRepeated(select);
  if (query.cte_map.map.length > 0) throw new Unsplittable("it is recursive");
  const scope = scopeOf(query.from_table);
  const given = query.select_list.flatMap((item) => item.class === "STAR" ? expanded(item, scope) : item);
  if (given.length !== width) throw new Unsplittable("an expression gives several columns");

  const aliases = new Map<string, Tree>();
  const resolve = (tree: Tree) => resolved(aliased(tree, ""), scope, aliases);
  const items = given.map((item) => {
    const tree = resolve(item);
    if (item.alias) aliases.set(folded(item.alias), tree);
    return tree;
  });
  /** In `ORDER BY` and `DISTINCT ON`, a name alone means a column of the result, if there is one. */
  const resolveTerm = (tree: Tree): Tree => {
    const name = tree.column_names?.length === 1 ? folded(tree.column_names[0] as string) : undefined;
    const named = items.filter((_, i) => folded(nameOf(given[i] as Tree)) === name);
    if (new Set(named.map(identityOf)).size > 1) throw new Unsplittable(`several columns are named ${name}`);
    return itemAt(items, tree) ?? named[0] ?? resolve(tree);
  };

  const order = (modifierOf(query, "ORDER")?.orders ?? []).flatMap(({ type, null_order, expression }) => {
    const direction: Direction = `${type === "DESCENDING" ? "desc" : "asc"} nulls ${
      /FIRST/.test(null_order) ? "first" : "last"
    }`;
    const isAll = expression.class === "STAR" && expression.columns && isBare(expression) && !expression.expr;
    return (isAll ? items : [resolveTerm(expression)]).map((tree) => [tree, direction] as const);
  });
  const targets = modifierOf(query, "DISTINCT")?.distinct_on_targets;
  const distinct = targets?.length === 0 ? items : targets?.map(resolveTerm);
  const [where = null, having = null, qualify = null] = [query.where_clause, query.having, query.qualify]
    .map((tree) => tree && resolve(tree));

  const keys = query.aggregate_handling === "FORCE_AGGREGATES"
    ? keysOfAll(items)
    : query.group_expressions.map((tree) => itemAt(items, tree) ?? resolve(tree));
  const isGrouped = keys.length + query.group_sets.length > 0 || having !== null ||
    ownNodesOf([items, qualify, distinct, order]).some(isAggregate);
  const sets = query.group_sets.length > 0 ? query.group_sets : [[...keys.keys()]];
  const grouping = isGrouped ? withDistinctKeys({ keys, sets }) : undefined;
  const limit = modifierOf(query, "LIMIT");
  return { from: query.from_table, where, grouping, having, qualify, items, aliases, distinct, order, limit };
}

/** Returns the item that a term of `GROUP BY` or `ORDER BY` means, if the term is a position. */
export function itemAt(items: readonly Tree[], { literal }: Tree): Tree | undefined {
  return literal?.kind === "INTEGER" ? items[Number(literal.text) - 1] : undefined;
}

function nameOf({ alias, column_names }: Tree): string {
  return alias || (column_names?.at(-1) ?? "");
}

function isBare({ exclude_list, replace_list, qualified_exclude_list, rename_list }: Tree): boolean {
  return [exclude_list, replace_list, qualified_exclude_list, rename_list].every((list) => !list?.length);
}

/** Returns the items that `*` stands for. */
function expanded(star: Tree, scope: Scope): Tree[] {
  const { relation_name = "", exclude_list = [], replace_list = [] } = star;
  if (
    scope.isOpaque || star.columns || star.expr || !isBare({ ...star, exclude_list: [], replace_list: [] })
  ) {
    throw new Unsplittable("the planner can't tell which columns its * or COLUMNS stands for");
  }
  const columns = scope.columns.filter(({ source, isMerged }) =>
    relation_name === "" ? !isMerged : source && folded(qualifierOf(source)) === folded(relation_name)
  );
  return columns.filter(({ name }) => !exclude_list.map(folded).includes(folded(name))).map(
    ({ name, value }) => {
      const replacement = replace_list.find(({ key }) => folded(key) === folded(name));
      if (replacement !== undefined) return aliased(replacement.value, name);
      return value.class === "COLUMN_REF" ? value : aliased(value, name);
    },
  );
}

/** Spells each column of an expression in one way, and replaces aliases. A column hides an alias. */
function resolved(
  root: Tree,
  scope: Scope,
  aliases: ReadonlyMap<string, Tree>,
  parameters: readonly string[] = [],
): Tree {
  return rewritten(root, (node) => {
    if (/^(?:STAR|POSITIONAL_REFERENCE)$/.test(node.class) || calledBy(node) === "alias") {
      throw new Unsplittable("an expression depends on the positions or the names of columns");
    }
    if (node.class === "LAMBDA" && node.syntax_type !== "SINGLE_ARROW") {
      const own = nodesOf(node.lhs).flatMap(({ column_names = [] }) => column_names.map(folded));
      return mapChildren(node, (part) => resolved(part as Tree, scope, aliases, [...parameters, ...own]));
    }
    const path = node.column_names;
    if (path === undefined) return undefined;
    const first = folded(path[0] as string);
    if (parameters.includes(first)) return { ...node, isParameter: true };
    const [column, item] = [lookUp(scope, path), aliases.get(first)];
    if (column !== undefined) return column.value;
    const mayBeTable = scope.isOpaque ||
      scope.columns.some(({ source }) => source && folded(qualifierOf(source)) === first);
    const struct = mayBeTable ? undefined : lookUp(scope, [first]);
    if (struct !== undefined) return path.slice(1).reduce(fieldOf, struct.value);
    if (item === undefined || identityOf(item) === identityOf(node)) return node;
    if (scope.isOpaque || path.length > 1 || isDeclared(scope, first) || isExpanding(item)) {
      throw new Unsplittable(`the planner can't tell what ${path.join(".")} stands for`);
    }
    return item;
  });
}

/** Returns the keys of `GROUP BY ALL`: the items that read a column outside of an aggregate. */
function keysOfAll(items: readonly Tree[]): Tree[] {
  const others = items.filter((item) => !ownNodesOf(item).some(isAggregate));
  const keys = others.filter((item) =>
    ownNodesOf(item).some((node) => node.column_names && !node.isParameter)
  );
  const isOdd = (item: Tree) =>
    isExpanding(item) || ownNodesOf(item).some(({ class: kind }) => /^(?:WINDOW|SUBQUERY)$/.test(kind));
  if (others.some(isOdd) || (keys.length === 0 && others.length === items.length)) {
    throw new Unsplittable("the planner can't tell the keys of GROUP BY ALL");
  }
  return keys;
}

/**
 * Merges the keys that are spellings of one expression.
 *
 * @throws {Unsplittable} If a set has only some of them. DuckDB keeps these apart, and an item then reads one
 * of them depending on its alias and position.
 */
function withDistinctKeys({ keys, sets }: Grouping): Grouping {
  const spellings = [...Map.groupBy(keys.keys(), (i) => identityOf(keys[i] as Tree)).values()];
  return {
    keys: spellings.map(([first]) => keys[first as number] as Tree),
    sets: sets.map((given) => {
      const set = new Set(given);
      return spellings.flatMap((positions, key) => {
        const count = positions.filter((i) => set.has(i)).length;
        if (count === 0) return [];
        if (count < positions.length) {
          throw new Unsplittable("its grouping sets have one key under two names");
        }
        return [key];
      });
    }),
  };
}

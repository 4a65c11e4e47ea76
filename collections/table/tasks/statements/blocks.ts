/**
 * Plans a *block*: a query that each task runs whole, on its share of the tables. DuckDB orders its joins and
 * rewrites its subqueries. Each use of a table is a *leaf*, and the plan says only how leaves may be divided.
 */

import type { Block, Edge, Key, Leaf, Schema, Step } from "../common/contract.ts";
import {
  applied,
  emptyQuery,
  folded,
  identifier,
  namesOf,
  RESERVED,
  select,
  withTables,
} from "../common/sql_text.ts";
import { type Catalog, Unsplittable } from "./catalog.ts";
import { lenient } from "./early_filters.ts";
import { isVolatile } from "./functions.ts";
import { Joins } from "./joins.ts";
import { Keys, withTransitiveEdges } from "./keys.ts";
import { pruned } from "./pruning.ts";
import { approximateIn, type Draft, type Read, type Relation } from "./relations.ts";
import {
  connected,
  FIRST_COLUMN,
  isFrom,
  isQuery,
  mapChildren,
  mentionsOf,
  type Part,
  partsOf,
  print,
  printQuery,
  type Query,
  replaced,
  type Select,
  tableOf,
  type Tree,
  TRUE,
} from "./syntax.ts";

/** How to plan a block. */
export interface BlockOptions {
  /** New names for all of its columns, and the columns to keep. Default: all, as the query names them. */
  readonly output?: { readonly schema: Schema; readonly wanted: Schema };
  /** Why it must run as one task. Without that, it must only select, filter and join. */
  readonly indivisible?: string;
  /** Whether even its conditions and equalities can't be trusted. */
  readonly isOpaque?: boolean;
}

interface Use {
  readonly relation: Relation;
  /** The name of the relation in the catalog. */
  readonly origin: string;
  readonly alias: string;
}

/**
 * Returns the step of a query that has been cut.
 *
 * @throws {Unsplittable} If it was to be divided, but aggregates its rows.
 */
export async function planBlock(catalog: Catalog, given: Query, options: BlockOptions = {}): Promise<Draft> {
  const { session } = catalog;
  const { output, isOpaque = false } = options;
  const uses = new Map<string, Use>();
  // The subquery of an unused item must not add leaves and edges, whose columns nothing would read.
  const query = withLeaves(catalog, pruned(given, new Map()), uses);
  const joins = new Joins(uses);
  const { preserved, together } = isOpaque ? { preserved: [], together: [] } : joins.visit(query);
  const needs = new Map<string, readonly string[]>();
  const rest = pruned(replaced(query, (part) => joins.moved.has(part) ? TRUE : undefined), needs);

  const [leaves, inputs, standIns] = [[] as Leaf[], [] as Read[], [] as [string, string][]];
  for (const [table, { relation, alias }] of uses) {
    const columns = relation.schema.filter(({ name }) => isOpaque || needs.get(table)?.includes(name));
    const filters = joins.filters.filter(({ leaf }) => leaf === table).map(({ tree }) => tree);
    const condition = connected("AND", filters);
    const clause = select(namesOf(columns)) + (condition ? ` where ${await print(session, condition)}` : "");
    const conditions = filters.flatMap((tree) => lenient(tree, relation.schema) ?? []).map((tree) => ({
      tree,
      columns: mentionsOf(tree),
    }));
    leaves.push({
      table,
      label: alias.startsWith(RESERVED) ? "" : alias,
      clause,
      isFiltered: condition !== null,
      isPreserved: preserved.includes(table),
      isValueList: joins.valueLists.has(table),
    });
    inputs.push({
      relation,
      columns: [...columns.map(({ name }) => name), ...mentionsOf(filters)],
      conditions,
    });
    standIns.push([table, applied(emptyQuery(relation.schema), clause)]);
  }

  let sql = await printQuery(session, rest);
  const own = options.indivisible === undefined
    ? await describeByRow(catalog, rest as Select, standIns)
    : undefined;
  if (output !== undefined) {
    sql = `${select(namesOf(output.wanted))} from (${sql}) as ${RESERVED}rows(${
      namesOf(output.schema).join(", ")
    })`;
  }
  const schema = output?.wanted ?? own as Schema;

  const keys = new Keys(catalog, Array.from(uses, ([table, { relation }]) => [table, relation.schema]));
  const edges = new Map<object, Edge | undefined>();
  for (const equality of joins.equalities) edges.set(equality, await keys.edgeOf(equality));
  const hashable: Key[][] = [];
  for (const terms of together) hashable.push(await keys.comparable(terms) ?? []);
  const copies: Block["copies"][number][] = [];
  for (const item of output === undefined ? (query as Select).select_list : []) {
    const term = joins.termOfItem(query as Select, item);
    if (term?.tree.class === "COLUMN_REF") {
      copies.push({ name: item.alias as string, ...await keys.spelled(term) });
    }
  }

  const isDivisible = preserved.length > 0 || hashable.some((list) => list.length > 0) || leaves.length === 0;
  const indivisible = options.indivisible ?? (isDivisible ? undefined : "no table of its FROM can be split");
  const work: Block = {
    kind: "block",
    sql,
    leaves,
    edges: withTransitiveEdges([...edges.values()].filter((edge) => edge !== undefined)),
    together: hashable.filter((list) => list.length > 0),
    leftJoins: joins.leftJoins.map((list) => list.map((equality) => edges.get(equality)))
      .filter((list): list is Edge[] => list.every((edge) => edge !== undefined && isExact(edge))),
    copies,
    isRecursive: partsOf(given).some((part) => isQuery(part) && part.type === "RECURSIVE_CTE_NODE"),
    isStored: isOpaque || isVolatile(given),
    ...indivisible !== undefined && { indivisible },
  };
  const approximate = (steps: readonly Step[]) => {
    if (isVolatile(given)) return [];
    const isAnyApproximate = options.indivisible !== undefined ||
      steps.some((step) => step.approximate.length > 0);
    return approximateIn(schema, (name) => {
      const copy = copies.find((copy) => folded(copy.name) === name);
      if (copy === undefined) return isAnyApproximate;
      return steps[copy.leaf]?.approximate.some((own) => identifier(own) === folded(copy.sql)) === true;
    });
  };
  return { work, schema, inputs, name: leaves.length > 1 ? "join" : "select", description: "", approximate };
}

/** Gives each use of a relation a table of its own. */
function withLeaves<T extends Part>(catalog: Catalog, part: T, uses: Map<string, Use>): T {
  const relation = isFrom(part) ? catalog.relationOf(part) : undefined;
  if (!isFrom(part) || relation === undefined) {
    return mapChildren(part, (child) => withLeaves(catalog, child, uses));
  }
  const table = `${RESERVED}leaf_${uses.size}`;
  uses.set(table, { relation, origin: part.table_name as string, alias: part.alias });
  return { ...part, ...tableOf(table, part.alias), sample: part.sample };
}

/** Returns the columns of a query, and makes sure that no macro or subquery aggregates its rows. */
async function describeByRow(
  catalog: Catalog,
  query: Select,
  standIns: readonly [string, string][],
): Promise<Schema> {
  const probe: Tree = standIns.length > 0 && query.from_table.type !== "EMPTY" ? FIRST_COLUMN : TRUE;
  const sql = await printQuery(catalog.session, { ...query, select_list: [...query.select_list, probe] });
  try {
    return (await catalog.session.describe(withTables(standIns, sql))).slice(0, -1);
  } catch (cause) {
    if (!(cause instanceof Error && cause.message.includes("must appear in the GROUP BY"))) throw cause;
    throw new Unsplittable("a macro or a subquery aggregates its rows", { cause });
  }
}

/**
 * Whether the keys of an edge are equal only if the columns are. A cast or a hash may make more of them
 * equal.
 */
function isExact({ from, to }: Edge): boolean {
  return [from, to].every(({ sql }) => sql.startsWith('"'));
}

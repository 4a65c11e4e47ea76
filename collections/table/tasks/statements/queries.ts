/**
 * Plans a query that has been cut, as a chain of steps: its joins, then its aggregates, its window functions,
 * `DISTINCT`, `ORDER BY` and `LIMIT`. Steps between which no rows must move run in one task.
 */

import type { Schema } from "../common/contract.ts";
import { columnOf, namesOf, select } from "../common/sql_text.ts";
import { QueryError } from "../engine/session.ts";
import { planAggregates } from "./aggregation.ts";
import { planBlock } from "./blocks.ts";
import { type Catalog, haveSameTypes, unlessRefused, Unsplittable } from "./catalog.ts";
import { isOvergrown, lenient } from "./early_filters.ts";
import { isExpanding, isVolatile } from "./functions.ts";
import { planModifiers } from "./modifiers.ts";
import { isByRow, isPlain, type NormalForm, normalFormOf } from "./normal_form.ts";
import { Projection, type Rows } from "./projection.ts";
import type { Condition, Draft } from "./relations.ts";
import { planSetOperation } from "./set_operations.ts";
import {
  connected,
  identityOf,
  nodesOf,
  operandsOf,
  ownNodesOf,
  type Query,
  rewritten,
  type Select,
  selectAll,
  type Tree,
} from "./syntax.ts";
import { planWindows } from "./windows.ts";

/** What is asked of a query. */
export interface Request {
  /** All of its columns. */
  readonly schema: Schema;
  readonly wanted: Schema;
  readonly conditions: readonly Condition[];
}

/** Returns the last step of a query. What can't be divided safely runs as one task. */
export async function planQuery(catalog: Catalog, query: Query, request: Request): Promise<Draft> {
  try {
    const draft = await planDivided(catalog, query, request);
    if (haveSameTypes(request.wanted, draft.schema)) return draft;
    throw new Unsplittable("its parts would give other types than the whole");
  } catch (error) {
    if (!(error instanceof Unsplittable || error instanceof QueryError)) throw error;
    const indivisible = error instanceof Unsplittable ? error.message : "its clauses use each other's names";
    return await planBlock(catalog, query, { output: request, indivisible });
  }
}

async function planDivided(catalog: Catalog, query: Query, request: Request): Promise<Draft> {
  if (query.type !== "SELECT_NODE") {
    if (query.type === "RECURSIVE_CTE_NODE") throw new Unsplittable("it is recursive");
    if (query.modifiers.length === 0) return await planSetOperation(catalog, query, request);
    const rows = catalog.newRelation(
      request.schema,
      (wanted, conditions) =>
        planQuery(catalog, { ...query, modifiers: [] }, { ...request, wanted, conditions }),
    );
    return await planDivided(
      catalog,
      { ...selectAll(catalog.add(rows)), modifiers: query.modifiers },
      request,
    );
  }
  if (isVolatile(query)) {
    // Expressions must not be copied, and all tasks must see the same tables.
    if (!isPlain(query) || isVolatile(query.from_table)) {
      throw new Unsplittable("it takes a sample or is volatile");
    }
    return await planBlock(catalog, query, { output: request });
  }
  const attempt = () => planSelect(catalog, query, request);
  if (!isPlain(query)) return await attempt();
  return await unlessRefused(attempt) ?? await planBlock(catalog, query, { output: request });
}

async function planSelect(
  catalog: Catalog,
  query: Select,
  { schema, wanted, conditions }: Request,
): Promise<Draft> {
  const form = normalFormOf(query, schema.length);
  const itemOf = (name: string) => form.items[schema.indexOf(columnOf(schema, name) as Schema[0])] as Tree;
  const pushed = conditions.flatMap((condition) => pushedDown(condition, form, itemOf) ?? []);
  const outputs = wanted.map(({ name }) => itemOf(name));
  const terms = form.order.map(([tree]) => tree);
  let rows: Rows = {
    from: form.from,
    where: connected("AND", [...operandsOf("AND", form.where), ...pushed]),
    values: [...outputs, ...form.distinct ?? [], ...terms, ...form.items.filter(isExpanding)],
    qualify: form.qualify,
  };
  if (form.grouping !== undefined) rows = await planAggregates(catalog, rows, form);
  rows = await planWindows(catalog, rows);

  const last = new Projection(catalog);
  const names = rows.values.map((value, i) => last.add(value, wanted[i]?.name));
  const [distinct, order] = [form.distinct?.length ?? 0, form.order.length];
  const draft = await planModifiers(catalog, await last.plan(rows), {
    distinct: form.distinct && names.slice(wanted.length, wanted.length + distinct),
    order: names.slice(wanted.length + distinct).slice(0, order).map((
      name,
      i,
    ) => [name, form.order[i]?.[1] ?? "asc"]),
    limit: form.limit,
    isUnsorted: query.isUnsorted === true,
  });
  if (draft.schema.length === wanted.length) return draft;
  const kept = draft.schema.slice(0, wanted.length);
  const work = { kind: "rows", clause: select(namesOf(kept)) } as const;
  return catalog.after(draft, { work, schema: kept, name: "select", description: "" });
}

/** Rewrites a condition on the result of a query as one for its `WHERE`, if that gives the same rows. */
function pushedDown(
  { tree, columns }: Condition,
  form: NormalForm,
  itemOf: (name: string) => Tree | undefined,
): Tree | undefined {
  const { grouping, distinct, limit, items, qualify, order } = form;
  /** For each step that compares rows: what those have in common. */
  const keyLists = [
    ...grouping?.sets.map((set) => set.map((i) => grouping.keys[i] as Tree)) ?? [],
    ...ownNodesOf([items, qualify, order, distinct]).flatMap(({ partitions }) =>
      partitions ? [partitions] : []
    ),
    ...distinct ? [distinct] : [],
  ].map((keys) => keys.map(identityOf));
  const passes = (item: Tree | undefined) =>
    item !== undefined && isByRow(item) && !isExpanding(item) &&
    !nodesOf(item).some(({ subquery }) => subquery) &&
    nodesOf(item).some(({ column_names }) => column_names) &&
    keyLists.every((keys) => keys.includes(identityOf(item)));
  const nodes = nodesOf(tree);
  const paths = nodes.flatMap(({ column_names }) => column_names ? [column_names] : []);
  const isSimple = nodes.every((node) => node.class !== "LAMBDA") && columns.length === paths.length;
  if (limit !== undefined || !isSimple || paths.length === 0) return undefined;
  if (!paths.every(([name = "", field]) => field === undefined && passes(itemOf(name)))) return undefined;
  const pushed = rewritten(tree, ({ column_names }) => column_names && itemOf(column_names[0] as string));
  return isOvergrown(pushed) ? undefined : lenient(pushed);
}

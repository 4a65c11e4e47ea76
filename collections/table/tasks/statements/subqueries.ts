/**
 * Cuts a statement into relations. A subquery or common table expression that binds alone becomes one, and a
 * table takes its place. But a subquery in `FROM` that only selects, filters and joins stays as a *view*, so
 * that its tables are distributed together with those around it. Correlated subqueries stay too.
 */

import type { Schema } from "../common/contract.ts";
import { type Catalog, haveSameTypes, unlessRefused } from "./catalog.ts";
import { isExpanding, isVolatile } from "./functions.ts";
import { isPlain, normalFormOf } from "./normal_form.ts";
import { planQuery } from "./queries.ts";
import type { Relation } from "./relations.ts";
import { qualifierOf } from "./scope.ts";
import {
  aliased,
  type Cte,
  FIRST_COLUMN,
  type From,
  isExpression,
  isFrom,
  isQuery,
  mapChildrenAsync,
  modifierOf,
  operandsOf,
  parseStatements,
  type Part,
  partsOf,
  type Query,
  reference,
  replaced,
  type Select,
  selectAll,
  selectOf,
  type SetOperation,
  STAR,
  subqueryOf,
  tableOf,
  type Tree,
  TRUE,
} from "./syntax.ts";

/** Returns the relation of a query that has been cut, and that has the columns `schema`. */
export function relationOf(catalog: Catalog, query: Query, schema: Schema): Relation {
  const plan: Relation["plan"] = (wanted, conditions) =>
    planQuery(catalog, query, { schema, wanted, conditions });
  return catalog.newRelation(
    schema,
    plan,
    (modifierOf(query, "ORDER") !== undefined && !query.isUnsorted) || readsInOrder(catalog, query),
  );
}

function readsInOrder(catalog: Catalog, query: Query): boolean {
  return isPlain({ ...query, modifiers: [] }) && catalog.isOrdered((query as Select).from_table);
}

/** Returns a query in which tables have taken the place of the relations within it. */
export async function cut(catalog: Catalog, given: Query): Promise<Query> {
  const query = await withoutCtes(catalog, given);
  const conjuncts = new Set<Part>(query.type === "SELECT_NODE" ? operandsOf("AND", query.where_clause) : []);
  const visit = async (original: Part): Promise<Part> => {
    if (isQuery(original)) return await cut(catalog, original);
    const part = await mapChildrenAsync(original, visit);
    if (isFrom(part)) return await cutSource(catalog, part);
    return isExpression(part) && part.subquery
      ? await cutSubquery(catalog, part, conjuncts.has(original))
      : part;
  };
  const result = await mapChildrenAsync(query, visit);
  if (result.type === "SELECT_NODE") return await withNamesOfSources(catalog, result);
  if (result.type === "RECURSIVE_CTE_NODE") return result;
  const children: Query[] = [];
  for (const child of result.children) {
    const schema = await catalog.describe(child);
    children.push(schema ? selectAll(catalog.add(relationOf(catalog, child, schema))) : child);
  }
  return { ...result, children };
}

async function withoutCtes(catalog: Catalog, query: Query): Promise<Query> {
  const [cte, ...later] = query.cte_map.map;
  if (cte === undefined) return query;
  const rest: Query = { ...query, cte_map: { map: later } };
  const isUse = (part: Part): part is From => isFrom(part) && part.table_name === cte.key;
  const uses = partsOf(rest).filter(isUse).length;
  if (uses === 0) return await withoutCtes(catalog, rest);
  const { query_node: body, aliases } = cte.value;
  const alone = (body: Query, items: readonly Tree[]): Query => ({
    ...selectOf(items, tableOf(cte.key)),
    cte_map: { map: [{ ...cte, value: { ...cte.value, query_node: body } } satisfies Cte] },
  });
  const schema = await catalog.describe(alone(body, [STAR]));
  if (schema === undefined) {
    const others = await withoutCtes(catalog, rest);
    return { ...others, cte_map: { map: [cte, ...others.cte_map.map] } };
  }
  let source = subqueryOf(body, "");
  if (uses > 1 || aliases.length > 0 || !isPlain(body)) {
    const [own, columns] = [await cut(catalog, body), schema.map(({ name }) => reference(name))];
    source = catalog.add(
      relationOf(catalog, own.type === "RECURSIVE_CTE_NODE" ? alone(own, columns) : own, schema),
    );
  }
  return await withoutCtes(
    catalog,
    replaced(rest, (part) => isUse(part) ? inPlaceOf(part, source) : undefined),
  );
}

function inPlaceOf({ alias, sample, column_name_alias = [] }: From, source: From): From {
  return { ...source, alias, sample, column_name_alias };
}

async function cutSource(catalog: Catalog, source: From): Promise<From> {
  if (source.type === "JOIN") return await withTablesAsOuterSides(catalog, source);
  const { column_name_alias: renames = [], sample } = source;
  const alias = source.alias || catalog.newName();
  const relation = catalog.relationOf(source);
  if (relation !== undefined) {
    const table = { ...source, names: relation.schema.map(({ name }) => name), column_name_alias: [] };
    if (renames.length === 0) return table;
    return await cutSource(catalog, inPlaceOf(source, subqueryOf(selectAll({ ...table, sample: null }), "")));
  }
  const query = source.subquery?.node;
  if (query === undefined) return source;
  // DuckDB applies the new names, since it numbers those that repeat.
  const renamed = renames.length === 0 ? query : selectOf([STAR], { ...source, alias, sample: null });
  const schema = await catalog.describe(renamed);
  if (schema === undefined) return { ...source, alias };
  const names = schema.map(({ name }) => name);
  if (isConstant(catalog, query)) return { ...source, alias, names };
  const view = await viewOf(catalog, query, schema);
  if (view !== undefined) return { ...subqueryOf(view, alias), sample, names, isView: true };
  return { ...catalog.add(relationOf(catalog, query, schema)), alias, sample };
}

/**
 * Makes a relation of a constant, such as a calendar, whose rows an outer join keeps. Only a relation can be
 * split, and without that the other side would have to be read by one task.
 */
async function withTablesAsOuterSides(catalog: Catalog, join: From): Promise<From> {
  const asTable = async (side: From, kinds: RegExp): Promise<From> => {
    const query = selectOf([STAR], side);
    const isDue = kinds.test(join.join_type ?? "") && side.type !== "JOIN" && qualifierOf(side) !== "" &&
      isConstant(catalog, query) && !isConstant(catalog, selectOf([STAR], join));
    const schema = isDue ? await catalog.describe(query) : undefined;
    return schema ? { ...catalog.add(relationOf(catalog, query, schema)), alias: qualifierOf(side) } : side;
  };
  return {
    ...join,
    left: await asTable(join.left as From, /^(?:LEFT|SEMI|ANTI|FULL)$/),
    right: await asTable(join.right as From, /^(?:RIGHT|FULL)$/),
  };
}

/** Whether each task can compute a query for itself. */
function isConstant(catalog: Catalog, query: Query): boolean {
  return !isVolatile(query) && !partsOf(query).some((part) => isFrom(part) && catalog.relationOf(part));
}

async function viewOf(catalog: Catalog, query: Query, schema: Schema): Promise<Select | undefined> {
  const view = await plainFormOf(query, schema);
  const probed = view &&
    await catalog.describe({ ...view, select_list: [...view.select_list, FIRST_COLUMN] });
  return haveSameTypes(schema, probed?.slice(0, -1)) ? view : undefined;
}

/** Returns a query in the form of a view, if its syntax allows. A macro in it might still aggregate. */
export async function plainFormOf(query: Query, schema: Schema): Promise<Select | undefined> {
  if (!isPlain(query) || isVolatile(query) || query.select_list.some(isExpanding)) return undefined;
  const form = await unlessRefused(() => normalFormOf(query, schema.length));
  const items = form?.items.map((item, i) => aliased(item, schema[i]?.name as string));
  return form && items && selectOf(items, form.from, form.where);
}

/** @param isConjunct Whether rows are dropped unless the expression is true. */
async function cutSubquery(catalog: Catalog, node: Tree, isConjunct: boolean): Promise<Tree> {
  const given = node.subquery?.node as Query;
  const isExists = node.subquery_type === "EXISTS";
  const isStarred = isPlain(given) &&
    given.select_list.every((item) => item.class === "STAR" && !item.replace_list?.length);
  const query = isExists && isStarred ? { ...given, select_list: [TRUE] } : given;
  const schema = isConstant(catalog, query) ? undefined : await catalog.describe(query);
  if (schema === undefined) return { ...node, subquery: { node: query } };
  const table = catalog.add(relationOf(catalog, query, schema));
  if (isExists) {
    return { ...node, subquery: { node: await derived(catalog, table, "select true from t limit 1") } };
  }
  const values = selectAll(table);
  if (node.subquery_type !== "ANY" || node.comparison_type !== "COMPARE_EQUAL" || schema.length > 1) {
    return { ...node, subquery: { node: values } };
  }
  const valuesIn = table.table_name as string;
  if (isConjunct) return { ...node, valuesIn, subquery: { node: values } };
  // A task may get only the values that equal one of its own. Whether the others make the result null or
  // false depends on whether there are any, and whether one is null. So it also gets one of each kind.
  const examples = await derived(
    catalog,
    table,
    "select min(v) from t as t(v) group by v is null order by 1 limit 2",
  );
  const [union] = await parseStatements(catalog.session, "select 1 union all select 1");
  return {
    ...node,
    valuesIn,
    subquery: { node: { ...union as SetOperation, children: [values, examples] } },
  };
}

/** Makes a relation of a query on the table `t`, and returns the query that reads it. */
async function derived(catalog: Catalog, table: From, text: string): Promise<Select> {
  const [given] = await parseStatements(catalog.session, text) as [Select];
  const query = await cut(catalog, {
    ...given,
    from_table: inPlaceOf({ ...given.from_table, alias: "t" }, table),
  });
  return selectAll(catalog.add(relationOf(catalog, query, await catalog.describe(query) as Schema)));
}

/** Has DuckDB name the columns of table functions and lateral subqueries. */
async function withNamesOfSources(catalog: Catalog, query: Select): Promise<Select> {
  const visit = async (source: From): Promise<From> => {
    if (source.type === "JOIN") {
      return { ...source, left: await visit(source.left as From), right: await visit(source.right as From) };
    }
    if (source.names !== undefined || qualifierOf(source) === "") return source;
    const star = { ...STAR, relation_name: qualifierOf(source) };
    const schema = await catalog.describe(selectOf([star], query.from_table));
    return schema === undefined ? source : { ...source, names: schema.map(({ name }) => name) };
  };
  return { ...query, from_table: await visit(query.from_table) };
}

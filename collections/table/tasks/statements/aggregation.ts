/**
 * Plans `GROUP BY`. Where it can, each partition sends only the states of its groups. Aggregates of distinct
 * values first group by those values too. With any other aggregate, whole groups are shuffled.
 */

import type { Schema, Work } from "../common/contract.ts";
import { columnOf, folded, identifier, named, select, STATE } from "../common/sql_text.ts";
import { type Catalog, haveSameTypes, unlessRefused } from "./catalog.ts";
import { calledBy, isAggregate } from "./functions.ts";
import { keysOf } from "./modifiers.ts";
import type { Grouping, NormalForm } from "./normal_form.ts";
import { Projection, type Rows } from "./projection.ts";
import type { Draft } from "./relations.ts";
import { type Halves, halvesOf, isSplittable } from "./states.ts";
import {
  aliased,
  callOf,
  caseOf,
  identityOf,
  mentionsOf,
  parseExpression,
  print,
  reference,
  rewritten,
  type Tree,
} from "./syntax.ts";

/** Aggregates whose result shows the order of their rows. */
const KEEPS_ORDER =
  /^(?:list|array_agg|string_agg|group_concat|listagg|first|last|any_value|arbitrary|json_group_\w+)$/;

/** The most arguments that `GROUPING` takes. */
const GROUPING_KEYS_MAX = 63;
/**
 * The most distinct aggregates in one step. Each has a hash table, for which DuckDB takes 2.5 MiB even
 * without rows, and adds a column to the rows of all others.
 */
const DISTINCT_CALLS_MAX = 32;

/** An aggregation of columns. */
interface Aggregation {
  readonly keys: readonly string[];
  /** The keys of each grouping set. */
  readonly sets: readonly (readonly string[])[];
  /** Calls of aggregates and of `GROUPING`, with the names of their results. */
  readonly calls: readonly Tree[];
  /** The keys as the user has written them. */
  readonly shownKeys: string;
  /** Whether it must take the rows in their order. */
  readonly isOrdered?: boolean;
}

/**
 * Returns the groups of some rows, with columns in place of keys and aggregates, and `HAVING` as condition.
 */
export async function planAggregates(catalog: Catalog, rows: Rows, form: NormalForm): Promise<Rows> {
  const grouping = form.grouping as Grouping;
  const [before, calls] = [new Projection(catalog), new Projection(catalog)];
  const keys = grouping.keys.map((key) => before.add(key));
  const keyNames = new Map(grouping.keys.map((key, i) => [identityOf(key), keys[i] as string]));
  const rest = (root: Tree, aliases = form.aliases): Tree =>
    rewritten(root, (node) => {
      const key = node === root || node.class !== "CONSTANT" ? keyNames.get(identityOf(node)) : undefined;
      if (key !== undefined) return reference(key);
      if (isAggregate(node)) return reference(calls.add(before.lift(node)));
      if (isGrouping(node)) {
        return reference(calls.add({ ...node, children: node.children?.map((child) => rest(child)) ?? [] }));
      }
      // A column that is no key does not hide an alias.
      const item = node.isParameter ? undefined : aliases.get(folded(node.column_names?.at(-1) ?? ""));
      return item && rest(item, new Map());
    });
  const values = rows.values.map((value) => rest(value));
  const [where = null, qualify = null] = [form.having, rows.qualify].map((tree) => tree && rest(tree));
  if (calls.items.length + keys.length === 0) calls.add(callOf("count_star"));

  const aggregation = {
    keys,
    sets: grouping.sets.map((set) => set.map((i) => keys[i] as string)),
    calls: calls.items,
    shownKeys: await catalog.shown(grouping.keys),
    isOrdered: catalog.isOrdered(rows.from) &&
      calls.items.some((call) => KEEPS_ORDER.test(calledBy(call)) && call.order_bys?.orders.length === 0),
  };
  const draft = await planAggregation(catalog, await before.plan(rows), aggregation);
  return { from: catalog.tableOf(draft), where, values, qualify };
}

function planAggregation(catalog: Catalog, input: Draft, aggregation: Aggregation): Promise<Draft> {
  return (hasOnlyDistinctAndStates(aggregation) ? planDistinctAggregates : planGroups)(
    catalog,
    input,
    aggregation,
  );
}

function isGrouping({ type }: Tree): boolean {
  return type === "GROUPING_FUNCTION";
}

async function planGroups(catalog: Catalog, input: Draft, aggregation: Aggregation): Promise<Draft> {
  const { keys, sets, calls, shownKeys, isOrdered } = aggregation;
  const items = keys.map(identifier);
  for (const call of calls) items.push(named(await print(catalog.session, call), call.alias as string));
  const clause = `${select(items)} ${groupBy(sets)}`;
  const schema = await catalog.describeClauses(input.schema, clause);
  const split = await unlessRefused(() => splitOf(catalog, input.schema, aggregation, schema));
  const common = isOrdered ? [] : keys.filter((key) => sets.every((set) => set.includes(key)));
  const reason = isOrdered ? "an aggregate takes sorted rows" : "an aggregate needs all rows at once";
  const how = split
    ? "combines the results of partitions"
    : common.length > 0
    ? "shuffles whole groups"
    : `runs as one task, because ${reason}`;
  const work: Work = {
    kind: "groups",
    keys: keysOf(input.schema, common),
    clause,
    ...split && { split: { ...split, keys: keysOf(input.schema, keys) } },
  };
  return catalog.after(input, { work, schema, name: "aggregate", description: `by [${shownKeys}]; ${how}` });
}

/** Returns the halves of an aggregation, if all its aggregates have small states. */
async function splitOf(
  catalog: Catalog,
  input: Schema,
  { keys, sets, calls }: Aggregation,
  result: Schema,
): Promise<{ partial: string; final: string[] } | undefined> {
  const hasEqualSets = new Set(sets.map(String)).size < sets.length;
  if (hasEqualSets || !calls.every((call) => isGrouping(call) || isSplittable(call))) return undefined;
  const halves: Halves[] = [];
  for (const [i, call] of calls.entries()) {
    halves.push(
      isGrouping(call)
        ? { partial: await print(catalog.session, call), total: `min(${STATE}${i})` }
        : await halvesOf(catalog.session, call, input, STATE + i),
    );
  }
  // The null of a key that is rolled up must not meet a null in the data.
  const names = keys.map(identifier);
  const rolledUp = sets.length > 1 ? slicesOf(names, GROUPING_KEYS_MAX) : [];
  const markNames = rolledUp.map((_, i) => `${STATE}set_${i}`);
  const marks = rolledUp.map((slice, i) => named(`grouping(${slice.join(", ")})`, markNames[i] as string));
  const states = halves.map(({ partial }, i) => named(partial, STATE + i));
  const totals = halves.map(({ total }, i) => named(total, calls[i]?.alias as string));
  const partial = `${select([...names, ...marks, ...states])} ${groupBy(sets)}`;
  const final = `${select([...names, ...totals])} ${groupBy([[...keys, ...markNames]])}`;
  const isSame = haveSameTypes(result, await catalog.describeClauses(input, partial, final));
  return isSame ? { partial, final: [final] } : undefined;
}

function slicesOf<T>(items: readonly T[], length: number): T[][] {
  return [...Map.groupBy(items, (_, i) => Math.floor(i / length)).values()];
}

function groupBy(sets: Aggregation["sets"]): string {
  const lists = sets.map((set) => set.map(identifier).join(", "));
  if (lists.length === 1) return `group by ${lists[0] || "()"}`;
  return `group by grouping sets (${lists.map((list) => `(${list})`).join(", ")})`;
}

function hasOnlyDistinctAndStates({ sets, calls }: Aggregation): boolean {
  return sets.length === 1 && calls.some(({ distinct }) => distinct) &&
    calls.every((call) =>
      isSplittable({ ...call, distinct: false }) && (!call.distinct || call.arguments?.length === 1)
    );
}

/**
 * Plans aggregates such as `count(distinct x)` as two aggregations, so that the rows of one group are spread
 * over all tasks. The first has a grouping set for each `x`, and one for the other aggregates.
 */
async function planDistinctAggregates(
  catalog: Catalog,
  rows: Draft,
  aggregation: Aggregation,
): Promise<Draft> {
  const { keys, calls } = aggregation;
  const batches = slicesOf(calls.filter(({ distinct }) => distinct), DISTINCT_CALLS_MAX);
  const [before, others] = [new Projection(catalog), calls.filter(({ distinct }) => !distinct)];
  if (batches.length > 1) return await planBatches(catalog, rows, aggregation, [others, ...batches]);
  for (const { name } of rows.schema) before.add(reference(name), name);
  const values = new Projection(catalog);
  const columns = calls.map(({ distinct, filter, arguments: [first] = [] }) => {
    if (!distinct || first === undefined) return undefined;
    return values.add(filter ? caseOf(filter, first.expression) : first.expression);
  });
  const names = values.items.map((item) => before.add(item, item.alias));

  const mark = catalog.newName();
  const grouping = await parseExpression(catalog.session, `grouping(${names.join(", ")})`);
  const first = await planGroups(catalog, await before.plan({ from: catalog.tableOf(rows), where: null }), {
    keys: [...keys, ...names],
    sets: [...names.map((name) => [...keys, name]), ...others.length > 0 ? [keys] : []],
    calls: others.length > 0 ? [...others, aliased(grouping, mark)] : [],
    shownKeys: [aggregation.shownKeys, "the distinct values"].filter(Boolean).join(", "),
  });
  // In the sets of the others, `x` is null, which these aggregates ignore.
  const isOwnSet = await parseExpression(catalog.session, `bit_count(${mark}) = ${names.length}`);
  const second = calls.map((call, i) => {
    const [name, column] = [call.alias as string, columns[i]];
    if (column !== undefined) return aliased(callOf(calledBy(call), reference(column)), name);
    // With `FILTER`, DuckDB would give each aggregate a buffer for the arguments of all.
    return aliased(callOf("max", caseOf(isOwnSet, reference(name))), name);
  });
  return await planGroups(catalog, first, { ...aggregation, calls: second });
}

/**
 * Plans an aggregation for each batch of calls, on the same stored rows, and one that merges their groups.
 */
async function planBatches(
  catalog: Catalog,
  rows: Draft,
  aggregation: Aggregation,
  batches: readonly (readonly Tree[])[],
): Promise<Draft> {
  const { keys } = aggregation;
  const [from, parts] = [catalog.tableOf(rows), [] as Draft[]];
  for (const calls of batches.filter(({ length }) => length > 0)) {
    const own = new Projection(catalog);
    for (const name of new Set([...keys, ...mentionsOf(calls)])) own.add(reference(name), name);
    parts.push(
      await planAggregation(catalog, await own.plan({ from, where: null }), { ...aggregation, calls }),
    );
  }
  const schema = parts.flatMap((part, i) => part.schema.slice(i === 0 ? 0 : keys.length));
  const clauses = parts.map((part) =>
    select(
      schema.map(({ name, type }) =>
        named(columnOf(part.schema, name) ? identifier(name) : `null::${type}`, name)
      ),
    )
  );
  const all: Draft = {
    work: { kind: "concat", clauses },
    schema,
    inputs: parts.map((part) => catalog.read(part)),
    name: "union",
    description: "",
    approximate: (steps) => steps.flatMap(({ approximate }) => approximate),
  };
  // Each result is null in the rows of the other batches.
  const calls = aggregation.calls.map(({ alias = "" }) => aliased(callOf("max", reference(alias)), alias));
  return await planGroups(catalog, all, { ...aggregation, calls });
}

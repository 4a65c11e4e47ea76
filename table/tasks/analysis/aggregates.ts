/**
 * Checks `aggregate` and `distinct`, and splits them where it can: each partition then sends only the states
 * of its groups (`EXPORT_STATE`). Otherwise whole groups are shuffled.
 */

import type { Assignment, Schema, Work } from "../common/contract.ts";
import { applied, emptyQuery, folded, named, namesOf, select, STATE } from "../common/sql_text.ts";
import { QueryError, type Session } from "../engine/session.ts";
import { type Checked, checkNames, columnsNamed, describe, keysOf, plainNames } from "./checked.ts";
import { mentionsOf, print, reference, Refusal, rewritten, type Tree } from "./formulas.ts";
import { copyOf, describeByRow, type Item, itemsOf, listOf } from "./projections.ts";

/**
 * The aggregates whose state is small, and does not depend on the order of rows. DuckDB also exports the
 * state of others, which may be as large as their group.
 */
const SPLITTABLE: ReadonlySet<string> = new Set([
  ...["count", "count_star", "count_if", "countif", "approx_count_distinct"],
  ...["sum", "fsum", "avg", "mean", "min", "max", "arg_min", "arg_max", "min_by", "max_by"],
  ...["bool_and", "bool_or", "bit_and", "bit_or", "bit_xor"],
  ...["stddev", "stddev_samp", "stddev_pop", "variance", "var_samp", "var_pop"],
  ...["corr", "covar_samp", "covar_pop"],
]);

/** With one argument, their state is their result. DuckDB can't cast it for some types, such as `BIT`. */
const SELF_COMBINING: ReadonlySet<string> = new Set(["min", "max", "bit_and", "bit_or", "bit_xor"]);

type Split = NonNullable<(Work & { kind: "groups" })["split"]>;

/** The SQL of an aggregate within each partition, and of the one that combines those results. */
interface Halves {
  readonly partial: string;
  readonly total: string;
}

/** Checks the aggregation of `columns` for each value of the columns `by`. */
export async function checkAggregate(
  session: Session,
  by: readonly string[],
  columns: readonly Assignment[],
  input: Schema,
): Promise<Checked> {
  const keys = await columnsNamed(session, input, by);
  checkNames([...keys, ...columns], "Choose another");
  const own = await itemsOf(session, columns, input);
  const items = [...plainNames(keys).map(copyOf), ...own];
  const clause = `${select(listOf(items))} ${groupBy(keys)}`;
  const schema = await describe(session, input, clause);
  if (schema.length !== items.length) throw new Refusal("an expression must give one column");
  return {
    schema,
    passes: [keys],
    async plan() {
      const split = await splitOf(session, keys, items, input, schema);
      const what = own.length > 0 ? `${plainNames(own).join(", ")} ` : "";
      const how = split === undefined ? "shuffles whole groups" : "combines the results of partitions";
      return {
        work: { kind: "groups", keys: keysOf(keys), clause, ...split && { split } },
        description: `${what}by [${plainNames(keys).join(", ")}]; ${how}`,
        needs: [items.flatMap(({ tree }) => mentionsOf(tree))],
      };
    },
  };
}

/** Returns `undefined` unless the listed aggregates are the only ones, and the split keeps all types. */
async function splitOf(
  session: Session,
  keys: Schema,
  items: readonly Item[],
  input: Schema,
  result: Schema,
): Promise<Split | undefined> {
  const calls: Tree[] = [];
  const stateOf = (index: number) => STATE + index;
  const outer: Pick<Item, "name" | "sql">[] = [];
  for (const item of items) {
    const before = calls.length;
    const tree = rewritten(
      item.tree,
      (node) => isSplittable(node) ? reference(stateOf(calls.push(node) - 1)) : node,
    );
    outer.push(calls.length === before ? item : { name: item.name, sql: await print(session, tree) });
  }
  try {
    const halves: Halves[] = [];
    for (const [i, call] of calls.entries()) halves.push(await halvesOf(session, call, input, stateOf(i)));
    const [partial = "", combine = ""] = (["partial", "total"] as const).map((half) =>
      `${select([...namesOf(keys), ...halves.map((one, i) => named(one[half], stateOf(i)))])} ${
        groupBy(keys)
      }`
    );
    const schema = await describeByRow(session, await describe(session, input, partial, combine), outer);
    if (JSON.stringify(schema) !== JSON.stringify(result)) return undefined;
    return { partial, final: [combine, select(listOf(outer))] };
  } catch (error) {
    if (error instanceof QueryError || error instanceof Refusal) return undefined;
    throw error;
  }
}

/**
 * Splits one aggregate. SQL has no name for the type of a state, so it moves in the column `column` as the
 * plain value that it consists of, and gets its type back from a query that is not run.
 */
async function halvesOf(session: Session, call: Tree, input: Schema, column: string): Promise<Halves> {
  const name = folded(call.function_name ?? "");
  if (SELF_COMBINING.has(name) && call.arguments?.length === 1) {
    return { partial: await print(session, call), total: `${name}(${column})` };
  }
  const state = await print(session, { ...call, export_state: true });
  const like = applied(emptyQuery(input), select([state]));
  const [plain] = await session.typesOfQuery(like);
  return {
    partial: `${state}::${plain}`,
    total: `finalize(combine_aggr(cast_to_type(${column}, (${like}))))`,
  };
}

function isSplittable(
  { class: kind, function_name = "", qualified_name, distinct, order_bys }: Tree,
): boolean {
  return kind === "FUNCTION" && SPLITTABLE.has(folded(function_name)) && qualified_name?.path.length === 1 &&
    !distinct && order_bys?.orders.length === 0;
}

function groupBy(keys: Schema): string {
  return `group by ${keys.length > 0 ? namesOf(keys).join(", ") : "()"}`;
}

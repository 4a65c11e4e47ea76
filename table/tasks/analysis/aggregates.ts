/**
 * Checks `aggregate` and `distinct`, and splits them where it can: each partition then sends only the states
 * of its groups (`EXPORT_STATE`). Otherwise whole groups are shuffled.
 */

import type { Assignment, Schema, Work } from "../common/contract.ts";
import { named, namesOf, select, STATE } from "../common/sql_text.ts";
import { QueryError, type Session } from "../engine/session.ts";
import { type Checked, checkNames, columnsNamed, describe, keysOf, plainNames } from "./checked.ts";
import { type Halves, halvesOf, isSplittable } from "../statements/states.ts";
import { mentionsOf, print, reference, Refusal, rewritten, type Tree } from "../statements/syntax.ts";
import { copyOf, describeByRow, type Item, itemsOf, listOf } from "./projections.ts";

type Split = NonNullable<(Work & { kind: "groups" })["split"]>;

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
      (node) => isSplittable(node) ? reference(stateOf(calls.push(node) - 1)) : undefined,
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

function groupBy(keys: Schema): string {
  return `group by ${keys.length > 0 ? namesOf(keys).join(", ") : "()"}`;
}

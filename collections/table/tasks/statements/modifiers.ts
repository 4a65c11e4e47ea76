/** Plans the last clauses of a query: `DISTINCT`, `ORDER BY` and `LIMIT`. */

import type { Column, Direction, Schema } from "../common/contract.ts";
import { columnOf, identifier, NOW } from "../common/sql_text.ts";
import { type Catalog, Unsplittable } from "./catalog.ts";
import type { Draft } from "./relations.ts";
import { sortOf } from "./sorting.ts";
import { type Modifier, nodesOf, print, type Tree } from "./syntax.ts";

/** The last clauses of a query, on the names of columns. */
export interface Modifiers {
  readonly distinct: readonly string[] | undefined;
  readonly order: readonly (readonly [string, Direction])[];
  readonly limit: Modifier | undefined;
  /** Whether `order` is only for `distinct`. */
  readonly isUnsorted: boolean;
}

/** Up to this many first rows are kept by each partition, and merged by one task. More are shuffled. */
const MERGED_ROWS_MAX = 1_000_000;

/** Returns some columns as keys of a shuffle, which are expressions. */
export function keysOf(schema: Schema, names: readonly string[]): Schema {
  return names.map((name) => ({ name: identifier(name), type: (columnOf(schema, name) as Column).type }));
}

/** Returns the step that gives the rows of `input` after these clauses. */
export async function planModifiers(catalog: Catalog, input: Draft, modifiers: Modifiers): Promise<Draft> {
  const { distinct, order, limit } = modifiers;
  if (limit !== undefined && (limit.type !== "LIMIT_MODIFIER" || limit.limit_type !== "ROW_COUNT")) {
    throw new Unsplittable("its LIMIT is a percentage");
  }
  const offset = await countOf(catalog, limit?.offset) ?? 0;
  const end = offset + (await countOf(catalog, limit?.limit) ?? Infinity);
  let draft = distinct === undefined ? input : planDistinct(catalog, input, distinct, order);
  const isSorted = order.length > 0 && !modifiers.isUnsorted;
  const isMerged = isSorted && end <= MERGED_ROWS_MAX;
  if (isSorted) {
    const terms = order.map(([name, direction]) =>
      [columnOf(input.schema, name) as Column, direction] as const
    );
    const work = await sortOf(catalog.session, terms, isMerged ? end : undefined);
    const description = isMerged
      ? `merges the first ${end} rows of each partition`
      : "shuffles ranges of keys";
    draft = catalog.after(draft, { work, name: "sort", description });
  }
  if (!isMerged && end <= Number.MAX_SAFE_INTEGER) {
    const work = { kind: "limit", clause: "select *", count: end } as const;
    draft = catalog.after(draft, { work, name: "limit", description: String(end) });
  }
  if (offset === 0) return draft;
  const work = { kind: "offset", count: offset } as const;
  return catalog.after(draft, { work, name: "offset", description: String(offset) });
}

/** Returns the step that keeps the first row in `order` of those that are equal in the columns `names`. */
export function planDistinct(
  catalog: Catalog,
  input: Draft,
  names: readonly string[],
  order: Modifiers["order"] = [],
): Draft {
  const keys = keysOf(input.schema, [...new Set(names)]);
  const terms = order.map(([name, direction]) => `${identifier(name)} ${direction}`).join(", ");
  const clause = keys.length === input.schema.length
    ? "select distinct *"
    : `select distinct on (${keys.map(({ name }) => name).join(", ")}) * ${terms && `order by ${terms}`}`;
  const work = { kind: "groups", keys, clause, split: { partial: clause, final: [clause] } } as const;
  return catalog.after(input, { work, name: "distinct", description: "combines the results of partitions" });
}

async function countOf({ session }: Catalog, tree: Tree | null | undefined): Promise<number | undefined> {
  if (!tree) return undefined;
  if (nodesOf(tree).some(({ subquery, identifier }) => subquery !== undefined || identifier === NOW)) {
    throw new Unsplittable("its LIMIT or OFFSET is not a constant");
  }
  const [[count] = []] = await session.rows(`select ${await print(session, tree)}::BIGINT`);
  if (Number(count) < 0) throw new Unsplittable("its LIMIT or OFFSET is negative");
  return count === null ? undefined : Number(count);
}

/** Turns the equalities of a block into keys, by which rows can be hashed and matched. */

import type { Edge, Key, Schema } from "../common/contract.ts";
import { columnOf, identifier, select } from "../common/sql_text.ts";
import { type Catalog, unlessRefused } from "./catalog.ts";
import type { Equality, Term } from "./joins.ts";
import { print } from "./syntax.ts";

/** Equal values of these types are equal as `BIGINT`s, which DuckDB compares without a cast. */
const INTEGER = /^(?:TINYINT|SMALLINT|INTEGER|BIGINT)$/;
/** Within each of these families, `=` casts both sides to the type that `coalesce` gives. */
const FAMILIES = [
  /^(?:U?(?:(?:TINY|SMALL|BIG|HUGE)INT|INTEGER)|DECIMAL\(.*\)|FLOAT|DOUBLE)$/,
  /^(?:DATE|TIMESTAMP[\w ]*)$/,
];

/** Makes the keys of one block. */
export class Keys {
  readonly #catalog: Catalog;
  readonly #leaves: readonly (readonly [table: string, schema: Schema])[];

  constructor(catalog: Catalog, leaves: readonly (readonly [table: string, schema: Schema])[]) {
    this.#catalog = catalog;
    this.#leaves = leaves;
  }

  /** Returns the edge of an equality, unless equal values of its sides could have different hashes. */
  async edgeOf({ from, to, isNullSafe }: Equality): Promise<Edge | undefined> {
    const keys = await this.comparable([from, to]);
    const [a, b] =
      keys?.map((key) =>
        isNullSafe ? { ...key, sql: `hash(${key.sql}::${key.type})`, type: "UBIGINT" } : key
      ) ?? [];
    return a && b && { from: a, to: b };
  }

  /** Returns keys that have one type, and are equal if the terms are. */
  comparable(terms: readonly Term[]): Promise<Key[] | undefined> {
    return unlessRefused(async () => {
      const keys: Key[] = [];
      for (const term of terms) keys.push(await this.#keyOf(term));
      const types = [...new Set(keys.map(({ type }) => type))];
      if (types.every((type) => INTEGER.test(type))) return keys.map((key) => ({ ...key, type: "BIGINT" }));
      if (types.length === 1) return keys;
      if (!areOfOneFamily(types)) return undefined;
      const [{ type } = { type: "" }] = await this.#catalog.session.describe(
        `select coalesce(${types.map((type) => `null::${type}`).join(", ")})`,
      );
      return keys.map((key) => key.type === type ? key : { ...key, sql: `(${key.sql}::${type})`, type });
    });
  }

  /** Returns the position of a leaf, and the SQL of a term. */
  async spelled({ leaf, tree }: Term): Promise<Omit<Key, "type">> {
    const [name] = tree.column_names ?? [];
    return {
      leaf: this.#leaves.findIndex(([table]) => table === leaf),
      sql: name === undefined ? await print(this.#catalog.session, tree) : identifier(name),
    };
  }

  async #keyOf(term: Term): Promise<Key> {
    const { leaf, sql } = await this.spelled(term);
    const schema = this.#leaves[leaf]?.[1] ?? [];
    const column = columnOf(schema, term.tree.column_names?.[0] ?? "") ??
      (await this.#catalog.describeClauses(schema, select([sql])))[0];
    return { leaf, sql, type: column?.type as string };
  }
}

/** Whether an equality between these types gives an edge. */
export function areOfOneFamily(types: readonly string[]): boolean {
  return new Set(types).size === 1 || FAMILIES.some((family) => types.every((type) => family.test(type)));
}

/** Adds the edges that follow from others: with those from `a` to `b` and from `b` to `c`, that to `c`. */
export function withTransitiveEdges(given: readonly Edge[]): Edge[] {
  const idOf = (...keys: readonly Key[]) =>
    JSON.stringify(keys.map(({ leaf, sql, type }) => [leaf, sql, type]));
  const edges = new Map(given.map((edge) => [idOf(edge.from, edge.to), edge]));
  const leaving = Map.groupBy(edges.values(), ({ from }) => idOf(from));
  for (const { from, to: middle } of edges.values()) { // it also visits those that it adds
    for (const { to } of leaving.get(idOf(middle)) ?? []) {
      if (to.leaf !== from.leaf && !edges.has(idOf(from, to))) edges.set(idOf(from, to), { from, to });
    }
  }
  return [...edges.values()];
}

/** Finds the column that a name means. Where that is in doubt it gives up, which only costs speed. */

import { columnOf, folded, isSameName } from "../common/sql_text.ts";
import { coalesceOf, type From, reference, type Tree } from "./syntax.ts";

/** A column of `FROM`. */
export interface Visible {
  readonly name: string;
  /** An expression that reads it, and that is the same for all its spellings. */
  readonly value: Tree;
  /** Its table or subquery. A column that `USING` has merged has none. */
  readonly source?: From;
  /** Whether it is seen only with the name of its source, because `USING` has merged it. */
  readonly isMerged?: boolean;
}

/** The columns of `FROM`, in the order of `*`. */
export interface Scope {
  readonly columns: readonly Visible[];
  /** Whether it has further columns, whose names are not known. */
  readonly isOpaque: boolean;
}

/** Returns the name by which a query refers to a part of `FROM`. */
export function qualifierOf(source: From): string {
  return source.alias || (source.function?.function_name ?? "");
}

/** Returns the columns that `FROM` gives to the other clauses. */
export function scopeOf(from: From): Scope {
  if (from.type !== "JOIN" || from.alias !== "") {
    const qualifier = qualifierOf(from);
    const columns = (from.names ?? []).map((name) => ({
      name,
      value: reference(qualifier, name),
      source: from,
    }));
    return { columns, isOpaque: from.names === undefined && from.type !== "EMPTY" };
  }
  const [left, right] = [scopeOf(from.left as From), scopeOf(from.right as From)];
  if (/^(?:SEMI|ANTI)$/.test(from.join_type ?? "")) return left;
  const pairs = mergedColumns(from, left, right);
  if (pairs === undefined) return { columns: [], isOpaque: true };
  const columns = besides(left, right).columns.flatMap((column): Visible[] => {
    const pair = pairs.find((pair) => pair.includes(column));
    if (pair === undefined) return [column];
    const [{ name, value: a }, { value: b }] = pair;
    const value = from.join_type === "FULL" ? coalesceOf(a, b) : from.join_type === "RIGHT" ? b : a;
    return [...column === pair[0] ? [{ name, value }] : [], { ...column, isMerged: true }];
  });
  return { columns, isOpaque: left.isOpaque || right.isOpaque };
}

/** Returns the columns of two sides, as the condition of their join sees them. */
export function besides(left: Scope, right: Scope): Scope {
  return { columns: [...left.columns, ...right.columns], isOpaque: left.isOpaque || right.isOpaque };
}

/** Returns the pairs of columns that `USING` or `NATURAL` compares, or `undefined` if those are in doubt. */
export function mergedColumns(join: From, left: Scope, right: Scope): [Visible, Visible][] | undefined {
  const isNatural = join.ref_type === "NATURAL";
  if (isNatural && (left.isOpaque || right.isOpaque)) return undefined;
  const names = isNatural
    ? left.columns.filter(({ name, isMerged }) => !isMerged && columnOf(right.columns, name)).map((
      { name },
    ) => name)
    : join.using_columns ?? [];
  const pairs = names.map((name) => [left, right].map((side) => lookUp(side, [name])));
  return pairs.flat().includes(undefined) ? undefined : pairs as [Visible, Visible][];
}

/** Returns the one column that `name` or `table.name` means. */
export function lookUp({ columns }: Scope, path: readonly string[]): Visible | undefined {
  const [name = "", qualifier, more] = path.map(folded).reverse();
  const found = columns.filter(({ name: own, source, isMerged }) =>
    isSameName(own, name) &&
    (qualifier === undefined ? !isMerged : source !== undefined && folded(qualifierOf(source)) === qualifier)
  );
  return found.length === 1 && more === undefined ? found[0] : undefined;
}

/** Whether a name is that of a known column, or of its source. */
export function isDeclared({ columns }: Scope, given: string): boolean {
  return columns.some(({ name, source }) =>
    folded(name) === folded(given) || (source !== undefined && folded(qualifierOf(source)) === folded(given))
  );
}

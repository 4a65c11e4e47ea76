/**
 * Finds out what the joins and conditions of a block allow. Two ideas carry the correctness of a plan:
 *
 * - A leaf is *preserved* if each row of the result comes from one of its rows, and from no other of them.
 *   Only such a leaf may be split among tasks, or be filtered by a condition of `WHERE`.
 * - An *edge* from `a.x` to `b.y` says that a row of `b` matters to a row of the result only if its `y`
 *   equals the `x` of that row's `a`. So a task needs only the rows of `b` that match its rows of `a`.
 */

import type { Schema } from "../common/contract.ts";
import { folded } from "../common/sql_text.ts";
import { isOvergrown, lenient, mayFail } from "./early_filters.ts";
import { isVolatile } from "./functions.ts";
import { isByRow, isPlain } from "./normal_form.ts";
import { besides, isDeclared, lookUp, mergedColumns, type Scope, scopeOf } from "./scope.ts";
import {
  connected,
  type From,
  identityOf,
  isFrom,
  nodesOf,
  operandsOf,
  ownNodesOf,
  partsOf,
  type Query,
  reference,
  rewritten,
  type Select,
  type Tree,
} from "./syntax.ts";

/** An expression on the columns of one leaf, which it names without a qualifier. */
export interface Term {
  /** The name of the leaf's table. */
  readonly leaf: string;
  readonly tree: Tree;
}

/** An edge whose types are still to be checked. */
export interface Equality {
  readonly from: Term;
  readonly to: Term;
  /** Whether nulls are equal too. */
  readonly isNullSafe: boolean;
}

/** The leaves by which the rows of a join can be divided. */
export interface Divisible {
  readonly preserved: readonly string[];
  /** For full joins: lists of terms, with one for each side. Rows whose terms are equal must meet. */
  readonly together: readonly (readonly Term[])[];
}

/** The relation that a leaf reads, with its name in the catalog. */
interface Origin {
  readonly origin: string;
  readonly relation: { readonly schema: Schema };
}

/** The names that an expression sees, from those of its own query outwards. */
type Scopes = readonly (Scope & { readonly aliases?: readonly string[] })[];

/** Two expressions that a join compares, in which each column has the name of its leaf as its qualifier. */
interface Comparison {
  readonly sides: readonly (Tree | undefined)[];
  readonly isNullSafe: boolean;
}

const INDIVISIBLE: Divisible = { preserved: [], together: [] };

/** What is known about the leaves of a block. Each leaf has a table of its own name. */
export class Joins {
  readonly equalities: Equality[] = [];
  /** The conditions that a leaf's rows must fulfil to matter. */
  readonly filters: Term[] = [];
  /** The conditions that need no further test once the leaves are filtered. */
  readonly moved: Set<object> = new Set();
  /** For each left join that has no other condition, and only one leaf on each side of it: its equalities. */
  readonly leftJoins: Equality[][] = [];
  /** The leaves that hold the values of an `IN` which rows must fulfil. */
  readonly valueLists: Set<string> = new Set();
  readonly #leaves: ReadonlyMap<string, Origin>;
  /** The leaves that an outer join so far may have replaced by nulls. */
  readonly #nullable = new Set<string>();
  /** The leaves that may have lost rows so far, besides those that their filters drop. */
  readonly #narrowed = new Set<string>();

  constructor(leaves: ReadonlyMap<string, Origin>) {
    this.#leaves = leaves;
  }

  /** Looks at `FROM` and `WHERE` of a query, and at its subqueries. */
  visit(query: Query, outer: Scopes = []): Divisible {
    // A sample is taken before `WHERE`.
    if (query.type !== "SELECT_NODE" || query.sample !== null) return INDIVISIBLE;
    const divisible = this.#visitSource(query.from_table, outer);
    const aliases = query.select_list.map(({ alias = "" }) => folded(alias));
    const scopes = [{ ...scopeOf(query.from_table), aliases }, ...outer];
    for (const { sides, isNullSafe } of this.#apply(query.where_clause, scopes, divisible.preserved)) {
      this.#link(sides, divisible.preserved, isNullSafe);
    }
    this.#visitSubqueries([query.where_clause, isPlain(query) ? query.select_list : null], scopes);
    return divisible;
  }

  /** Returns the term that an item of a query's `SELECT` is, if it reads one leaf whose rows are all real. */
  termOfItem(query: Select, item: Tree): Term | undefined {
    const term = termOf(this.#originOf(item, [scopeOf(query.from_table)]));
    return term && !this.#nullable.has(term.leaf) ? term : undefined;
  }

  #visitSource(source: From, outer: Scopes): Divisible {
    if (source.sample !== null) return INDIVISIBLE;
    if (this.#leaves.has(source.table_name ?? "")) {
      return { preserved: [source.table_name as string], together: [] };
    }
    if (source.subquery === undefined) {
      return source.type === "JOIN" ? this.#visitJoin(source, outer) : INDIVISIBLE;
    }
    if (source.isView) return this.visit(source.subquery.node);
    this.visit(source.subquery.node, outer);
    return INDIVISIBLE;
  }

  #visitJoin(join: From, outer: Scopes): Divisible {
    const sources = [join.left, join.right] as [From, From];
    const [leftScope, rightScope] = sources.map(scopeOf) as [Scope, Scope];
    const kind = kindOf(join);
    const mayBeLateral = sources[1].type !== "JOIN" && /^(?:INNER|LEFT)$/.test(kind);
    const left = this.#visitSource(sources[0], outer);
    const right = this.#visitSource(sources[1], mayBeLateral ? [leftScope, ...outer] : []);
    // The condition of a join restricts only the sides whose rows are dropped without a match.
    const [kept, restricted]: readonly Divisible[][] = {
      INNER: [[left, right], [left, right]],
      LEFT: [[left], [right]],
      RIGHT: [[right], [left]],
      FULL: [[], []],
      OTHER: [[], []],
    }[kind];
    const targets = restricted?.flatMap(({ preserved }) => preserved) ?? [];
    for (const leaf of [...left.preserved, ...right.preserved]) this.#narrowed.add(leaf);
    const scopes = [besides(leftScope, rightScope), ...outer];
    const isAsOf = join.ref_type === "ASOF";
    const merged = mergedColumns(join, leftScope, rightScope)?.slice(0, isAsOf ? -1 : undefined);
    const comparisons = [
      ...this.#apply(join.condition, scopes, isAsOf ? [] : targets),
      ...(merged ?? []).map((pair) => (
        { sides: pair.map(({ value }) => this.#originOf(value, scopes)), isNullSafe: false }
      )),
    ];
    const equalities = comparisons.flatMap(({ sides, isNullSafe }) => this.#link(sides, targets, isNullSafe));
    this.#visitSubqueries(join.condition, scopes);

    const conditions = operandsOf("AND", join.condition).filter((tree) => !this.moved.has(tree));
    if (
      join.join_type === "LEFT" && !isAsOf && sources[1].type === "BASE_TABLE" && merged !== undefined &&
      conditions.every(({ type }) => type === "COMPARE_EQUAL") &&
      equalities.length === conditions.length + merged.length &&
      new Set(equalities.map(({ from }) => from.leaf)).size === 1
    ) this.leftJoins.push(equalities);

    const nullable =
      { INNER: [], LEFT: [sources[1]], RIGHT: [sources[0]], FULL: sources, OTHER: sources }[kind];
    for (const { table_name = "" } of partsOf(nullable).filter(isFrom)) this.#nullable.add(table_name);
    if (kind === "FULL") return { preserved: [], together: together(left, right, comparisons) };
    return {
      preserved: kept?.flatMap(({ preserved }) => preserved) ?? [],
      together: kept?.find(({ together }) => together.length > 0)?.together ?? [],
    };
  }

  /** Notes the filters that a condition puts on `targets`, and returns the comparisons that it requires. */
  #apply(condition: Tree | null | undefined, scopes: Scopes, targets: readonly string[]): Comparison[] {
    return operandsOf("AND", condition).flatMap((tree): Comparison[] => {
      const filter = termOf(this.#originOf(tree, scopes));
      if (filter !== undefined && targets.includes(filter.leaf)) {
        const { schema } = (this.#leaves.get(filter.leaf) as Origin).relation;
        if (this.#narrowed.has(filter.leaf) && mayFail(filter.tree, schema)) this.#noteEarlyFilter(filter);
        else {
          this.filters.push(filter);
          this.moved.add(tree);
        }
        return [];
      }
      for (const leaf of targets) this.#narrowed.add(leaf);
      const values = this.#valuesOf(tree);
      if (values !== undefined) {
        this.valueLists.add(values.column_names?.[0] as string);
        return [{ sides: [values, this.#originOf(tree.child as Tree, scopes)], isNullSafe: false }];
      }
      const cases = operandsOf("OR", tree).map((one) => operandsOf("AND", one));
      if (cases.length > 1) this.#noteImpliedFilters(cases, scopes, targets);
      const [first = [], ...others] = cases;
      return first
        .filter(({ type }) => type === "COMPARE_EQUAL" || type === "COMPARE_NOT_DISTINCT_FROM")
        .filter((one) => others.every((other) => other.map(identityOf).includes(identityOf(one))))
        .map(({ type, left, right }) => ({
          sides: [left, right].map((side) => this.#originOf(side as Tree, scopes)),
          isNullSafe: type !== "COMPARE_EQUAL",
        }));
    });
  }

  /** If each case of an `OR` has conditions on a leaf, one of those cases must hold for its rows. */
  #noteImpliedFilters(cases: readonly Tree[][], scopes: Scopes, targets: readonly string[]): void {
    const terms = cases.map((one) => one.flatMap((tree) => termOf(this.#originOf(tree, scopes)) ?? []));
    for (const leaf of targets) {
      const own = terms.map((one) =>
        connected("AND", one.filter((term) => term.leaf === leaf).map(({ tree }) => tree))
      );
      if (!own.includes(null)) this.#noteEarlyFilter({ leaf, tree: connected("OR", own as Tree[]) as Tree });
    }
  }

  /** Notes a filter for a condition that the block still tests. */
  #noteEarlyFilter({ leaf, tree: condition }: Term): void {
    const tree = lenient(condition, this.#leaves.get(leaf)?.relation.schema);
    if (tree !== undefined) this.filters.push({ leaf, tree });
  }

  /** Notes and returns the edges that lead from one side of an equality to the other, if that is a target. */
  #link(sides: Comparison["sides"], targets: readonly string[], isNullSafe: boolean): Equality[] {
    const [a, b] = sides.map(termOf);
    if (a === undefined || b === undefined || a.leaf === b.leaf) return [];
    // The nulls of an outer join are in no leaf, so they must not be able to match.
    const isReal = ({ leaf, tree }: Term) =>
      !this.#nullable.has(leaf) || (tree.class === "COLUMN_REF" && !isNullSafe);
    const found = [{ from: a, to: b, isNullSafe }, { from: b, to: a, isNullSafe }]
      .filter(({ from, to }) => targets.includes(to.leaf) && isReal(from));
    for (const equality of found) this.equalities.push(equality);
    return found;
  }

  #visitSubqueries(root: unknown, scopes: Scopes): void {
    for (const node of ownNodesOf(root)) {
      const values = this.#valuesOf(node);
      if (values !== undefined) {
        this.#link(
          [this.#originOf(node.child as Tree, scopes), values],
          values.column_names?.slice(0, 1) ?? [],
          false,
        );
      } else if (node.subquery !== undefined) this.visit(node.subquery.node, scopes);
    }
  }

  /** For `IN` with an uncorrelated subquery: returns the column that has its values. */
  #valuesOf({ valuesIn, subquery }: Tree): Tree | undefined {
    if (valuesIn === undefined) return undefined;
    const { table_name = "", names = [] } = partsOf(subquery).filter(isFrom)
      .find(({ table_name = "" }) => this.#leaves.get(table_name)?.origin === valuesIn) as From;
    return reference(table_name, ...names);
  }

  /** Rewrites an expression so that it reads the columns of leaves. Returns `undefined` if it needs more. */
  #originOf(root: Tree, scopes: Scopes): Tree | undefined {
    let isKnown = isByRow(root) && !isVolatile(root);
    const origin = rewritten(root, (node) => {
      isKnown &&= !/^(?:SUBQUERY|LAMBDA|STAR|POSITIONAL_REFERENCE)$/.test(node.class);
      if (!isKnown || node.column_names === undefined) return isKnown ? undefined : node;
      const column = this.#originOfColumn(node.column_names, scopes);
      isKnown = column !== undefined;
      return column ?? node;
    });
    return isKnown ? origin : undefined;
  }

  #originOfColumn(path: readonly string[], [scope, ...outer]: Scopes): Tree | undefined {
    if (scope === undefined) return undefined;
    const [column, first] = [lookUp(scope, path), folded(path[0] as string)];
    if (column === undefined) {
      const mayBeOwn = scope.isOpaque || isDeclared(scope, first) || scope.aliases?.includes(first);
      return mayBeOwn ? undefined : this.#originOfColumn(path, outer);
    }
    const { name, value, source } = column;
    if (source === undefined) return this.#originOf(value, [scope]);
    if (this.#leaves.has(source.table_name ?? "")) return reference(source.table_name as string, name);
    if (!source.isView) return undefined;
    const { select_list, from_table } = source.subquery?.node as Select;
    const origin = this.#originOf(select_list.find(({ alias }) => alias === name) as Tree, [
      scopeOf(from_table),
    ]);
    // An outer join can turn a constant into null.
    return origin && leavesOf(origin).size > 0 && !isOvergrown(origin) ? { ...origin, alias: "" } : undefined;
  }
}

/** Returns the kind of join that keeps and restricts the same sides. */
function kindOf({ join_type = "", ref_type = "" }: From): "INNER" | "LEFT" | "RIGHT" | "FULL" | "OTHER" {
  if (ref_type === "ASOF") return /^(?:INNER|LEFT)$/.test(join_type) ? "LEFT" : "OTHER";
  if (!/^(?:REGULAR|CROSS|NATURAL)$/.test(ref_type)) return "OTHER";
  if (join_type === "INNER" || join_type === "RIGHT" || join_type === "FULL") return join_type;
  return /^(?:LEFT|SEMI|ANTI)$/.test(join_type) ? "LEFT" : "OTHER";
}

function leavesOf(origin: Tree): Set<string> {
  return new Set(nodesOf(origin).flatMap(({ column_names }) => column_names?.[0] ?? []));
}

function termOf(origin: Tree | undefined): Term | undefined {
  const [leaf, other] = origin ? leavesOf(origin) : [];
  if (origin === undefined || leaf === undefined || other !== undefined) return undefined;
  return {
    leaf,
    tree: rewritten(origin, ({ column_names }) => column_names && reference(...column_names.slice(1))),
  };
}

/** Returns the terms by whose hash both sides of a full join can be divided. */
function together(left: Divisible, right: Divisible, comparisons: readonly Comparison[]): Term[][] {
  const termsOf = (side: Divisible, origin: Tree | undefined): readonly Term[] | undefined => {
    const term = termOf(origin);
    if (term !== undefined && side.preserved.includes(term.leaf)) return [term];
    // After another full join, a key is one of that join's keys, or the first of them that is not null.
    const keys = coalesced(origin).map(termOf);
    const isIn = (terms: readonly Term[], key: Term | undefined) =>
      key?.tree.class === "COLUMN_REF" &&
      terms.some(({ leaf, tree }) => leaf === key.leaf && identityOf(tree) === identityOf(key.tree));
    return side.together.find((terms) => keys.every((key) => isIn(terms, key)));
  };
  const found = comparisons.flatMap(({ sides, isNullSafe }) =>
    [sides, sides.toReversed()].flatMap(([a, b]) => {
      const [ours, theirs] = [termsOf(left, a), termsOf(right, b)];
      return ours && theirs && !(isNullSafe && ours.length + theirs.length > 2) ? [[...ours, ...theirs]] : [];
    })
  );
  const leavesIn = (terms: readonly Term[] = []) => terms.map(({ leaf }) => leaf).join();
  return found.filter((terms) => leavesIn(terms) === leavesIn(found[0]));
}

function coalesced(tree: Tree | undefined): (Tree | undefined)[] {
  return tree?.type === "OPERATOR_COALESCE" ? (tree.children ?? []).flatMap(coalesced) : [tree];
}

/**
 * Nests the statements of operators. One that only selects, filters and joins becomes a view in the next, so
 * that a chain of them is planned as one block, like the subqueries of `query`.
 */

import type { Schema } from "../common/contract.ts";
import { folded } from "../common/sql_text.ts";
import type { Catalog } from "../statements/catalog.ts";
import type { Relation } from "../statements/relations.ts";
import { spelledOut } from "../statements/rewrites.ts";
import { plainFormOf, relationOf } from "../statements/subqueries.ts";
import {
  type From,
  isFrom,
  parseStatements,
  partsOf,
  type Query,
  replaced,
  type Select,
  selectAll,
  type SetOperation,
  subqueryOf,
} from "../statements/syntax.ts";
import { type Compiled, inputName, plainNames } from "./checked.ts";

/** A view has at most this many views, joins and tables in it. Planning a block is quadratic in them. */
const VIEW_SOURCES_MAX = 48;

/** A Table, as later operators read it. */
export interface Operand {
  readonly relation: Relation;
  /** The query that a reader may put in place of the relation. */
  readonly view?: Select | undefined;
}

/**
 * Returns the result of an operator's statement.
 *
 * @param hasPartitions Whether the user has set the partitions of its shuffle. No other join may then be in
 * its block.
 */
export async function nested(
  catalog: Catalog,
  { schema, statement, joinKeys = [], ignoresOrder = false }: Compiled,
  inputs: readonly Operand[],
  hasPartitions: boolean,
): Promise<Operand> {
  const sources = new Map(inputs.map(({ relation, view }, i) => {
    const isNested = view !== undefined && (joinKeys[i] ?? []).every((name) => isPreserved(view, name)) &&
      !(hasPartitions && sourcesIn(view).some(({ type }) => type === "JOIN"));
    const source = isNested ? { ...subqueryOf(view, ""), isView: true } : catalog.add(relation);
    const alias = inputName(i);
    return [alias, { ...source, alias, names: plainNames(relation.schema), ignoresOrder }];
  }));
  const [parsed] = await parseStatements(catalog.session, statement);
  const columns = inputs.flatMap(({ relation }) => plainNames(relation.schema));
  const query = replaced(
    await spelledOut(catalog.session, parsed as Query, columns),
    (part) => isFrom(part) ? sources.get(part.table_name ?? "") : undefined,
  );
  const view = hasPartitions ? undefined : await plainFormOf(query, schema);
  return {
    relation: relationOf(catalog, query, schema),
    view: sourcesIn(view).length > VIEW_SOURCES_MAX ? undefined : view,
  };
}

/** Returns the result of `UNION ALL BY NAME`. */
export function united(catalog: Catalog, schema: Schema, inputs: readonly Operand[]): Operand {
  const union: SetOperation = {
    type: "SET_OPERATION_NODE",
    setop_type: "UNION_BY_NAME",
    setop_all: true,
    children: inputs.map(({ relation }) => selectAll(catalog.add(relation))),
    modifiers: [],
    cte_map: { map: [] },
  };
  return { relation: relationOf(catalog, union, schema) };
}

function sourcesIn(view: Select | undefined): From[] {
  return partsOf(view?.from_table, (part) => "class" in part).filter(isFrom);
}

/**
 * Whether a column of a view repeats one of a preserved table; see `statements/joins.ts`. With any other key,
 * a join must read the view's relation, or else a task might have to read a large table whole.
 */
function isPreserved({ select_list, from_table: from }: Select, column: string): boolean {
  const item = select_list.find(({ alias = "" }) => folded(alias) === folded(column));
  const [qualifier, name = ""] = item?.column_names ?? [];
  const sides = from.type !== "JOIN" ? [from] : [
    from.join_type !== "FULL" ? from.left : undefined,
    from.join_type === "INNER" ? from.right : undefined,
  ];
  const source = sides.find((side) => side !== undefined && side.alias === qualifier);
  return source !== undefined && (!source.isView || isPreserved(source.subquery?.node as Select, name));
}

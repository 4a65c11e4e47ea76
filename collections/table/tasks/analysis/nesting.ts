/**
 * Nests the statements of operators. One that only selects, filters and joins becomes a view in the next, so
 * that a chain of them is planned as one block, like the subqueries of `query`.
 */

import type { Declared } from "../../../formats/common/parquet_columns.ts";
import type { Forms, Schema } from "../common/contract.ts";
import { columnOf, folded } from "../common/sql_text.ts";
import type { Catalog } from "../statements/catalog.ts";
import { loadFunctions } from "../statements/functions.ts";
import type { Relation } from "../statements/relations.ts";
import { spelledOut } from "../statements/rewrites.ts";
import { plainFormOf, relationOf } from "../statements/subqueries.ts";
import {
  type From,
  isFrom,
  parseStatements,
  partsOf,
  type Query,
  reference,
  replaced,
  type Select,
  subqueryOf,
  type Tree,
} from "../statements/syntax.ts";
import { type Compiled, inputName, plainNames } from "./checked.ts";

/** A view has at most this many views, joins and tables in it. Planning a block is quadratic in them. */
const VIEW_SOURCES_MAX = 48;

/** A Table, as later operators read it. */
export interface Operand {
  readonly relation: Relation;
  /** The query that a reader may put in place of the relation. */
  readonly view?: Select | undefined;
  readonly forms: Forms;
}

/**
 * Returns the result of an operator's statement.
 *
 * @param hasPartitions Whether the user has set the partitions of its shuffle. No other join may then be in
 * its block.
 */
export async function nested(
  catalog: Catalog,
  { schema, statement, joinKeys = [], ignoresOrder = false, isUnsorted = false, forms = [] }: Compiled,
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
  await loadFunctions(catalog.session);
  const [parsed] = await parseStatements(catalog.session, statement);
  const columns = inputs.flatMap(({ relation }) => plainNames(relation.schema));
  const query = replaced(
    await spelledOut(catalog.session, parsed as Query, columns),
    (part) => isFrom(part) ? sources.get(part.table_name ?? "") : undefined,
  );
  const view = hasPartitions ? undefined : await plainFormOf(query, schema);
  return {
    relation: relationOf(catalog, isUnsorted ? { ...query, isUnsorted } : query, schema),
    view: sourcesIn(view).length > VIEW_SOURCES_MAX ? undefined : view,
    forms: [
      ...passedOn(parsed as Select, schema, inputs).filter(({ name }) => !columnOf(forms, name)),
      ...forms,
    ],
  };
}

/** Returns the declared types of the columns that a statement takes unchanged from its inputs. */
function passedOn({ select_list: items }: Select, schema: Schema, inputs: readonly Operand[]): Forms {
  const formOf = ({ type, children = [], column_names: path = [] }: Tree): Declared | undefined => {
    if (type === "OPERATOR_COALESCE") return children.every(formOf) ? formOf(children[0] as Tree) : undefined;
    const input = path.length === 1 ? inputs[0] : inputs.find((_, i) => inputName(i) === path[0]);
    return columnOf(input?.forms ?? [], path.at(-1) ?? "")?.type;
  };
  const [first] = items;
  return schema.flatMap(({ name }, i) => {
    const item = first?.class !== "STAR"
      ? items[i]
      : first.replace_list?.find(({ key }) => key === name)?.value ?? reference(name);
    const type = item && formOf(item);
    return type === undefined ? [] : [{ name, type }];
  });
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
    from.join_type === "INNER" && from.ref_type !== "ASOF" ? from.right : undefined,
  ];
  const source = sides.find((side) => side !== undefined && side.alias === qualifier);
  return source !== undefined && (!source.isView || isPreserved(source.subquery?.node as Select, name));
}

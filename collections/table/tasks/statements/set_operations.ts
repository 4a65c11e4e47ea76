/** Plans `UNION`, `INTERSECT` and `EXCEPT`. Each side is first cast to the types of the result. */

import type { Block, Column, Schema } from "../common/contract.ts";
import { cast, columnOf, folded, identifier, named, namesOf, RESERVED, select } from "../common/sql_text.ts";
import { type Catalog, Unsplittable } from "./catalog.ts";
import { planDistinct } from "./modifiers.ts";
import { approximateIn, type Condition, type Draft, type Read } from "./relations.ts";
import { nodesOf, reference, rewritten, type SetOperation } from "./syntax.ts";

/** One side: its rows, and the clause that gives them the columns of the result. */
interface Side {
  readonly read: Read;
  readonly clause: string;
}

/** Returns the last step of a set operation that has been cut, and has no `ORDER BY` or `LIMIT`. */
export function planSetOperation(
  catalog: Catalog,
  query: SetOperation,
  { schema, wanted, conditions }: { schema: Schema; wanted: Schema; conditions: readonly Condition[] },
): Draft {
  const isUnion = query.setop_type.startsWith("UNION");
  const columns = isUnion && query.setop_all ? wanted : schema;
  const relations = query.children.map((child) => {
    const relation = child.type === "SELECT_NODE" ? catalog.relationOf(child.from_table) : undefined;
    if (relation === undefined || query.cte_map.map.length > 0) {
      throw new Unsplittable("a side does not bind alone");
    }
    return relation;
  });
  const allNames = [...new Set(relations.flatMap(({ schema }) => schema.map(({ name }) => folded(name))))];
  const sides = relations.map((relation): Side => {
    const ownOf = (column: Column | undefined) =>
      query.setop_type === "UNION_BY_NAME"
        ? columnOf(relation.schema, allNames[schema.indexOf(column as Column)] ?? "")
        : relation.schema[schema.indexOf(column as Column)];
    const items = columns.map((column) => {
      const own = ownOf(column);
      return named(cast(own ? identifier(own.name) : "null", column.type), column.name);
    });
    const unchanged = (name: string) => {
      const column = columnOf(schema, name);
      return ownOf(column)?.type === column?.type ? ownOf(column)?.name : undefined;
    };
    const read = {
      relation,
      columns: columns.flatMap((column) => ownOf(column)?.name ?? []),
      conditions: conditions.flatMap((condition) => renamed(condition, unchanged) ?? []),
    };
    return { read, clause: select(items) };
  });
  const all: Draft = {
    work: isUnion
      ? { kind: "concat", clauses: sides.map(({ clause }) => clause) }
      : blockOf(query, sides, schema),
    schema: columns,
    inputs: sides.map(({ read }) => read),
    name: isUnion ? "union" : query.setop_type.toLowerCase(),
    description: "",
    approximate: (inputs) =>
      approximateIn(columns, () => inputs.some((input) => input.approximate.length > 0)),
  };
  const draft = isUnion && !query.setop_all
    ? planDistinct(catalog, all, schema.map(({ name }) => name))
    : all;
  if (wanted.length === columns.length) return draft;
  const work = { kind: "rows", clause: select(namesOf(wanted)) } as const;
  return catalog.after(draft, { work, schema: wanted, name: "select", description: "" });
}

/** Returns a condition on other names, unless one of its columns has none. */
function renamed(
  { tree, columns }: Condition,
  nameOf: (name: string) => string | undefined,
): Condition | undefined {
  const nodes = nodesOf(tree);
  const names = nodes.flatMap(({ column_names: path }) =>
    path ? [path.length === 1 && nameOf(path[0] as string)] : []
  );
  if (names.length !== columns.length || !names.every(Boolean) || nodes.some(({ lhs }) => lhs)) {
    return undefined;
  }
  return {
    tree: rewritten(tree, ({ column_names: path }) => path && reference(nameOf(path[0] as string) as string)),
    columns: names as string[],
  };
}

/** Returns the block of `INTERSECT` or `EXCEPT`, in which equal rows must meet. */
function blockOf({ setop_type, setop_all }: SetOperation, sides: readonly Side[], schema: Schema): Block {
  const leaves = sides.map(({ clause }, i) => (
    {
      table: `${RESERVED}leaf_${i}`,
      label: "",
      clause,
      isFiltered: false,
      isPreserved: false,
      isValueList: false,
    }
  ));
  return {
    kind: "block",
    sql: leaves.map(({ table }) => `from ${table}`).join(` ${setop_type}${setop_all ? " all" : ""} `),
    leaves,
    edges: [],
    together: schema.map(({ name, type }) =>
      leaves.map((_, leaf) => ({ leaf, sql: identifier(name), type }))
    ),
    leftJoins: [],
    copies: [],
    isStored: false,
  };
}

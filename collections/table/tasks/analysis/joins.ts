/** Checks `join` and `joinAsof`. */

import { quoted } from "../../../formats/common/reader.ts";
import type { Column, Schema } from "../common/contract.ts";
import {
  columnOf,
  emptyQuery,
  folded,
  identifier,
  named,
  RESERVED,
  select,
  withTables,
} from "../common/sql_text.ts";
import { QueryError, type Session } from "../engine/session.ts";
import type { Catalog } from "../statements/catalog.ts";
import { areOfOneFamily } from "../statements/keys.ts";
import { mentionsOf, Refusal } from "../statements/syntax.ts";
import { checkNames, columnsNamed, inputName, type Of, plainNames } from "./checked.ts";
import { parse } from "./formulas.ts";
import { nested, type Operand } from "./nesting.ts";
import { renamed } from "./reshaping.ts";

/** A pair of columns that a join compares. */
interface JoinKey {
  readonly left: Column;
  readonly right: Column;
  /** The type that holds the values of both. */
  readonly type: string;
}

const ADD_A_SUFFIX = 'Pass an option such as { suffix: "_right" }, or use rename or drop';

/** Returns the result of a join. Keys of the same name become one column, as with SQL's `USING`. */
export async function joined(
  catalog: Catalog,
  { on, how, suffix, where, asof }: Of<"join">,
  inputs: readonly [Operand, Operand],
  hasPartitions: boolean,
): Promise<Operand> {
  const { session } = catalog;
  const [left, right] = inputs.map(({ relation }) => relation.schema) as [Schema, Schema];
  const lefts = await columnsNamed(session, left, on.map(([name]) => name));
  const rights = await columnsNamed(session, right, on.map(([, name]) => name));
  const keys: JoinKey[] = [];
  for (const [i, column] of lefts.entries()) keys.push(await joinKey(session, column, rights[i] as Column));
  const merged = keys.filter((key) => folded(key.left.name) === folded(key.right.name));
  const others = right.filter((column) => !merged.some((key) => key.right === column));
  const added = how === "semi" || how === "anti" ? [] : others;
  const condition = where && await parse(session, where, [...left, ...right]);
  const mentions = mentionsOf(condition?.tree).map(folded);

  const clashes = others.filter(({ name }) => columnOf(left, name) !== undefined);
  const twice = clashes.find((column) => added.includes(column) || mentions.includes(folded(column.name)));
  if (twice !== undefined && suffix === undefined) {
    throw new Refusal(`both sides have the column ${quoted(twice.name)}. ${ADD_A_SUFFIX}`);
  }
  const nameOf = (column: Column): string => {
    if (suffix !== undefined && clashes.includes(column)) return column.name + suffix;
    // The condition has no qualifiers, so each of its names must be on one side only.
    const isHidden = condition !== undefined && columnOf(left, column.name) !== undefined;
    return isHidden ? `${RESERVED}right_${right.indexOf(column)}` : column.name;
  };
  if (suffix !== undefined) {
    checkNames([...left, ...others.map((column) => ({ name: nameOf(column) }))], "Choose another suffix");
  }
  const other = right.every((column) => nameOf(column) === column.name)
    ? inputs[1]
    : await nested(catalog, renamed(right.map((column) => [column, nameOf(column)])), [inputs[1]], false);

  const ofLeft = ({ name }: Column) => `${inputName(0)}.${identifier(name)}`;
  const ofRight = (column: Column) => `${inputName(1)}.${identifier(nameOf(column))}`;
  const valueOf = (column: Column): string => {
    const key = merged.find((key) => key.left === column);
    if (key === undefined || (how !== "right" && how !== "full")) return ofLeft(column);
    return how === "right" ? ofRight(key.right) : `coalesce(${ofLeft(column)}, ${ofRight(key.right)})`;
  };
  const items = [
    ...left.map((column) => named(valueOf(column), column.name)),
    ...added.map((column) => named(ofRight(column), nameOf(column))),
  ];
  const equal = asof === undefined ? keys : keys.slice(0, -1);
  const conditions = [
    // Without casts, the planner could not hash some keys. With only those, wide decimals would lose digits.
    ...equal.flatMap(({ left, right, type }) => [
      `${ofLeft(left)} = ${ofRight(right)}`,
      ...areOfOneFamily([left.type, right.type])
        ? []
        : [`${ofLeft(left)}::${type} = ${ofRight(right)}::${type}`],
    ]),
    ...keys.slice(equal.length).map(({ left, right }) => `${ofLeft(left)} ${asof} ${ofRight(right)}`),
    ...condition ? [condition.sql] : [],
  ];
  const sides = how === "right"
    ? `${inputName(1)} left join ${inputName(0)}`
    : `${inputName(0)} ${asof === undefined ? "" : "asof "}${how} join ${inputName(1)}`;
  const statement = `${select(items)} from ${sides} on ${conditions.join(" and ") || "true"}`;

  const standIns = [left, other.relation.schema].map((own, i) => [inputName(i), emptyQuery(own)] as const);
  const schema = await session.describe(withTables(standIns, statement));
  const inCondition = (side: Schema) => plainNames(side).filter((name) => mentions.includes(folded(name)));
  const joinKeys = [
    [...plainNames(lefts), ...inCondition(left)],
    [...rights.map(nameOf), ...inCondition(other.relation.schema)],
  ];
  return await nested(catalog, { schema, statement, joinKeys }, [inputs[0], other], hasPartitions);
}

async function joinKey(session: Session, left: Column, right: Column): Promise<JoinKey> {
  if (left.type === right.type) return { left, right, type: left.type };
  const [a, b] = [left, right].map(({ name, type }) => `${quoted(name)} (${type})`);
  const refusal = `the keys ${a} and ${b} have no common type. Cast one with withColumns`;
  let type: string;
  try {
    const sides = emptyQuery([{ name: "a", type: left.type }, { name: "b", type: right.type }]);
    type = ((await session.describe(`select coalesce(a, b) from (${sides})`))[0] as Column).type;
  } catch (cause) {
    if (!(cause instanceof QueryError)) throw cause;
    throw new Refusal(refusal, { cause });
  }
  // `=` parses JSON as the other type. So 1 equals 1.0, but as JSON they would not meet in a shuffle.
  if (type === "JSON" && left.type !== "VARCHAR" && right.type !== "VARCHAR") throw new Refusal(refusal);
  return { left, right, type };
}

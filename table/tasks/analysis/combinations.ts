/** Checks the operators that combine or cut rows without expressions of the user. */

import { quoted } from "../../../formats/common/reader.ts";
import type { Column, Operator, Schema } from "../common/contract.ts";
import { columnOf, emptyQuery, folded, identifier, named, select, withTables } from "../common/sql_text.ts";
import { QueryError, type Session } from "../engine/session.ts";
import { areOfOneFamily } from "../statements/keys.ts";
import { Refusal } from "../statements/syntax.ts";
import { columnsNamed, type Compiled, compiled, inputName, plainNames } from "./checked.ts";

type Of<Kind> = Operator & { readonly kind: Kind };

/** A pair of columns that a join compares. */
interface JoinKey {
  readonly left: Column;
  readonly right: Column;
  /** The type that holds the values of both. */
  readonly type: string;
}

/** Checks `join`. Keys of the same name become one column, as with SQL's `USING`. */
export async function checkJoin(
  session: Session,
  { on, how }: Of<"join">,
  left: Schema,
  right: Schema,
): Promise<Compiled> {
  const lefts = await columnsNamed(session, left, on.map(([name]) => name));
  const rights = await columnsNamed(session, right, on.map(([, name]) => name));
  const keys: JoinKey[] = [];
  for (const [i, column] of lefts.entries()) keys.push(await joinKey(session, column, rights[i] as Column));
  const merged = keys.filter((key) => folded(key.left.name) === folded(key.right.name));
  const added = how === "semi" || how === "anti"
    ? []
    : right.filter((column) => !merged.some((key) => key.right === column));
  const twice = added.find(({ name }) => columnOf(left, name) !== undefined);
  if (twice !== undefined) {
    throw new Refusal(`both sides have the column ${quoted(twice.name)}. Rename or drop one with select`);
  }

  const of = (side: 0 | 1, { name }: Column) => `${inputName(side)}.${identifier(name)}`;
  const items = [
    ...left.map((column) => {
      const key = how === "full" ? merged.find((key) => key.left === column) : undefined;
      return named(key ? `coalesce(${of(0, key.left)}, ${of(1, key.right)})` : of(0, column), column.name);
    }),
    ...added.map((column) => named(of(1, column), column.name)),
  ];
  // Without casts, the planner could not hash some keys. With only those, wide decimals would lose digits.
  const conditions = keys.flatMap(({ left, right, type }) => [
    `${of(0, left)} = ${of(1, right)}`,
    ...areOfOneFamily([left.type, right.type]) ? [] : [`${of(0, left)}::${type} = ${of(1, right)}::${type}`],
  ]);
  const from = `${inputName(0)} ${how} join ${inputName(1)} on ${conditions.join(" and ")}`;
  const statement = `${select(items)} from ${from}`;
  const standIns = [left, right].map((schema, i) => [inputName(i), emptyQuery(schema)] as const);
  const schema = await session.describe(withTables(standIns, statement));
  return { schema, statement, joinKeys: [lefts, rights].map(plainNames) };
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

/** Checks `sort`. */
export async function checkSort(
  session: Session,
  { order, limit }: Of<"sort">,
  input: Schema,
): Promise<Compiled> {
  await columnsNamed(session, input, order.map(([name]) => name));
  const terms = order.map(([name, direction]) => `${identifier(name)} ${direction}`);
  return compiled(input, `order by ${terms.join(", ")}${limit === undefined ? "" : ` limit ${limit}`}`);
}

/** Checks `concat`, which is SQL's `UNION ALL BY NAME`, and returns its columns. */
export function checkConcat(session: Session, inputs: readonly Schema[]): Promise<Schema> {
  const distinct = new Set(inputs.map((input) => `(${emptyQuery(input)})`));
  return session.describe([...distinct].join(" union all by name "));
}

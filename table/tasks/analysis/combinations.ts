/** Checks the operators that combine or cut rows without expressions of the user. */

import { quoted } from "../../../formats/common/reader.ts";
import type { Column, Operator, Schema } from "../common/contract.ts";
import {
  cast,
  columnOf,
  emptyQuery,
  folded,
  identifier,
  joined,
  named,
  namesOf,
  select,
  SIDES,
} from "../common/sql_text.ts";
import { QueryError, type Session } from "../engine/session.ts";
import { type Checked, columnsNamed, plainNames } from "./checked.ts";
import { sortOf } from "../statements/sorting.ts";
import { Refusal } from "../statements/syntax.ts";

type Of<Kind> = Operator & { readonly kind: Kind };

/** A pair of columns that a join compares. */
interface JoinKey {
  readonly left: Column;
  readonly right: Column;
  /**
   * A shuffle casts both to this type, because equal values of different types have different hashes. The
   * comparison must not: for wide decimals, the cast drops digits.
   */
  readonly type: string;
}

/** Checks `join`. Keys of the same name become one column, as with SQL's `USING`. */
export async function checkJoin(
  session: Session,
  { on, how }: Of<"join">,
  left: Schema,
  right: Schema,
): Promise<Checked> {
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

  const of = (side: 0 | 1, { name }: Column) => `${SIDES[side]}.${identifier(name)}`;
  const items = new Map([
    ...left.map((column) => {
      const key = how === "full" ? merged.find((key) => key.left === column) : undefined;
      return [
        column.name,
        key ? `coalesce(${of(0, key.left)}, ${of(1, key.right)})` : of(0, column),
      ] as const;
    }),
    ...added.map((column) => [column.name, of(1, column)] as const),
  ]);
  const condition = keys.map(({ left, right }) => `${of(0, left)} = ${of(1, right)}`);
  const clauseFor = (names: readonly string[]) =>
    `on ${condition.join(" and ")} ${select(names.map((name) => named(items.get(name) as string, name)))}`;
  const hashed = (side: "left" | "right") =>
    keys.map((key) => ({ name: `${identifier(key[side].name)}::${key.type}`, type: key.type }));
  return {
    schema: await session.describe(
      joined(emptyQuery(left), how, emptyQuery(right), clauseFor([...items.keys()])),
    ),
    passes: [how === "full" ? [] : left, how === "inner" ? added : []],
    plan: (wanted) => ({
      work: {
        kind: "join",
        how,
        keys: [hashed("left"), hashed("right")],
        clause: clauseFor(plainNames(wanted)),
      },
      description: `${how}, on ${on.map((pair) => pair.join(" = ")).join(" and ")}`,
      needs: [
        plainNames([...wanted, ...lefts]),
        plainNames([...wanted.filter(({ name }) => columnOf(added, name)), ...rights]),
      ],
    }),
  };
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
): Promise<Checked> {
  const columns = await columnsNamed(session, input, order.map(([name]) => name));
  const work = await sortOf(session, columns.map((column, i) => [column, order[i]?.[1] ?? "asc"]), limit);
  const description = order.map((term) => term.join(" ")).join(", ") +
    (limit === undefined ? "" : ` limit ${limit}`);
  return {
    schema: input,
    passes: [limit === undefined ? input : []],
    plan: (wanted) => ({ work, description, needs: [plainNames([...wanted, ...columns])] }),
  };
}

/** Checks `limit`. */
export function checkLimit({ count }: Of<"limit">, input: Schema): Checked {
  return {
    schema: input,
    passes: [[]],
    plan: (wanted) => ({
      work: { kind: "limit", clause: select(namesOf(wanted)), count },
      description: String(count),
      needs: [plainNames(wanted)],
    }),
  };
}

/** Checks `concat`, which is SQL's `UNION ALL BY NAME`. */
export async function checkConcat(session: Session, inputs: readonly Schema[]): Promise<Checked> {
  const distinct = new Set(inputs.map((input) => `(${emptyQuery(input)})`));
  const schema = await session.describe([...distinct].join(" union all by name "));
  const clauseFor = (input: Schema, wanted: Schema) =>
    select(
      wanted.map(({ name, type }) =>
        named(cast(columnOf(input, name) ? identifier(name) : "null", type), name)
      ),
    );
  return {
    schema,
    passes: inputs.map((input) => input.filter(({ name, type }) => columnOf(schema, name)?.type === type)),
    plan: (wanted) => ({
      work: { kind: "concat", clauses: inputs.map((input) => clauseFor(input, wanted)) },
      description: "",
      needs: inputs.map(() => plainNames(wanted)),
    }),
  };
}

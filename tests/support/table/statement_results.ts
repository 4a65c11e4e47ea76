/** Compares the Table of an SQL statement with what one DuckDB gives, without losing digits. */

import { assertEquals } from "@std/assert";
import { column, type Row, sql, type Table } from "../../../table.ts";
import { identifier } from "../../../collections/table/tasks/common/sql_text.ts";
import { assertRowsAmong, assertSameRows, type Reference } from "./reference.ts";

/** What one DuckDB gives for a statement. */
export interface Expected {
  /** Floats are numbers, and all other values are text. */
  readonly rows: readonly Row[];
  /** The names and types of its columns. */
  readonly columns: readonly (readonly [name: string, type: string])[];
  /** Like `assertRows`, for rows that were selected with {@linkcode comparableItems}. */
  assertComparable(rows: readonly Row[]): Promise<void>;
  /** Asserts that a Table has the same columns and types. */
  assertColumns(table: Table): Promise<void>;
  /** Asserts that a Table has the same rows, in an order that the statement allows. */
  assertRows(table: Table): Promise<void>;
}

/** Sums of floats may differ in their last digits, so their text can't be compared. */
const hasFloats = (type: string) => /\b(DOUBLE|FLOAT)\b/.test(type);

/** Runs a statement in the reference. Of rows that its `ORDER BY` and `LIMIT` leave open, any may come. */
export async function expectedOf(reference: Reference, statement: string): Promise<Expected> {
  const { columns, rows } = await resultOf(reference, statement);
  const clauses = lastClauses(statement);
  const assertComparable = async (actual: readonly Row[]) => {
    try {
      assertSameRows(actual, rows, { isOrdered: clauses.isOrdered });
    } catch (error) {
      if (actual.length !== rows.length || !clauses.mayTie) throw error;
      let position = -clauses.offset;
      for (const tied of await tiesOf(reference, clauses, columns.length)) {
        const ours = actual.slice(Math.max(0, position), Math.max(0, position += tied.length));
        assertRowsAmong(ours, tied);
      }
    }
  };
  return {
    rows,
    columns,
    assertComparable,
    async assertColumns(table) {
      // An object lists names such as "2024" first, so `schema()` can't show their positions.
      const expected = Object.entries(Object.fromEntries(columns));
      assertEquals(Object.entries(await table.schema()), expected, statement);
    },
    async assertRows(table) {
      const items = columns.map(([name, type], i) => [
        `c${i}`,
        hasFloats(type) ? column(name) : sql`${column(name)}::varchar`,
      ]);
      await assertComparable(await table.select(Object.fromEntries(items)).toArray());
    },
  };
}

async function resultOf(reference: Reference, statement: string) {
  // A table keeps the order of the rows, and gives columns of one name the names that a subquery would.
  await reference.rows(`create or replace temp table __expected as ${statement}`);
  const columns = (await reference.rows("describe __expected"))
    .map((row) => [row["column_name"], row["column_type"]] as [string, string]);
  return { columns, rows: await reference.rows(`select ${comparableItems(columns)} from __expected`) };
}

/** Returns the items of a `SELECT` that gives these columns in the form of {@linkcode Expected.rows}. */
export function comparableItems(columns: Expected["columns"]): string[] {
  return columns.map(([name, type], i) =>
    `${identifier(name)}${hasFloats(type) ? "" : "::varchar"} as c${i}`
  );
}

/** Finds the statement's own `ORDER BY`, and a `LIMIT` and `OFFSET` that are numbers. */
function lastClauses(statement: string) {
  const blank = (text: string) => "#".repeat(text.length);
  let outer = statement.replace(/'[^']*'|"[^"]*"|--.*/g, blank);
  for (const inner = /\([^()]*\)/g; inner.test(outer);) outer = outer.replace(inner, blank);
  const end = /(?:\blimit\s+\d+\s*)?(?:\boffset\s+(\d+)\s*)?;?\s*$/i.exec(outer) as RegExpExecArray;
  return {
    isOrdered: /\border\s+by\b/i.test(outer),
    // `ORDER BY ALL` has no ties, and other forms of a limit get no allowance for them.
    mayTie: !/\border\s+by\s+all\b|\b(limit|offset|fetch)\b/i.test(outer.slice(0, end.index)),
    uncut: statement.slice(0, end.index),
    offset: Number(end[1] ?? 0),
  };
}

/** Returns the rows of a statement without its `LIMIT`, in groups whose sort keys are equal. */
async function tiesOf(
  reference: Reference,
  { isOrdered, uncut }: ReturnType<typeof lastClauses>,
  width: number,
): Promise<Row[][]> {
  if (!isOrdered) return [(await resultOf(reference, uncut)).rows];
  const sorted = async (direction: string) => {
    const terms = Array.from({ length: width }, (_, i) => `${i + 1} ${direction}`);
    return (await resultOf(reference, `${uncut}\n, ${terms}`)).rows;
  };
  // The two orders reverse each group, so a group ends where both have had the same rows.
  const [up, down] = [await sorted("asc nulls last"), await sorted("desc nulls first")];
  const [groups, balance] = [[] as Row[][], new Map<string, number>()];
  const add = (row: unknown, step: number) => {
    const key = Deno.inspect(row, { depth: Infinity, iterableLimit: Infinity, strAbbreviateSize: Infinity });
    const count = (balance.get(key) ?? 0) + step;
    if (count === 0) balance.delete(key);
    else balance.set(key, count);
  };
  for (const [i, row] of up.entries()) {
    if (balance.size === 0) groups.push([]);
    groups.at(-1)?.push(row);
    add(row, 1);
    add(down[i], -1);
  }
  return groups;
}

/** One DuckDB in the test's own process, and the comparison of a Table's rows with those that it gives. */

import { assertEquals } from "@std/assert";
import type { Row, Table } from "../../../table.ts";
import { type Chunk, DUCKDB, type Vector } from "../../../collections/table/tasks/engine/duckdb.ts";

/** A database. Its values are converted by the binding, and not by this package. */
export interface Reference extends Disposable {
  rows(sql: string): Promise<Row[]>;
  /** Lets SQL call a function of a string. */
  define(name: string, fn: (text: string) => string): void;
}

/** Opens a database in memory. */
export async function openReference(threads = 1): Promise<Reference> {
  const { DuckDBInstance, DuckDBScalarFunction, VARCHAR } = await import(
    `npm:${DUCKDB.name}@${DUCKDB.version}`
  );
  const instance = await DuckDBInstance.create(":memory:", { threads: String(threads) });
  const connection = await instance.connect();
  await connection.run("set TimeZone = 'UTC'");
  return {
    rows: async (sql) => (await connection.runAndReadAll(sql)).getRowObjectsJS(),
    define(name, fn) {
      const mainFunction = (_: unknown, input: Chunk, output: Vector) => {
        const texts = input.getColumnVector(0);
        for (let i = 0, { rowCount } = input; i < rowCount; i++) {
          output.setItem(i, fn(texts.getItem(i) as string));
        }
        output.flush();
      };
      const types = { returnType: VARCHAR, parameterTypes: [VARCHAR] };
      connection.registerScalarFunction(DuckDBScalarFunction.create({ name, ...types, mainFunction }));
    },
    [Symbol.dispose]() {
      connection.closeSync();
      instance.closeSync();
    },
  };
}

/** Asserts that a Table has the columns, types and rows of a query. */
export async function assertSameAs(
  table: Table,
  reference: Reference,
  query: string,
  { isOrdered = false } = {},
): Promise<void> {
  const types = (await reference.rows(`describe ${query}`)).map((
    row,
  ) => [row["column_name"], row["column_type"]]);
  // An object lists names such as "2026" first.
  assertEquals(Object.entries(await table.schema()), Object.entries(Object.fromEntries(types)), query);
  assertSameRows(await table.toArray(), await reference.rows(query), { isOrdered, message: query });
}

/** Asserts that two lists have the same rows. Numbers must agree within 1e-9. */
export function assertSameRows(
  actual: readonly Row[],
  expected: readonly Row[],
  { isOrdered = false, message = "" } = {},
): void {
  assertEquals(actual.length, expected.length, `The number of rows. ${message}`);
  assertRowsAmong(actual, expected, { isOrdered, message });
}

/** Asserts that each row of `actual` has a row of its own in `expected`. */
export function assertRowsAmong(
  actual: readonly Row[],
  expected: readonly Row[],
  { isOrdered = false, message = "" } = {},
): void {
  const unmatched = Map.groupBy(expected, exactPart);
  for (const [i, row] of actual.entries()) {
    const candidates = isOrdered ? expected.slice(i, i + 1) : unmatched.get(exactPart(row)) ?? [];
    const index = candidates.findLastIndex((other) => isClose(row, other));
    if (index < 0) {
      throw new Error(
        `Row ${i}, ${Deno.inspect(row)}, is not like ${
          Deno.inspect(candidates[0] ?? expected[i])
        }. ${message}`,
      );
    }
    candidates.splice(index, 1);
  }
}

function exactPart(row: Row): string {
  return JSON.stringify(
    row,
    (_, value) => typeof value === "number" ? 0 : typeof value === "bigint" ? `${value}` : value,
  );
}

function isClose(a: unknown, b: unknown): boolean {
  if (typeof a === "number" && typeof b === "number") {
    return Object.is(a, b) || (Number.isFinite(b) && Math.abs(a - b) <= 1e-9 * Math.max(1, Math.abs(b)));
  }
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return a === b;
  if (a instanceof Date) return b instanceof Date && a.getTime() === b.getTime();
  const [ours, theirs] = [Object.entries(a), Object.entries(b)];
  return ours.length === theirs.length &&
    ours.every(([name, value], i) => name === theirs[i]?.[0] && isClose(value, theirs[i]?.[1]));
}

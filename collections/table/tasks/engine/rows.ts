/** Moves rows between JavaScript objects and DuckDB's tables. */

import { checkTask } from "../../../common/tasks/checks.ts";
import { inBatches } from "../../../common/tasks/pieces.ts";
import { rowTemplate } from "../../../formats/common/columns.ts";
import type { Declared, Field } from "../../../formats/common/parquet_columns.ts";
import { asObject } from "../../../formats/common/writer.ts";
import { assert } from "../../../../internal/assert.ts";
import { emptyQuery, RESERVED, sqlTypeOf } from "../common/sql_text.ts";
import type { Chunk, Type } from "./duckdb.ts";
import type { Session } from "./session.ts";
import { toDuckDb } from "./to_duckdb.ts";
import { type Form, toJavaScript } from "./to_javascript.ts";

/** An object with a value for each column. */
export type Row = Record<string, unknown>;

/**
 * Stores some properties of rows in a temporary table, and returns the query that reads it.
 *
 * @throws {BadRowError} If a value does not fit its type.
 */
export async function storeRows(
  session: Session,
  given: readonly Field<Declared>[],
  batches: AsyncIterable<readonly unknown[]> | Iterable<readonly unknown[]>,
): Promise<string> {
  const { duckdb, connection } = session;
  const fields = given.length > 0 ? given : [PLACEHOLDER];
  const table = session.newName();
  const schema = fields.map(({ name, type }) => ({ name, type: sqlTypeOf(type) }));
  await session.script([`create temp table ${table} as ${emptyQuery(schema)}`]);
  using appender = await connection.createAppender(table, "main", "temp");
  const types = fields.map((_, i) => appender.columnType(i));
  const columns = fields.map(({ name, type }) => {
    const [convert, isInherited] = [toDuckDb(duckdb, name, type), name in Object.prototype];
    return (row: Row) => convert(isInherited && !Object.hasOwn(row, name) ? null : row[name]);
  });
  for await (const batch of batches) {
    for (const part of inBatches(batch)) {
      checkTask();
      const rows = part.map(asObject);
      // The appender's methods for single values are much slower.
      const chunk = duckdb.DuckDBDataChunk.create(types, rows.length);
      chunk.setColumns(columns.map((valueOf) => rows.map(valueOf)));
      appender.appendDataChunk(chunk);
    }
  }
  appender.flushSync();
  return `from ${table}`;
}

/** Stands in for the columns of rows that are only counted. */
const PLACEHOLDER: Field<Declared> = { name: `${RESERVED}row`, type: { kind: "boolean", isNullable: true } };

/**
 * Stores the rows of a query in a temporary table, which DuckDB can spill, and returns its name. JavaScript
 * can't take them from the query itself, because the binding ends a stream silently at an error.
 */
export async function storeQuery(session: Session, query: string): Promise<string> {
  const table = session.newName();
  await session.rows(`create temp table ${table} as ${query}`);
  return table;
}

/**
 * Yields the rows of a temporary table, in batches.
 *
 * @param formOf Returns the form of a column.
 */
export async function* rowsIn(
  session: Session,
  table: string,
  formOf: (name: string) => Form = () => "values",
): AsyncGenerator<Row[]> {
  const { names, types } = await session.columnsOfQuery(`from ${table}`);
  const columns = names.map((name, i) => (
    { name, convert: toJavaScript(session.duckdb, name, types[i] as Type, formOf(name)) }
  ));
  const template = rowTemplate(names);
  for await (const chunk of chunksIn(session, table)) {
    const rows = Array.from({ length: chunk.rowCount }, () => ({ ...template }));
    columns.forEach(({ name, convert }, c) => {
      const vector = chunk.getColumnVector(c);
      rows.forEach((row, i) => row[name] = convert(vector.getItem(i))); // hot: per value
    });
    yield rows;
  }
}

/** Yields the chunks of a temporary table, in order. */
export async function* chunksIn(session: Session, table: string): AsyncGenerator<Chunk> {
  let left = Number((await session.rows(`select count(*) from ${table}`))[0]?.[0]);
  using result = await session.connection.stream(`from ${table}`);
  for await (const chunk of result) {
    checkTask();
    left -= chunk.rowCount;
    yield chunk;
  }
  checkTask();
  assert(left === 0, "DuckDB has ended a result early");
}

/** Reads one of DuckDB's tables by column, in large batches. */

import { RESERVED, select } from "../common/sql_text.ts";
import type { Type } from "./duckdb.ts";
import { chunksIn } from "./rows.ts";
import type { Session } from "./session.ts";

const BATCH_ROWS = 65_536;
/**
 * The binding takes microseconds for each string, so the texts of a column in a batch come as one JSON array.
 * Above this size they come one by one, since DuckDB needs several times as much memory for the array.
 */
const JSON_BYTES_MAX = 8 * 1024 * 1024;
/** The query for such an array binds all columns of the table. Each takes as long as this many strings. */
const STRINGS_PER_COLUMN = 4;

/** Yields the binding's values of each column of a temporary table, which has these types. */
export async function* batchesIn(
  session: Session,
  table: string,
  types: readonly Type[],
): AsyncGenerator<unknown[][]> {
  const names = types.map((_, i) => `c${i}`); // a column of the user's may have the name rowid
  const rows = `from ${table} as ${RESERVED}rows(${names})`;
  const isText = ({ typeId }: Type) => session.duckdb.DuckDBTypeId[typeId] === "VARCHAR";
  const sizes = types.map((type, i) => isText(type) ? `sum(strlen(${names[i]}))` : "null");
  const batches = await session.rows(
    `${rows} select min(rowid), max(rowid), ${sizes} group by rowid // ${BATCH_ROWS} order by 1`,
  );
  for (const [first, last, ...bytes] of batches as [bigint, bigint, ...(bigint | null)[]][]) {
    const batch = `${rows} where rowid between ${first} and ${last}`;
    const isLong = last - first >= types.length * STRINGS_PER_COLUMN;
    const isJson = (i: number) => isLong && (bytes[i] ?? Infinity) <= JSON_BYTES_MAX;
    const columns = await valuesOf(session, batch, names.map((name, i) => isJson(i) ? undefined : name));
    for (const [i, name] of names.entries()) if (isJson(i)) columns[i] = await textsOf(session, batch, name);
    yield columns;
  }
}

async function textsOf(session: Session, batch: string, name: string): Promise<unknown[]> {
  const [row] = await session.rows(`select to_json(list(${name}::varchar order by rowid)) ${batch}`);
  return JSON.parse(row?.[0] as string);
}

/** Returns an array for each item of `names`, which is empty if that is undefined. */
async function valuesOf(
  session: Session,
  batch: string,
  names: readonly (string | undefined)[],
): Promise<unknown[][]> {
  const columns = names.map((): unknown[] => []);
  const wanted = columns.filter((_, i) => names[i] !== undefined);
  for await (
    const chunk of chunksIn(
      session,
      `(${select(names.filter((name) => name !== undefined))} ${batch})`,
    )
  ) {
    wanted.forEach((values, c) => {
      const vector = chunk.getColumnVector(c);
      for (let i = 0, { rowCount } = chunk; i < rowCount; i++) values.push(vector.getItem(i)); // hot
    });
  }
  return columns;
}

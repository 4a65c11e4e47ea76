/** Folders of Parquet files, both as Tables and in one DuckDB. */

import type { Submitter } from "../../../mod.ts";
import { query, readParquet, type Table } from "../../../table.ts";
import { type Limits, overrideLimits } from "../../../collections/table/graph/limits.ts";
import { identifier, literal } from "../../../collections/table/tasks/common/sql_text.ts";
import { openReference, type Reference } from "./reference.ts";
import { type Expected, expectedOf } from "./statement_results.ts";

/** With these, a few rows are as large as a table of many gigabytes is by default. */
export const TINY: Partial<Limits> = { broadcastBytes: 64, partitions: 3 };

/** The same tables, twice. */
export interface Database extends Disposable {
  readonly reference: Reference;
  readonly tables: Readonly<Record<string, Table>>;
  /** Returns the Table of a statement. */
  query(statement: string): Table;
  /** Asserts that a statement gives what it gives in the reference, with each of `limits`. */
  compare(statement: string, ...limits: readonly Partial<Limits>[]): Promise<Expected>;
}

/** Opens each folder in `folder` as the table of its name. */
export async function openDatabase(client: Submitter, folder: string): Promise<Database> {
  using stack = new DisposableStack();
  const reference = stack.use(await openReference());
  const tables: Record<string, Table> = {};
  for (const { name, isDirectory } of Deno.readDirSync(folder)) {
    if (!isDirectory) continue;
    tables[name] = readParquet(client, `${folder}/${name}`);
    const files = literal(`${folder}/${name}/*.parquet`);
    await reference.rows(`create table ${identifier(name)} as from ${files}`);
  }
  const tableOf = (statement: string) => {
    // A job reads the footers of all its Tables, and TPC-DS has 24.
    const words = new Set(statement.toLowerCase().match(/\w+/g));
    return query(
      client,
      statement,
      Object.fromEntries(Object.entries(tables).filter(([name]) => words.has(name))),
    );
  };
  const owned = stack.move();
  return {
    reference,
    tables,
    query: tableOf,
    async compare(statement, ...limits) {
      const expected = await expectedOf(reference, statement);
      const table = tableOf(statement);
      await expected.assertColumns(table);
      for (const changes of limits) {
        using _ = overrideLimits(changes);
        await expected.assertRows(table).catch((cause) => {
          throw new Error(`With the limits ${JSON.stringify(changes)}: ${statement}`, { cause });
        });
      }
      return expected;
    },
    [Symbol.dispose]: () => owned.dispose(),
  };
}

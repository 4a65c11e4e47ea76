/** `query`: makes a Table from an SQL statement over other Tables. */

import type { Submitter } from "../../client/client.ts";
import { submitterOf } from "../common/submitter.ts";
import { wrongArgument } from "../../internal/errors.ts";
import type { Validator } from "../../internal/options/validators.ts";
import { checkArgument } from "../../runtime/options/options.ts";
import { recordOf } from "./planning/arguments.ts";
import { isText, partsOf, Sql, type SqlTable } from "./planning/sql.ts";
import { newTable, planOf, TABLE, type Table } from "./table.ts";
import { folded, RESERVED } from "./tasks/common/sql_text.ts";

const STATEMENT: Validator = {
  wanted: "a SELECT statement, as a string or as sql`…`",
  accepts: (value) => value instanceof Sql || isText(value),
};
const TABLES = recordOf("an object of Tables, such as { orders: readParquet(client, path) }", TABLE, 0);

/**
 * Returns a Table of the rows of one `SELECT` statement in DuckDB's SQL, with the types that DuckDB gives
 * them. It reads only Tables: those in its `sql` template, and those that `tables` names.
 *
 * A job on the result rejects with a `TypeError` if DuckDB refuses the statement, if it is not a `SELECT`, or
 * if it calls a function that reads files or settings.
 *
 * ```ts
 * // needs --allow-ffi --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { from } from "jsr:@dask/distributed/bag";
 * import { fromBag, query, sql } from "jsr:@dask/distributed/table";
 *
 * await using client = await Client.connect();
 * const sales = fromBag(from(client, [{ amount: 3 }, { amount: 4 }]), { amount: "number" });
 * const large = query(client, sql`select amount from ${sales} where amount > ${3}`);
 * const total = query(client, "select sum(amount) as total from large", { large });
 * console.log(await total.toArray()); // [ { total: 4 } ]
 * ```
 *
 * @param client A client, or the result of `client.with(options)`.
 * @param tables Tables by the names that the statement has for them. Names ignore case.
 * @throws {TypeError} If an argument is invalid.
 */
export function query(
  client: Submitter,
  statement: string | Sql,
  tables: Readonly<Record<string, Table<object>>> = {},
): Table {
  const submitter = submitterOf("query", client);
  checkArgument("query", "statement", statement, STATEMENT);
  checkArgument("query", "tables", tables, TABLES);
  const inputs = new Map<string, SqlTable>();
  for (const [name, table] of Object.entries(tables)) {
    if (inputs.has(folded(name))) {
      throw wrongArgument(`query: two Tables have the name ${JSON.stringify(name)}, as SQL ignores case`);
    }
    inputs.set(folded(name), table);
  }
  const unnamed = new Map<SqlTable, string>();
  const parts = partsOf(statement).map((part) => {
    if (typeof part === "string" || "value" in part) return part;
    const name = unnamed.get(part.table) ?? `${RESERVED}table${unnamed.size + 1}`;
    unnamed.set(part.table, name);
    inputs.set(name, part.table);
    return ` ${name} `;
  });
  // A Table that the text can't mean is left alone, so that its files need not be listed.
  const text = folded(parts.filter((part) => typeof part === "string").join(""));
  const used = [...inputs].filter(([name]) => /["']/.test(name) || text.includes(name));
  const names = [...new Set([...used.map(([name]) => name), ...inputs.keys()])];
  return newTable(submitter, {
    method: "query",
    inputs: used.map(([, table]) => {
      checkArgument("query", "tables", table, TABLE);
      return planOf(table as Table);
    }),
    origin: (formulaOf) => ({ kind: "query", statement: formulaOf(parts), tables: names }),
  });
}

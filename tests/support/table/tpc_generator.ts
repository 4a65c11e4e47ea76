/** Writes the tables and the queries of a TPC benchmark with one of DuckDB's extensions. `tpc.ts` runs it. */

import { literal } from "../../../collections/table/tasks/common/sql_text.ts";

const FILES_PER_TABLE = 3;

const [binding = "", extension = "", name, scale, folder] = Deno.args;
const { DuckDBInstance } = await import(binding);
const connection = await (await DuckDBInstance.create()).connect();
const rows = async (sql: string) => (await connection.runAndReadAll(sql)).getRowsJS();

await rows(`load ${literal(extension)}`);
await rows(`call ${name === "tpch" ? "dbgen" : "dsdgen"}(sf = ${scale})`);
for (const [table] of await rows("show tables")) {
  await Deno.mkdir(`${folder}/${table}`, { recursive: true });
  for (let i = 0; i < FILES_PER_TABLE; i++) {
    const part = `from ${table} where rowid * ${FILES_PER_TABLE} // (select count(*) from ${table}) = ${i}`;
    await rows(`copy (${part} order by rowid) to ${literal(`${folder}/${table}/${i}.parquet`)}`);
  }
}
await Deno.writeTextFile(`${folder}/queries.json`, JSON.stringify(await rows(`from ${name}_queries()`)));

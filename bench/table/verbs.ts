/**
 * A job for each everyday method of a Table, and its data. `verbs.py` has the same jobs for Dask. Most end in
 * an aggregate, so that the transfer of their rows does not hide the method.
 */

import type { Submitter } from "../../client/client.ts";
import { fromRows, readParquet, type Row, type Table } from "../../table.ts";
import { loadFlechette } from "../../collections/table/tasks/engine/flechette.ts";
import { loggedBy } from "../../tests/support/table/logged.ts";
import type { Reference } from "../../tests/support/table/reference.ts";

/** Inputs of at least this many rows have several files. */
const SPLIT_ROWS = 100_000;

/** Writes `rows` sales, their 1,000 cities, and a rate for each 100 sales. Sums are exact in any order. */
export async function writeVerbData(duckdb: Reference, folder: string, rows: number): Promise<void> {
  await Deno.mkdir(`${folder}/sales`, { recursive: true });
  const files = rows < SPLIT_ROWS ? 1 : 4;
  for (let file = 0; file < files; file++) {
    const [start, end] = [file, file + 1].map((part) => Math.floor(part * rows / files));
    await duckdb.rows(
      `copy (select i as id, 'city-' || hash(i) % 1000 as city, hash(i, 1) % 4000 / 4 as amount,
        hash(i, 2) % 400 / 4 as tax, i % 12 + 1 as month, 'a' || i % 7 || ',b' || i % 5 || ',c' as tags
      from range(${start}, ${end}) t(i)) to '${folder}/sales/${file}.parquet'`,
    );
  }
  await duckdb.rows(
    `copy (select i as id, 'city-' || i + 10 as city, (i * 7 % 1000)::double as quota from range(1000) t(i))
    to '${folder}/cities.parquet'`,
  );
  await duckdb.rows(
    `copy (select i as id, i % 700 / 200 as rate from range(0, ${rows}, 100) t(i))
    to '${folder}/rates.parquet'`,
  );
}

/** Returns the jobs by name, on the files of {@linkcode writeVerbData}. */
export function verbJobs(
  client: Submitter,
  folder: string,
  rows: number,
): Record<string, () => Promise<Row[]>> {
  const [sales, cities, rates] = ["sales", "cities.parquet", "rates.parquet"]
    .map((name) => readParquet(client, `${folder}/${name}`)) as [Table, Table, Table];
  const total = (table: Table, value = "amount") =>
    table.aggregate([], { rows: "count(*)", total: `sum(${value})` }).toArray();
  const pairs = (condition: string) => sales.filter(condition).select("city", "amount");
  const [early, late] = [pairs("month <= 8"), pairs("month >= 5")];
  const objects = Array.from({ length: Math.ceil(rows / 10) }, (_, id) => ({ id, amount: id % 4000 / 4 }));
  const sumOf = (values: ArrayLike<unknown>) => (values as Float64Array).reduce((a, b) => a + b, 0);

  return {
    "show": async () => [{ rows: (await loggedBy(() => sales.show())).match(/city-/g)?.length }],
    "head": async () => [{ rows: (await sales.head()).length }],
    "describe": async () =>
      (await sales.select("amount", "tax").describe().toArray())
        .map(({ count, mean, std, min, max }) => ({ count, mean, std, min: Number(min), max: Number(max) })),
    "valueCounts": () => sales.valueCounts("city").toArray(),
    "rename": () => total(sales.rename({ amount: "net" }), "net"),
    "drop": () => total(sales.drop("tags", "tax")),
    "as": () => total(sales.as({ month: "number" }), "month"),
    "sample": async () => {
      const [{ rows: kept } = {}] = await total(sales.sample(0.1, { seed: 1 }));
      return [{ tenths: Math.round(10 * Number(kept) / rows) }];
    },
    "offset": () => total(sales.sort({ amount: "asc" }).offset(Math.floor(rows / 2))),
    "distinct by key": () => total(sales.distinct(["city", "month"], { order: { amount: "desc" } })),
    "expression as key": () =>
      total(sales.aggregate([{ band: "floor(amount / 10)" }], { amount: "max(amount)" })),
    "pivot": () => total(sales.pivot(["city"], "month", "sum(amount)"), '"12"'),
    "unpivot": () => total(sales.select("id", "amount", "tax").unpivot(["amount", "tax"]), "value"),
    "explode": () => total(sales.select("amount", { tag: "split(tags, ',')" }).explode("tag")),
    "union": () => total(early.union(late)),
    "intersect": () => total(early.intersect(late)),
    "except": () => total(early.except(late)),
    "right join": () => total(sales.join(cities, "city", { how: "right", suffix: "_city" }), "id_city"),
    "join with a condition": () => total(sales.join(cities.drop("id"), "city", { where: "amount > quota" })),
    "cross join": () =>
      total(sales.join(cities.filter("id < 4").select("quota"), [], { how: "cross" }), "amount * quota"),
    "joinAsof": () => total(sales.joinAsof(rates, "id"), "amount * rate"),
    "fromRows": () => total(fromRows(client, objects)),
    "toColumns": async () => {
      const { city = [], amount = [] } = await sales.select("id", "city", "amount").toColumns();
      return [{ rows: city.length, total: sumOf(amount) }];
    },
    "toArrow": async () => {
      const bytes = await sales.select("id", "city", "amount").toArrow();
      const read = (await loadFlechette() as unknown as ArrowReader).tableFromIPC(bytes);
      return [{ rows: read.numRows, total: sumOf(read.getChild("amount").toArray()) }];
    },
  };
}

interface ArrowReader {
  tableFromIPC(bytes: Uint8Array): { numRows: number; getChild(name: string): { toArray(): Float64Array } };
}

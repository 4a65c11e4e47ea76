/**
 * The jobs of `deno task bench bag`, as `jobs.py` has them for the other systems. Each returns sums of
 * amounts by city, or for the join by region.
 */

import { from, readCsv, readNdjson, readParquet } from "../../bag.ts";
import type { Submitter } from "../../mod.ts";
import { CITIES, type Sale } from "./data.ts";

/** Sums by name. */
export type Totals = [name: string, sum: number][];

const columns = { city: "string", amount: "number" } as const;
const cityOf = (row: { city: string }) => row.city;
const addAmount = (sum: number, row: { amount: number }) => sum + row.amount;
const add = (a: number, b: number) => a + b;

/** The jobs, for the files whose paths begin with `stem`. */
export const JOBS = {
  ndjson: (client, stem) =>
    readNdjson<Sale>(client, `${stem}.ndjson`).reduceBy(cityOf, addAmount, 0, add).toArray(),
  csv: (client, stem) =>
    readCsv(client, `${stem}.csv`, { columns }).reduceBy(cityOf, addAmount, 0, add).toArray(),
  groupBy: (client, stem) =>
    readNdjson<Sale>(client, `${stem}.ndjson`)
      .groupBy(cityOf)
      .map(([city, rows]): Totals[number] => [city, rows.reduce((sum, row) => sum + row.amount, 0)])
      .toArray(),
  join: (client, stem) => {
    const cities = Array.from(
      { length: CITIES },
      (_, i) => ({ city: `city-${i}`, region: `region-${i % 20}` }),
    );
    return readNdjson<Sale>(client, `${stem}.ndjson`)
      .join(from(client, cities, { partitions: 1 }), cityOf, cityOf)
      .reduceBy(([, { region }]) => region, (sum, [sale]) => sum + sale.amount, 0, add)
      .toArray();
  },
  parquet: (client, stem) =>
    readParquet(client, `${stem}.parquet`, { columns }).reduceBy(cityOf, addAmount, 0, add).toArray(),
} satisfies Record<string, (client: Submitter, stem: string) => Promise<Totals>>;

/** Jobs that use captured variables, Bags and Tables as a program would. `jobs.py` has them for Dask. */

import * as bag from "../../bag.ts";
import type { Client } from "../../mod.ts";
import * as table from "../../table.ts";

/** What a job works on. */
export interface Input {
  /** The folder that `data.py` has written. */
  readonly folder: string;
  /** The number of trips in it. */
  readonly rows: number;
  /** A new path for the job's files. */
  readonly output: string;
}

/** A job, whose result must equal Dask's. */
interface Job {
  readonly title: string;
  /** Set if its result is the Parquet files in `output`, which the job `written` of `jobs.py` describes. */
  readonly writesTrips?: true;
  readonly run: (client: Client, input: Input) => Promise<unknown>;
}

interface Trip {
  readonly rider: number;
  readonly cents: number;
  readonly card: string;
}

const TRIP_COLUMNS = {
  trip: "bigint",
  rider: "bigint",
  zone: "string",
  km: "number",
  cents: "bigint",
  card: "string",
  note: "string",
} as const;

const indices = (length: number) => Array.from({ length }, (_, i) => i);
const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0);
const largest = (rows: readonly table.Row[]) => Math.max(...rows.map(({ total }) => Number(total)));

/** The jobs, by their names in `jobs.py`. */
export const JOBS: Readonly<Record<string, Job>> = {
  lookup: {
    title: "200 tasks that capture a `Map` (50 or 50,000 entries)",
    async run(client, { rows }) {
      const prices = new Map(indices(rows / 40).map((i) => [`item ${i}`, i % 97]));
      return sum(await client.gather(client.map((i: number) => prices.get(`item ${i}`) ?? 0, indices(200))));
    },
  },
  submits: {
    title: "`submit` of 2 or 2,000 closures",
    async run(client, { rows }) {
      const clamp = (x: number) => Math.min(x, 1000);
      return sum(await client.gather(indices(rows / 1000).map((i) => client.submit(() => clamp(3 * i)))));
    },
  },
  words: {
    title: "Bag: commonest words of gzipped text",
    async run(client, { folder }) {
      const commonest = await bag.readText(client, `${folder}/reviews/*.txt.gz`)
        .flatMap((line) => line.split(" "))
        .reduceBy((word) => word, (count) => count + 1, 0, (a, b) => a + b)
        .topK(5, ([, count]) => count);
      return commonest.map(([, count]) => count);
    },
  },
  rewrite: {
    title: "Bag: filter, extend and write NDJSON",
    async run(client, { folder, output }) {
      const written = await bag.readNdjson<Trip>(client, `${folder}/trips.ndjson`)
        .filter((trip) => trip.card !== "cash")
        .map((trip) => ({ ...trip, euros: trip.cents / 100 }))
        .writeNdjson(output);
      return written.rows;
    },
  },
  riders: {
    title: "Bag: count distinct riders",
    run: (client, { folder }) =>
      bag.readNdjson<Trip>(client, `${folder}/trips.ndjson`).map((trip) => trip.rider).distinct().count(),
  },
  convert: {
    title: "Table: CSV to Parquet",
    writesTrips: true,
    run: (client, { folder, output }) =>
      table.readCsv(client, `${folder}/trips.csv`, { columns: TRIP_COLUMNS }).writeParquet(output),
  },
  total: {
    title: "Table: sum by key of CSV",
    run: async (client, { folder }) =>
      largest(
        await table.readCsv(client, `${folder}/trips.csv`, { columns: { zone: "string", cents: "bigint" } })
          .aggregate(["zone"], { total: "sum(cents)" })
          .toArray(),
      ),
  },
  uniques: {
    title: "Table: distinct riders of each zone",
    run: async (client, { folder }) =>
      largest(
        await table.readParquet(client, `${folder}/trips`)
          .aggregate(["zone"], { total: "count(distinct rider)" })
          .toArray(),
      ),
  },
  join: {
    title: "Table: join with riders, and sum by age",
    run: async (client, { folder }) =>
      largest(
        await table.readParquet(client, `${folder}/trips`)
          .join(table.readParquet(client, `${folder}/riders`), "rider")
          .aggregate(["age"], { total: "sum(cents)" })
          .toArray(),
      ),
  },
  shuffle: {
    title: "Table: join of two equal sides (146 kB or 146 MB each)",
    run: async (client, { folder }) =>
      largest(
        await table.readParquet(client, `${folder}/left`)
          .join(table.readParquet(client, `${folder}/right`), "id")
          .aggregate([], { total: "sum(id) filter (left_text < right_text)" })
          .toArray(),
      ),
  },
  sort: {
    title: "Table: sort and write Parquet",
    writesTrips: true,
    run: (client, { folder, output }) =>
      table.readParquet(client, `${folder}/trips`).sort({ km: "asc" }).writeParquet(output),
  },
};

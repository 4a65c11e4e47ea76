/**
 * Compares Tables with Dask DataFrame and with DuckDB alone, on two cores each, and checks that their results
 * are equal. Each measurement follows a run of the same job.
 *
 * `deno task bench table [--rounds N] [--only JOB,…] [--data FOLDER] [--no-dask] [--write]`
 */

import { existsSync } from "node:fs";
import { wholeNumber } from "../../cli/flags/flags.ts";
import { Client } from "../../mod.ts";
import { readCsv, readNdjson, readParquet, type Row, type Table } from "../../table.ts";
import { DUCKDB } from "../../table/tasks/engine/duckdb.ts";
import { assertSameRows, openReference } from "../../tests/support/table/reference.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { printLine } from "../../tools/common/run.ts";
import { pythonWithDask } from "../../tools/setup/python.ts";
import { writeSales } from "../bag/data.ts";
import { makeCertificates, printedBy, startCluster } from "../clusters.ts";
import { quantile, WRITE_FLAG, writeSection } from "../report.ts";

const ROWS = 4_000_000;
const URL_TEXT = "'https://' || city || '.example/p/' || id || '?q=' || amount";
const columns = { city: "string", amount: "number" } as const;

const { text, on } = toolFlags(Deno.args, {
  rounds: { type: "string", value: "N", help: "Measured rounds of each job [3]" },
  only: { type: "string", value: "JOB,…", help: "Of csv, ndjson, parquet and url" },
  data: { type: "string", value: "FOLDER", help: "An absolute path at which to keep the data between runs" },
  dask: { type: "boolean", help: "Measure Dask too [on]" },
  write: WRITE_FLAG,
});
const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);

await using certificates = await makeCertificates();
const folder = text["data"] ?? `${certificates.folder}/data`;
using duckdb = await openReference(2);
duckdb.define("host_of", hostOf);
if (!existsSync(`${folder}/sales.parquet`)) await writeData();

const python = await pythonWithDask();
const memory = { limit: "4GiB", folder: certificates.folder };
const common = { protocol: "tls", certificates, python, nannies: true, memory } as const;
await using theirs = on["dask"] === false ? undefined : await startCluster({ kind: "python", ...common });
await using ours = await startCluster({ kind: "deno", tables: true, ...common });
await using client = await Client.connect(ours.address, { security: certificates.security });

const sumBy = (key: string, table: Table) =>
  table.aggregate([key], { total: "sum(amount)" }).sort({ [key]: "asc" });
const sumInSql = (key: string, rows: string) =>
  `select ${key}, sum(amount) as total from ${rows} group by 1 order by 1`;
const sales = (extension: string) => `${folder}/sales.${extension}`;

/** Each job with its description, its Table and its SQL. */
const JOBS: readonly (readonly [name: string, title: string, table: Table, query: string])[] = [
  [
    "csv",
    "sum by key, CSV",
    sumBy("city", readCsv(client, sales("csv"), { columns })),
    sumInSql("city", `'${sales("csv")}'`),
  ],
  [
    "ndjson",
    "the same, NDJSON",
    sumBy("city", readNdjson(client, sales("ndjson"), { columns })),
    sumInSql("city", `'${sales("ndjson")}'`),
  ],
  [
    "parquet",
    "the same, Parquet",
    sumBy("city", readParquet(client, sales("parquet"))),
    sumInSql("city", `'${sales("parquet")}'`),
  ],
  [
    "url",
    "`new URL` on a million rows, then a sum",
    sumBy(
      "host",
      readParquet(client, sales("parquet")).filter("id % 4 = 0").derive("host", "string", [URL_TEXT], hostOf),
    ),
    sumInSql(`host_of(${URL_TEXT}) as host`, `'${sales("parquet")}' where id % 4 = 0`),
  ],
];

const lines = ["| job | Table | Dask DataFrame | DuckDB alone |", "|---|--:|--:|--:|"];
for (const [name, title, table, query] of JOBS) {
  if (text["only"]?.split(",").includes(name) === false) continue;
  const here = await repeated(() => table.toArray());
  const command = theirs &&
    [...theirs.clientCommand("table/jobs.py"), name, folder, `${rounds + 1}`] as const;
  const dask = command && name !== "url" ? await printedBy<Measured>({ command }) : undefined;
  const cells = [dask, await repeated(() => duckdb.rows(query))].map((other) => {
    if (other === undefined) return "";
    assertSameRows(asJson(here.rows), asJson(other.rows), { isOrdered: true, message: name });
    return `${medianOf(other).toFixed(2)} s (${(medianOf(other) / medianOf(here)).toFixed(2)}×)`;
  });
  lines.push(`| ${[title, `${medianOf(here).toFixed(2)} s`, ...cells].join(" | ")} |`);
  printLine(lines.at(-1) ?? "");
}
if (on["write"] === true) {
  const facts = `${DUCKDB.name} ${DUCKDB.version}. Rows of the sums: ${ROWS.toLocaleString("en")}.`;
  await writeSection("table", [`${facts} Rounds: ${rounds}.`, "", ...lines].join("\n"));
}

interface Measured {
  /** The first round only warms up. */
  readonly seconds: readonly number[];
  readonly rows: readonly Row[];
}

function hostOf(url: string): string {
  return new URL(url).hostname;
}

async function repeated(run: () => Promise<Row[]>): Promise<Measured> {
  const seconds: number[] = [];
  for (;;) {
    const start = performance.now();
    const rows = await run();
    if (seconds.push((performance.now() - start) / 1000) > rounds) return { seconds, rows };
  }
}

function medianOf({ seconds }: Measured): number {
  return quantile(seconds.slice(1));
}

/** Returns rows in the form in which pandas prints them. */
function asJson(rows: readonly Row[]): Row[] {
  const plain = (value: unknown) => typeof value === "bigint" ? Number(value) : value;
  return rows.map((row) =>
    Object.fromEntries(Object.entries(row).map(([name, value]) => [name, plain(value)]))
  );
}

async function writeData(): Promise<void> {
  await Deno.mkdir(folder, { recursive: true });
  for (const format of ["csv", "ndjson"] as const) await writeSales(`${folder}/sales`, format, ROWS);
  await duckdb.rows(`copy (from '${folder}/sales.csv') to '${folder}/sales.parquet'`);
}

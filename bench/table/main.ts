/**
 * Compares Tables with Dask DataFrame and with DuckDB alone, on two cores each, and checks that their results
 * are equal. Each measurement follows a run of the same job.
 *
 * `deno task bench table [--rounds N] [--only JOB,…] [--rows N] [--data FOLDER] [--no-dask] [--write]`
 */

import { existsSync } from "node:fs";
import { wholeNumber } from "../../cli/flags/flags.ts";
import { Client } from "../../mod.ts";
import { readCsv, readNdjson, readParquet, type Row, type Table } from "../../table.ts";
import { DUCKDB } from "../../collections/table/tasks/engine/duckdb.ts";
import { assertSameRows, openReference } from "../../tests/support/table/reference.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { printLine } from "../../tools/common/run.ts";
import { pythonWithDask } from "../../tools/setup/python.ts";
import { writeSales } from "../bag/data.ts";
import { makeCertificates, printedBy, startCluster } from "../clusters.ts";
import { quantile, WRITE_FLAG, writeSection } from "../report.ts";
import { verbJobs, writeVerbData } from "./verbs.ts";

const ROWS = 4_000_000;
/** The rows of the small input of the verbs. */
const FEW_ROWS = 1000;
const URL_TEXT = "'https://' || city || '.example/p/' || id || '?q=' || amount";
const columns = { city: "string", amount: "number" } as const;

const { text, on } = toolFlags(Deno.args, {
  rounds: { type: "string", value: "N", help: "Measured rounds of each job [3]" },
  only: { type: "string", value: "JOB,…", help: "Of csv, ndjson, parquet, url, inference, verbs, or a verb" },
  rows: { type: "string", value: "N", help: "Rows of the large input of the verbs [1000000]" },
  data: { type: "string", value: "FOLDER", help: "An absolute path at which to keep the data between runs" },
  dask: { type: "boolean", help: "Measure Dask too [on]" },
  write: WRITE_FLAG,
});
const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);
const sizes = [FEW_ROWS, wholeNumber("rows", text["rows"] ?? "1000000", FEW_ROWS, 1e9)];
const only = text["only"]?.split(",");

await using certificates = await makeCertificates();
const folder = text["data"] ?? `${certificates.folder}/data`;
using duckdb = await openReference(2);
duckdb.define("host_of", hostOf);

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

await measureSums();
await measureVerbs();

async function measureSums(): Promise<void> {
  const jobs = JOBS.filter(([name]) => only?.includes(name) !== false);
  const hasInference = only?.includes("inference") !== false;
  if (jobs.length === 0 && !hasInference) return;
  if (!existsSync(`${folder}/sales.parquet`)) await writeData();
  const lines = ["| job | Table | Dask DataFrame | DuckDB alone |", "|---|--:|--:|--:|"];
  for (const [name, title, table, query] of jobs) {
    const here = await repeated(() => table.toArray());
    const [dask] = name === "url" ? [] : await onDask(folder, ROWS, [name]);
    const cells = cellsOf(name, here, [dask, await repeated(() => duckdb.rows(query))]);
    lines.push(`| ${[title, ...cells].join(" | ")} |`);
    printLine(lines.at(-1) ?? "");
  }
  if (hasInference) {
    lines.push("", await measureInference());
    printLine(lines.at(-1) ?? "");
  }
  if (on["write"] !== true) return;
  const facts = `${DUCKDB.name} ${DUCKDB.version}. Rows of the sums: ${ROWS.toLocaleString("en")}.`;
  await writeSection("table", [`${facts} Rounds: ${rounds}.`, "", ...lines].join("\n"));
}

/** Runs the sum of CSV with declared and with inferred types, in turns, and returns a sentence. */
async function measureInference(): Promise<string> {
  const jobs = [{ columns }, {}].map((options) => (
    {
      table: sumBy("city", readCsv(client, sales("csv"), options)),
      seconds: [] as number[],
      rows: [] as Row[],
    }
  ));
  for (let round = 0; round <= rounds; round++) {
    for (const job of round % 2 === 0 ? jobs : jobs.toReversed()) {
      const start = performance.now();
      job.rows = await job.table.toArray();
      job.seconds.push((performance.now() - start) / 1000);
    }
  }
  const [declared, inferred] = jobs as [typeof jobs[0], typeof jobs[0]];
  const [time, other] = cellsOf("inference", declared, [inferred]);
  return `The sum of CSV takes ${time} with declared types, and ${other} with inferred ones.`;
}

async function measureVerbs(): Promise<void> {
  const cells = new Map<string, string[]>();
  for (const rows of sizes) {
    const data = `${folder}/verbs-${rows}`;
    const jobs = Object.entries(verbJobs(client, data, rows))
      .filter(([name]) => only === undefined || only.includes("verbs") || only.includes(name));
    if (jobs.length === 0) return;
    if (!existsSync(`${data}/rates.parquet`)) await writeVerbData(duckdb, data, rows);
    const dask = await onDask(data, rows, jobs.map(([name]) => name));
    for (const [i, [name, run]] of jobs.entries()) {
      cells.set(name, [...cells.get(name) ?? [], ...cellsOf(name, await repeated(run), [dask[i]])]);
    }
  }
  const report = [
    `| method | ${sizes.map((rows) => `Table, ${rows.toLocaleString("en")} rows | Dask`).join(" | ")} |`,
    "|---|--:|--:|--:|--:|",
    ...Array.from(cells, ([name, own]) => `| ${[name, ...own].join(" | ")} |`),
  ].join("\n");
  printLine(report);
  if (on["write"] === true) await writeSection("table-verbs", `Rounds: ${rounds}.\n\n${report}`);
}

/** Measures some jobs of `jobs.py` in one client. With `--no-dask`, it returns none. */
async function onDask(data: string, rows: number, names: readonly string[]): Promise<Measured[]> {
  if (theirs === undefined) return [];
  return await printedBy<Measured[]>({
    command: [...theirs.clientCommand("table/jobs.py"), data, `${rows}`, `${rounds + 1}`, ...names],
  });
}

/** Checks that other systems have the Table's rows, and returns its time and theirs. */
function cellsOf(name: string, here: Measured, others: readonly (Measured | undefined)[]): string[] {
  const timeOf = (measured: Measured) => `${medianOf(measured).toFixed(2)} s`;
  return [
    timeOf(here),
    ...others.map((other) => {
      if (other === undefined) return "";
      assertSameRows(asJson(here.rows), asJson(other.rows), { isOrdered: true, message: name });
      return `${timeOf(other)} (${(medianOf(other) / medianOf(here)).toFixed(2)}×)`;
    }),
  ];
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

/**
 * Runs the 22 statements of TPC-H on this package, Dask DataFrame, Daft on Ray and DuckDB, one system after
 * the other, and checks all rows against DuckDB's. `docs/reference/performance.md` has the method. Needs
 * Linux.
 *
 * It fails if this package gives no result or a wrong one, or if at scale 1 or below a query takes more than
 * three times one DuckDB thread's time plus a second. A peer's failure is only reported.
 *
 * `deno task bench tpch [--scales N,…] [--systems NAME,…] [--queries N,…] [--rounds N] [--write]`
 */

import { choiceFrom, durationMs, UsageError, wholeNumber } from "../../cli/flags/flags.ts";
import { DUCKDB } from "../../collections/table/tasks/engine/duckdb.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { printLine } from "../../tools/common/run.ts";
import { writeHeadlines } from "../headlines.ts";
import { WRITE_FLAG, writeSection } from "../report.ts";
import { dataOf, preload } from "./data.ts";
import { measure } from "./measure.ts";
import { startDaft, startDask } from "./peers.ts";
import { failures, type Measured, queryTable, summary, type SystemName, targets, TITLES } from "./results.ts";
import type { Session } from "./session.ts";
import { duckDbSession, startOurs } from "./statements.ts";

/** The systems, in the order in which they run. The first always runs, and gives the right rows. */
const SYSTEMS: Readonly<Record<SystemName, () => Promise<Session>>> = {
  duckdb2: () => Promise.resolve(duckDbSession(2)),
  duckdb1: () => Promise.resolve(duckDbSession(1)),
  ours: () => startOurs(),
  ours8: () => startOurs(8),
  daft: startDaft,
  dask: startDask,
};
const NAMES = Object.keys(SYSTEMS) as SystemName[];
const PEERS: readonly SystemName[] = ["dask", "daft"];
const WARM_UP_SCALE = 0.01;

const { text, on } = toolFlags(Deno.args, {
  scales: {
    type: "string",
    value: "N,…",
    help: "Scale factors; the data is kept in the user's cache [1,10]",
  },
  systems: {
    type: "string",
    value: "NAME,…",
    help: "Of ours, ours8 (eight partitions), dask, daft, duckdb1, duckdb2 [all; above scale 1: ours,dask]",
  },
  queries: { type: "string", value: "N,…", help: "Numbers of the queries [all 22]" },
  rounds: { type: "string", value: "N", help: "Measured runs of each query [1]" },
  timeout: { type: "string", value: "TIME", help: "Time limit of one run, except in DuckDB [60s]" },
  budget: { type: "string", value: "TIME", help: "After this time at a scale, a peer starts no query [3m]" },
  data: { type: "boolean", help: "Only generate the data [off]" },
  write: WRITE_FLAG,
});
const scales = (text["scales"] ?? "1,10").split(",").map((scale) => {
  if (Number(scale) >= WARM_UP_SCALE) return Number(scale);
  throw new UsageError(`--scales must be numbers of at least ${WARM_UP_SCALE}, got "${scale}"`);
});
const chosen = text["systems"]?.split(",").map((name) => choiceFrom("systems", name, NAMES));
const queries = text["queries"]?.split(",").map((number) => wholeNumber("queries", number, 1, 22)) ??
  Array.from({ length: 22 }, (_, i) => i + 1);
const rounds = wholeNumber("rounds", text["rounds"] ?? "1", 1, 100);
const timeoutMs = durationMs("timeout", text["timeout"] ?? "60s");
const budgetMs = durationMs("budget", text["budget"] ?? "3m");

const warmUp = await dataOf(WARM_UP_SCALE);
const all: Measured[] = [];
for (const scale of scales) {
  const data = await dataOf(scale);
  if (on["data"] === true) continue;
  await preload(data);
  const wanted = ["duckdb2", ...chosen ?? (scale > 1 ? ["ours", "dask"] : NAMES)];
  const plan = { queries, rounds, data, warmUp, timeoutMs, expected: new Map() };
  const measured: Measured = { scale, queries, systems: {} };
  for (const name of NAMES.filter((name) => wanted.includes(name))) {
    printLine(`\n== scale ${scale}: ${TITLES[name]}`);
    const limit = { budgetMs: PEERS.includes(name) ? budgetMs : Infinity };
    measured.systems[name] = await measure(SYSTEMS[name], { ...plan, ...limit });
  }
  printLine(`\n${queryTable(measured)}`);
  all.push(measured);
}

if (all.length > 0) {
  const pins = await Deno.readTextFile(new URL("requirements.lock", import.meta.url));
  const versions = [`${DUCKDB.name} ${DUCKDB.version}`, ...pins.match(/^(daft|ray)==.*/gm) ?? []];
  const report = `${versions.join(", ").replaceAll("==", " ")}. Rounds: ${rounds}. ` +
    `Dask and Daft have floats instead of decimals, and Daft has no TLS.\n\n${summary(all)}`;
  printLine(`\n${report}\n\n${all.flatMap(targets).join("\n")}`);
  for (const line of all.flatMap(failures)) {
    printLine(`FAILED ${line}`);
    Deno.exitCode = 1;
  }
  if (on["write"] === true) {
    await writeSection("tpch", report);
    await writeHeadlines();
  }
}

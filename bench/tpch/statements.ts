/** Runs the statements of TPC-H on this package and on DuckDB. */

import { readFileSync } from "node:fs";
import { cpuUsage } from "node:process";
import { sum } from "../../internal/sum.ts";
import { Client } from "../../mod.ts";
import { decodeEntry } from "../../scheduler/driver/recording_format.ts";
import { query, readParquet, type Row } from "../../table.ts";
import { overrideLimits } from "../../collections/table/graph/limits.ts";
import { cpuSeconds, family } from "../../tests/support/cpu.ts";
import { openReference } from "../../tests/support/table/reference.ts";
import { tpcBenchmark } from "../../tests/support/table/tpc.ts";
import { TPCH_TABLES, viewTpch } from "../../tests/support/table/tpch_data.ts";
import { makeCertificates, startCluster } from "../clusters.ts";
import { longestChain } from "./chain.ts";
import { clusterOptions, type Run, type Session } from "./session.ts";

const { queries: STATEMENTS } = await tpcBenchmark("tpch");

/**
 * Returns a statement. The sums of query 1 have more digits than a `number` holds, so `toArray` would refuse
 * them. The specification divides the fraction of query 11 by the scale.
 */
function statementOf(number: number, scale: number): string {
  const text = STATEMENTS.get(number) as string;
  if (number === 1) return text.replaceAll(" AS sum_", "::DOUBLE AS sum_");
  return number === 11 ? text.replace(/0\.00010*/, (0.0001 / scale).toFixed(10)) : text;
}

/** Times a query, and counts the CPU time of this process and of the processes `pids` with their children. */
async function timed(rowsOf: () => Promise<Row[]>, pids: readonly number[] = []): Promise<Run> {
  const cpu = (): number => {
    const { user, system } = cpuUsage();
    return (user + system) / 1e6 + sum(pids.flatMap(family), cpuSeconds);
  };
  const [before, start] = [cpu(), performance.now()];
  const rows = await rowsOf();
  return { wall: (performance.now() - start) / 1000, cpu: cpu() - before, rows: rows.map(Object.values) };
}

/** Returns a session that opens a new DuckDB for each query, which has no time limit. */
export function duckDbSession(threads: number): Session {
  return {
    async run(number, { exact, scale }) {
      using duckdb = await openReference(threads);
      await viewTpch(exact, duckdb);
      return await timed(() => duckdb.rows(statementOf(number, scale)));
    },
    async [Symbol.asyncDispose]() {},
  };
}

/**
 * Starts a cluster of this package, and a client.
 *
 * @param partitions Forces a number of partitions. With it, runs have their longest chain, for which the
 * scheduler records its events.
 */
export async function startOurs(partitions?: number): Promise<Session> {
  await using cleanup = new AsyncDisposableStack();
  const certificates = cleanup.use(await makeCertificates());
  const record = `${certificates.folder}/recording`;
  const options = { ...clusterOptions(certificates), ...partitions !== undefined && { record } };
  const cluster = cleanup.use(await startCluster({ kind: "deno", tables: true, ...options }));
  const client = cleanup.use(await Client.connect(cluster.address, { security: certificates.security }));
  const pids = [cluster.scheduler, ...cluster.workers].map(({ pid }) => pid);
  const stack = cleanup.move();
  return {
    async run(number, { exact, scale }, signal) {
      const statement = statementOf(number, scale);
      const names = TPCH_TABLES.filter((name) => new RegExp(`\\b${name}\\b`).test(statement));
      const rowsOf = (): Promise<Row[]> => {
        const tables = names.map((name) => [name, readParquet(client, `${exact}/${name}`)]);
        return query(client, statement, Object.fromEntries(tables)).toArray({ signal });
      };
      if (partitions === undefined) return await timed(rowsOf, pids);
      using _ = overrideLimits({ partitions });
      const { size } = await Deno.stat(record);
      const run = await timed(rowsOf, pids);
      // The scheduler may be writing a line at either end.
      const lines = readFileSync(record).toString("utf8", size - 1).split("\n").slice(1, -1);
      const stimuli = lines.map(decodeEntry).flatMap((entry) => "stimuli" in entry ? entry.stimuli : []);
      return { ...run, chain: longestChain(stimuli) };
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/**
 * Measures what open dashboards cost a scheduler: its CPU time per task with 0, 1 and 10 open pages, while
 * 100 simulated workers run short tasks. The three cases alternate.
 *
 * `deno task bench dashboard [--workers N] [--rate N] [--seconds N] [--rounds N]`
 */

import { wholeNumber } from "../cli/flags.ts";
import { setLogLevel } from "../runtime/config/logging.ts";
import { wait } from "../mod.ts";
import { cpuSeconds } from "../tests/support/cpu.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";
import { makeCertificates } from "./clusters.ts";
import { machine, quantile, today } from "./report.ts";
import { startSimulated } from "./simulated_cluster.ts";

/** Numbers of open pages to measure. */
const READERS = [0, 1, 10] as const;
/** Milliseconds between two submits. */
const PAUSE_MS = 50;

const { text } = toolFlags(Deno.args, {
  workers: { type: "string", value: "N", help: "Simulated workers [100]" },
  rate: { type: "string", value: "N", help: "Tasks a second, if the machine can [10000]" },
  seconds: { type: "string", value: "N", help: "Seconds of each measurement [10]" },
  rounds: { type: "string", value: "N", help: "Rounds [5]" },
});
const workers = wholeNumber("workers", text["workers"] ?? "100", 1, 1000);
const rate = wholeNumber("rate", text["rate"] ?? "10000", 20, 100_000);
const seconds = wholeNumber("seconds", text["seconds"] ?? "10", 1, 1000);
const rounds = wholeNumber("rounds", text["rounds"] ?? "5", 1, 100);

setLogLevel("distributed", "error");
await using certificates = await makeCertificates();
const fileOf = (name: string) => `${certificates.folder}/${name}`;
await using cluster = await startSimulated(workers, "tls", certificates, [
  "--dashboard-address",
  "127.0.0.1:0",
]);
const { scheduler, client } = cluster;
const [, dashboard = ""] = await scheduler.line(/dashboard at:\s+(\S+)/);

/**
 * Reads the dashboard's event stream, as a page does, until `signal` aborts. Returns the number of bytes
 * read.
 */
async function read(signal: AbortSignal): Promise<number> {
  const { port } = new URL(dashboard);
  const pem = (name: string) => Deno.readTextFileSync(fileOf(name));
  using conn = await Deno.connectTls({
    hostname: "127.0.0.1",
    port: Number(port),
    caCerts: [pem("ca.pem")],
    cert: pem("client.pem"),
    key: pem("client.key"),
    unsafelyDisableHostnameVerification: true,
  });
  signal.addEventListener("abort", () => conn.close());
  await conn.write(new TextEncoder().encode("GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  const buffer = new Uint8Array(65_536);
  let bytes = 0;
  try {
    for (let count = await conn.read(buffer); count !== null; count = await conn.read(buffer)) bytes += count;
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  return bytes;
}

/** Submits tasks at the configured rate, or as fast as the cluster finishes them. Returns their number. */
async function work(forSeconds: number): Promise<number> {
  const begin = performance.now();
  let done = 0;
  while (performance.now() - begin < forSeconds * 1000) {
    const next = new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    const numbers = Array.from({ length: rate * PAUSE_MS / 1000 }, () => Math.random());
    const futures = client.map((x: number) => x, numbers);
    await Promise.all([next, wait(futures)]);
    for (const future of futures) future.release();
    done += futures.length;
  }
  return done;
}

interface Seen {
  /** Microseconds of the scheduler's processor time per task. */
  readonly cost: number;
  /** Tasks a second. */
  readonly rate: number;
  /** Bytes a second for each reader. */
  readonly bytes: number;
}

async function measure(readers: number): Promise<Seen> {
  const end = new AbortController();
  const all = Array.from({ length: readers }, () => read(end.signal));
  await work(2); // reach a steady state
  const [cpu, begin] = [cpuSeconds(scheduler.pid), performance.now()];
  const done = await work(seconds);
  const [used, elapsed] = [cpuSeconds(scheduler.pid) - cpu, (performance.now() - begin) / 1000];
  end.abort();
  const bytes = (await Promise.all(all)).reduce((sum, one) => sum + one, 0);
  return { cost: 1e6 * used / done, rate: done / elapsed, bytes: bytes / Math.max(readers, 1) / elapsed };
}

await work(5); // warm up the JIT
const [load = 0] = Deno.loadavg();
const seen = new Map<number, Seen[]>(READERS.map((readers) => [readers, []]));
for (let round = 0; round < rounds; round++) {
  for (const readers of round % 2 === 0 ? READERS : READERS.toReversed()) {
    const one = await measure(readers);
    seen.get(readers)?.push(one);
    printLine(`${readers} readers: ${one.cost.toFixed(1)} µs a task, ${one.rate.toFixed(0)} tasks/s`);
  }
}
const costs = (readers: number) => (seen.get(readers) ?? []).map(({ cost }) => cost);
const rows = READERS.map((readers) => {
  const own = seen.get(readers) ?? [];
  const ratios = costs(readers).map((cost, round) => cost / (costs(0)[round] ?? NaN));
  const bytes = quantile(own.map((one) => one.bytes)) / 1000;
  return `| ${readers} | ${quantile(costs(readers)).toFixed(1)} µs | ${quantile(ratios).toFixed(2)} × | ` +
    `${Math.round(quantile(own.map((one) => one.rate))).toLocaleString("en")} | ${bytes.toFixed(0)} kB/s |`;
});
const result = [
  `${await machine()}; ${today()}. ${workers} simulated workers over \`tls\`; ${rounds} rounds of ` +
  `${seconds} s; load before: ${load.toFixed(2)}.`,
  "",
  "| open pages | scheduler's processor time per task | ratio, round by round | tasks/s | sent to each |",
  "|--:|--:|--:|--:|--:|",
  ...rows,
].join("\n");
printLine(`\n${result}`);

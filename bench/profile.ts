/**
 * Profiles the scheduler, a worker's main thread and the client, by function.
 *
 * `deno task bench profile [--workload "mapGather(10000)"] [--rounds N] [--protocol tls|tcp] [--top N]
 * [--memory|--inclusive]`; the workloads are those of `inspected_client.ts`.
 */

import { TestProcess } from "../tests/support/processes.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";
import { makeCertificates, startCluster } from "./clusters.ts";
import { Inspector } from "./inspector.ts";
import { quantile } from "./report.ts";

const { text, on } = toolFlags(Deno.args, {
  workload: { type: "string", value: "CALL", help: "What the client does [mapGather(10000)]" },
  rounds: { type: "string", value: "N", help: "How often, after as many to warm up [5]" },
  protocol: { type: "string", value: "tls|tcp", help: "Transport of all connections [tls]" },
  memory: { type: "boolean", help: "Show the memory that functions take, not their time" },
  inclusive: { type: "boolean", help: "Count the time of what functions call as theirs, too" },
  top: { type: "string", value: "N", help: "Functions to show of each process [25]" },
});
const workload = text["workload"] ?? "mapGather(10000)";
const rounds = Number(text["rounds"] ?? "5");
const top = Number(text["top"] ?? "25");
const protocol = text["protocol"] === "tcp" ? "tcp" : "tls";

await using stack = new AsyncDisposableStack();
const certificates = stack.use(await makeCertificates());
const cluster = stack.use(await startCluster({ kind: "deno", protocol, certificates, inspect: true }));
const client = stack.use(
  new TestProcess({ command: cluster.clientCommand("inspected_client.ts"), name: "client" }),
);
await client.line(/Ready/, { stream: "stdout" });
const inspectors: [string, Inspector][] = [];
for (const process of [client, cluster.scheduler, cluster.workers[0]]) {
  if (process === undefined) continue;
  inspectors.push([process.name, stack.use(await Inspector.attach(process))]);
}
const [[, inClient] = []] = inspectors;
const repeat = async (): Promise<number[]> => {
  const ms: number[] = [];
  for (let i = 0; i < rounds; i++) ms.push(await inClient?.evaluate<number>(`bench.${workload}`) ?? NaN);
  return ms;
};
await repeat();
const ofMemory = on["memory"] === true;
for (const [, inspector] of inspectors) {
  await (ofMemory ? inspector.startAllocations() : inspector.startProfile());
}
const ms = await repeat();
printLine(
  `${workload} over ${protocol}: ${quantile(ms).toFixed(1)} ms (median of ${rounds}, while profiled)`,
);
for (const [name, inspector] of inspectors) {
  printLine(`\n${name}`);
  const rows = ofMemory
    ? (await inspector.stopAllocations()).map(({ where, bytes }) =>
      [bytes / rounds / 1e3, "kB", where] as const
    )
    : (await inspector.stopProfile(on["inclusive"])).map(({ where, ms }) => [ms, "ms", where] as const);
  if (ofMemory) {
    printLine(`${rows.reduce((sum, [kB]) => sum + kB, 0).toFixed(1).padStart(9)} kB a round, of which`);
  }
  for (const [amount, unit, where] of rows.slice(0, top)) {
    printLine(`${amount.toFixed(1).padStart(9)} ${unit}  ${where}`);
  }
}

/**
 * Shuffles more data than two workers can hold, kills one of them halfway, and checks the result. Their
 * nannies enforce the memory limit. The data and the spill files are in a temporary folder. Needs Linux.
 *
 * `deno task bench bag-large [--size 4GB] [--job groupBy|join] [--memory-limit 500MiB] [--no-kill] [--write]`
 */

import { assertEquals } from "@std/assert";
import { type Bag, readNdjson } from "../../bag.ts";
import { parseBytes } from "../../internal/units.ts";
import { Client, closure, type ProgressReport } from "../../mod.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { printLine } from "../../tools/common/run.ts";
import { makeCertificates, startCluster } from "../clusters.ts";
import { WRITE_FLAG, writeSection } from "../report.ts";
import { LINE_BYTES, type Sale, saleOf, writeSales } from "./data.ts";

const GROUP_ROWS = 50;

/** Each job gives amounts that add up to those of all rows, and `NaN` for a wrong group or pair. */
const JOBS: Readonly<Record<string, (sales: Bag<Sale>, rows: number) => Bag<number>>> = {
  groupBy(sales, rows) {
    const groups = rows / GROUP_ROWS;
    return sales.groupBy(closure({ groups }, (sale) => sale.id % groups)).map(
      closure(
        { groups, GROUP_ROWS },
        ([key, group]) =>
          group.length === GROUP_ROWS && group.every(({ id }, i) => id === key + i * groups)
            ? group.reduce((sum, { amount }) => sum + amount, 0)
            : NaN,
      ),
    );
  },
  join: (sales) =>
    sales.join(sales.map(({ id, amount }) => ({ id, amount })), (sale) => sale.id, (other) => other.id)
      .map(([sale, other]) => sale.id === other.id ? other.amount : NaN),
};

const { text, on } = toolFlags(Deno.args, {
  size: { type: "string", value: "BYTES", help: "Size of the NDJSON file [4GB]" },
  job: { type: "string", value: "NAME", help: "groupBy in groups of 50 rows, or join with itself [groupBy]" },
  "memory-limit": { type: "string", value: "BYTES", help: "Memory limit of each worker [500MiB]" },
  kill: { type: "boolean", help: "Kill a worker when half of the tasks are done [on]" },
  write: WRITE_FLAG,
});
const job = JOBS[text["job"] ?? "groupBy"];
if (job === undefined) throw new Error(`--job must be one of ${Object.keys(JOBS).join(", ")}`);
const rows = GROUP_ROWS * Math.ceil(parseBytes(text["size"] ?? "4GB") / LINE_BYTES / GROUP_ROWS);

await using certificates = await makeCertificates();
const { folder } = certificates;
await writeSales(`${folder}/sales`, "ndjson", rows);
let expected = 0;
for (let id = 0; id < rows; id++) expected += saleOf(id).amount;

const memory = { limit: text["memory-limit"] ?? "500MiB", folder };
await using cluster = await startCluster({
  kind: "deno",
  protocol: "tls",
  certificates,
  nannies: true,
  memory,
});
await using client = await Client.connect(cluster.address, { security: certificates.security });

/** Returns the ids of the worker processes that are running now. */
const workerPids = async () => Object.values(await client.run(() => Deno.pid));
/** Returns the peak resident memory of a process in MiB. */
const peakOf = (pid: number) =>
  Math.round(Number(/VmHWM:\s*(\d+)/.exec(Deno.readTextFileSync(`/proc/${pid}/status`))?.[1]) / 1024);

const peaks: number[] = [];
let victim = on["kill"] === false ? undefined : (await workerPids())[0];
const start = performance.now();
const elapsed = () => `${((performance.now() - start) / 1000).toFixed(1)} s`;
function killHalfway({ done, all }: ProgressReport): void {
  if (victim === undefined || all === 1 || done < all / 2) return;
  peaks.push(peakOf(victim));
  Deno.kill(victim, "SIGKILL");
  victim = undefined;
  printLine(`killed a worker after ${elapsed()}, with ${done} of ${all} tasks done`);
}

const total = await job(readNdjson<Sale>(client, `${folder}/sales.ndjson`), rows)
  .reduce((sum, amount) => sum + amount, 0, (a, b) => a + b, { progress: killHalfway });
const time = elapsed();
assertEquals(total, expected);
for (const pid of await workerPids()) peaks.push(peakOf(pid));
const starts = cluster.workers.flatMap(({ stderr }) => stderr.match(/Registered to:/g) ?? []).length;
const megabytes = Math.round((await Deno.stat(`${folder}/sales.ndjson`)).size / 1e6);
const report =
  `${megabytes.toLocaleString("en")} MB on workers of ${memory.limit} took ${time}, with the right result. ` +
  `Restarts of workers: ${starts - 2}. Peak memory of a worker: ${Math.max(...peaks)} MiB.`;
printLine(report);
if (on["write"] === true) await writeSection("bag-large", report);

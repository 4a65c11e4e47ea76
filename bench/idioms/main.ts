/**
 * Compares common usage patterns (idioms) with Dask: many concurrent calls, locks, shared tables, errors and
 * spilling.
 *
 * `deno task bench idioms [--rounds N] [--only NAME] [--write]`
 */

import { wholeNumber } from "../../cli/flags/flags.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { pythonWithDask } from "../../tools/setup/python.ts";
import { printLine } from "../../tools/common/run.ts";
import { type Cluster, makeCertificates, printedBy, startCluster } from "../clusters.ts";
import { quantile, WRITE_FLAG, writeSection } from "../report.ts";

/**
 * An idiom's name in `client.ts` and `client.py`, optionally with `-fused`; its number of repetitions; and
 * its description.
 */
type Idiom = readonly [name: string, count: number, what: string, memoryLimit?: string];

/** The idioms to measure. An idiom with a memory limit gets its own clusters. */
const IDIOMS: readonly Idiom[] = [
  ["results", 500, "concurrent `result()` calls of 20 kB"],
  ["limited", 2000, "such calls, each with a timeout"],
  ["scatter", 300, "concurrent scatters of a number"],
  ["queue", 500, "concurrent queue puts, then gets"],
  ["lock", 100, "callers that wait for one lock"],
  ["cancel", 1000, "separate cancellations"],
  ["table", 1000, "lookup tasks on a scattered table of 20,000 entries"],
  ["columns", 200, "partial sums over four scattered columns of 20 MB"],
  ["join", 200, "joins of 1,000 rows with a scattered table of 50,000"],
  ["chunks", 200, "tasks with an argument of 1 MiB"],
  ["errors", 500, "tasks that fail"],
  ["records", 250_000, "records in one result"],
  ["rows", 20, "table pipelines (5,000 rows of 25 fields: create, extend, sum)"],
  ["nested", 200, "tasks that submit and await a task"],
  ["callers", 5000, "tasks from 100 loops that submit, await and release"],
  ["urgent", 30, "steps of a high-priority chain, beside a batch of 0.1 s tasks"],
  ["actors", 10, "actors, created concurrently"],
  ["crowd", 1000, "actors, created concurrently and kept"],
  ["actor", 500, "sequential actor calls"],
  ["weights", 100, "tasks that exchange 1 MB each way with an actor"],
  ["run", 100, "sequential `client.run` calls, after the first"],
  ["arrays", 100, "array pipelines (8 MB: create, increment three times, sum)", "4GiB"],
  ["uneven", 100, "array pipelines, lengths varying by 1 %", "4GiB"],
  ["callbacks", 100, "array pipelines, with `map` and `reduce` instead of loops", "4GiB"],
  ["texts", 100, "string pipelines (8 MB: create, upper-case, length)", "4GiB"],
  ["lines", 20, "line pipelines (8 MB: split into 100,000 lines, trim, count)", "4GiB"],
  ["rows-fused", 20, "table pipelines, fused"],
  ["arrays-fused", 100, "array pipelines, fused", "4GiB"],
  ["callbacks-fused", 100, "array pipelines with `map` and `reduce`, fused", "4GiB"],
  ["texts-fused", 100, "string pipelines, fused", "4GiB"],
  ["lines-fused", 20, "line pipelines, fused", "4GiB"],
  ["spill", 1200, "results of 1 MiB, mostly spilled and read back"],
  ["passes", 100, "arrays of 8 MB that exceed memory (create, sum, increment, sum)"],
];

const { text, on } = toolFlags(Deno.args, {
  rounds: { type: "string", value: "N", help: "Rounds of each idiom [3]" },
  only: { type: "string", value: "NAME", help: "Only this idiom" },
  write: WRITE_FLAG,
});
const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);

await using certificates = await makeCertificates();
const python = await pythonWithDask();
const common = { protocol: "tls", certificates, python, nannies: true } as const;

/** Starts a cluster of each kind, whose workers have this memory limit. */
async function startBoth(stack: AsyncDisposableStack, limit: string): Promise<[Cluster, Cluster]> {
  const options = { ...common, memory: { limit, folder: certificates.folder } };
  const theirs = stack.use(await startCluster({ kind: "python", ...options }));
  return [theirs, stack.use(await startCluster({ kind: "deno", ...options }))];
}

await using forAll = new AsyncDisposableStack();
const small = await startBoth(forAll, "500MiB");

const lines = ["| workload | Python Dask | this package | speed-up |", "|---|--:|--:|--:|"];
for (const [name, count, what, limit] of IDIOMS) {
  if (text["only"] !== undefined && text["only"] !== name) continue;
  await using forOne = new AsyncDisposableStack();
  const [theirs, ours] = limit === undefined ? small : await startBoth(forOne, limit);
  const seconds = (cluster: Cluster, program: string) =>
    printedBy<number>({ command: [...cluster.clientCommand(`idioms/${program}`), name, String(count)] });
  const [dask, here]: [number[], number[]] = [[], []];
  while (here.length < rounds) {
    dask.push(await seconds(theirs, "client.py"));
    here.push(await seconds(ours, "client.ts"));
  }
  const times = [dask, here].map((all) => `${Math.round(1000 * quantile(all)).toLocaleString("en")} ms`);
  const gain = quantile(dask) / quantile(here);
  const title = `${count.toLocaleString("en")} ${what}${limit === undefined ? "" : `; limit ${limit}`}`;
  const cells = [title, ...times, `${gain.toFixed(gain < 1 ? 2 : 1)}×`];
  lines.push(`| ${cells.join(" | ")} |`);
  printLine(lines.at(-1) ?? "");
}
if (on["write"] === true) await writeSection("idioms", [`Rounds: ${rounds}.`, "", ...lines].join("\n"));

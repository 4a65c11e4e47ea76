/**
 * Compares common usage patterns (idioms) with Dask: many concurrent calls, locks, shared tables, errors and
 * spilling. Prints a table, and writes it to `docs/performance.md`.
 *
 * `deno task bench idioms [--rounds N] [--only NAME] [--no-write]`
 *
 * @module
 */

import { wholeNumber } from "../../cli/flags.ts";
import { toolFlags } from "../../tools/flags.ts";
import { pythonWithDask } from "../../tools/interop.ts";
import { printLine } from "../../tools/run.ts";
import { type Cluster, makeCertificates, printedBy, startCluster } from "../clusters.ts";
import { machine, PAGE, quantile, replaceSection, today } from "../report.ts";

/**
 * An idiom's name in `client.ts` and `client.py`, optionally with `-fused`; its number of repetitions; and
 * its description.
 */
type Idiom = readonly [name: string, count: number, what: string, memoryLimit?: string];

/** The idioms to measure. An idiom with a memory limit gets its own clusters. */
const IDIOMS: readonly Idiom[] = [
  ["results", 500, "results of 20 kB, each asked for by itself, at once"],
  ["limited", 2000, "such results, each with a time-out of its own"],
  ["scatter", 300, "numbers, each scattered by itself, at once"],
  ["queue", 500, "items put into a queue at once, and taken at once"],
  ["lock", 100, "callers who wait for one lock"],
  ["cancel", 1000, "Futures, each cancelled by itself"],
  ["table", 1000, "tasks that look something up in a scattered table of 20,000 entries"],
  ["columns", 200, "tasks that each add up a part of a scattered table with four columns of 20 MB"],
  ["join", 200, "tasks that each join 1,000 rows with a scattered table of 50,000"],
  ["chunks", 200, "tasks that each have an argument of 1 MiB"],
  ["errors", 500, "tasks that fail"],
  ["records", 250_000, "records in one result"],
  ["rows", 20, "tables of 5,000 rows with 24 fields and a date, each made, extended and added up"],
  ["nested", 200, "tasks that each submit a task, and wait for it"],
  ["callers", 5000, "tasks of 100 callers, who each submit one, await it and release it"],
  ["urgent", 30, "steps of a chain with a high priority, beside a batch of tasks of 0.1 s"],
  ["actors", 10, "actors, made at once"],
  ["crowd", 1000, "actors, made at once and kept"],
  ["actor", 500, "calls of an actor, one after the other"],
  ["weights", 100, "tasks that each fetch 1 MB from an actor, and send it as much"],
  ["run", 100, "calls of `client.run`, one after the other, after the first"],
  ["arrays", 100, "arrays of 8 MB, each made, increased three times and added up", "4GiB"],
  ["uneven", 100, "such arrays, whose lengths differ by up to 1 %", "4GiB"],
  ["callbacks", 100, "such arrays of one length, here by `map` and `reduce` in place of loops", "4GiB"],
  ["texts", 100, "texts of 8 MB, each made, put in capitals and measured", "4GiB"],
  ["lines", 20, "such texts, each split into 100,000 lines, which are trimmed and counted", "4GiB"],
  ["rows-fused", 20, "tables of rows as above, with chains fused on both sides"],
  ["arrays-fused", 100, "arrays as above, fused", "4GiB"],
  ["callbacks-fused", 100, "arrays by `map` and `reduce`, fused", "4GiB"],
  ["texts-fused", 100, "texts as above, fused", "4GiB"],
  ["lines-fused", 20, "texts that are split into lines, fused", "4GiB"],
  ["spill", 1200, "results of 1 MiB, most of them written to disk and read again"],
  ["passes", 100, "arrays of 8 MB, too many for memory, all made, added up, increased and added up again"],
];

const { text, on } = toolFlags(Deno.args, {
  rounds: { type: "string", value: "N", help: "Rounds of each idiom [3]" },
  only: { type: "string", value: "NAME", help: "Only this idiom; writes nothing" },
  write: { type: "boolean", help: "Write the table to docs/performance.md [on]" },
});
const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);

await using certificates = await makeCertificates();
const python = await pythonWithDask();
const [loadBefore = 0] = Deno.loadavg();
const common = { protocol: "tls", certificates, python, nannies: true } as const;

/** Starts a cluster of each kind, whose workers have this memory limit. */
async function startBoth(stack: AsyncDisposableStack, limit: string): Promise<[Cluster, Cluster]> {
  const options = { ...common, memory: { limit, folder: certificates.folder } };
  const theirs = stack.use(await startCluster({ kind: "python", ...options }));
  return [theirs, stack.use(await startCluster({ kind: "deno", ...options }))];
}

await using forAll = new AsyncDisposableStack();
const small = await startBoth(forAll, "500MiB");

const lines = ["| what | Python Dask | here | better by |", "|---|--:|--:|--:|"];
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
if (text["only"] === undefined && on["write"] !== false) {
  const head = `${await machine()}; ${today()}. Medians of ${rounds}, in turn; load before: ${
    loadBefore.toFixed(2)
  }.`;
  await replaceSection(PAGE, "idioms", [head, "", ...lines].join("\n"));
  printLine("\nwritten to docs/performance.md");
}

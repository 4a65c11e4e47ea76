/**
 * Measures how speed scales with the number of tasks, bytes and workers, for this package and for Python's
 * Dask, over TLS.
 *
 * `deno task bench scaling [--rounds N]`
 */

import { wholeNumber } from "../cli/flags.ts";
import { pythonWithDask } from "../tools/suites/interop.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";
import { type Kind, makeCertificates } from "./clusters.ts";
import { bytes, empty, type Graph } from "./graphs/graph.ts";
import { GraphRunner, writeGraph } from "./graphs/runner.ts";
import { quantile } from "./report.ts";

const MIB = 2 ** 20;

/** Numbers of tasks and workers to measure. Dask skips the largest graph, which would take it minutes. */
const SIZES: Readonly<
  Record<Kind, { readonly tasks: readonly number[]; readonly workers: readonly number[] }>
> = {
  deno: { tasks: [10, 100, 1000, 10_000, 100_000], workers: [1, 2, 4, 8] },
  python: { tasks: [10, 100, 1000, 10_000], workers: [1, 2, 4, 8] },
};
const BYTES = [1, 4, 16, 64, 256].map((mib) => mib * MIB);
/** Number of tasks in the runs that vary the number of workers. */
const TASKS = 2000;
const NAMES: Readonly<Record<Kind, string>> = { python: "Python Dask", deno: "this package" };

const { text } = toolFlags(Deno.args, {
  rounds: { type: "string", value: "N", help: "How often each size runs, after once to warm up [3]" },
});
const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);

await using stack = new AsyncDisposableStack();
const folder = await Deno.makeTempDir();
stack.defer(() => Deno.remove(folder, { recursive: true }));
const certificates = stack.use(await makeCertificates());
const python = await pythonWithDask();

const start = (kind: Kind, nworkers: number) =>
  GraphRunner.start({ kind, protocol: "tls", certificates, python, nworkers });

async function median(runner: GraphRunner, graph: Graph): Promise<number> {
  const file = await writeGraph(folder, "graph", graph);
  const all: number[] = [];
  for (let round = 0; round <= rounds; round++) all.push((await runner.run(file)).seconds);
  return quantile(all.slice(1));
}

for (const kind of ["python", "deno"] as const) {
  const show = (what: string, rate: number, unit: string) =>
    printLine(`${NAMES[kind]}, ${what}: ${rate.toFixed(0)} ${unit}`);
  {
    await using runner = await start(kind, 2);
    for (const count of SIZES[kind].tasks) {
      show(`${count} empty tasks`, count / await median(runner, empty(count)), "tasks/s");
    }
    for (const count of BYTES) {
      show(`a result of ${count / MIB} MiB`, count / MIB / await median(runner, bytes(count)), "MiB/s");
    }
  }
  for (const nworkers of SIZES[kind].workers) {
    await using runner = await start(kind, nworkers);
    show(
      `${TASKS} empty tasks on ${nworkers} workers`,
      TASKS / await median(runner, empty(TASKS)),
      "tasks/s",
    );
  }
}

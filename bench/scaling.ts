/**
 * Measures how speed scales with the number of tasks, bytes and workers, for this package and for Python's
 * Dask, over TLS. Writes three plots to `docs/pictures/`.
 *
 * `deno task bench scaling [--rounds N]`
 *
 * @module
 */

import { wholeNumber } from "../cli/flags.ts";
import { pythonWithDask } from "../tools/interop.ts";
import { toolFlags } from "../tools/flags.ts";
import { printLine } from "../tools/run.ts";
import { type Kind, makeCertificates } from "./clusters.ts";
import { bytes, empty, type Graph } from "./graphs/graph.ts";
import { GraphRunner, writeGraph } from "./graphs/runner.ts";
import { type Line, type Plot, plotted } from "./plot.ts";
import { quantile } from "./report.ts";

const MIB = 2 ** 20;
const PICTURES = new URL("../docs/pictures/", import.meta.url);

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

const lines: Record<"tasks" | "bytes" | "workers", Line[]> = { tasks: [], bytes: [], workers: [] };
for (const kind of ["python", "deno"] as const) {
  const name = NAMES[kind];
  const points: Record<keyof typeof lines, [number, number][]> = { tasks: [], bytes: [], workers: [] };
  {
    await using runner = await start(kind, 2);
    for (const count of SIZES[kind].tasks) {
      points.tasks.push([count, count / await median(runner, empty(count))]);
    }
    for (const count of BYTES) {
      points.bytes.push([count / MIB, count / MIB / await median(runner, bytes(count))]);
    }
  }
  for (const nworkers of SIZES[kind].workers) {
    await using runner = await start(kind, nworkers);
    points.workers.push([nworkers, TASKS / await median(runner, empty(TASKS))]);
  }
  for (const [what, these] of Object.entries(points) as [keyof typeof lines, [number, number][]][]) {
    lines[what].push({ name, points: these });
    printLine(`${name}, ${what}: ${these.map(([x, y]) => `${x}: ${y.toFixed(0)}`).join(", ")}`);
  }
}

const plots: Readonly<Record<keyof typeof lines, Omit<Plot, "lines">>> = {
  tasks: { title: "Empty tasks over tls, two workers", x: "tasks", y: "tasks a second" },
  bytes: { title: "One result to the client over tls", x: "MiB", y: "MiB a second" },
  workers: { title: `${TASKS} empty tasks over tls, on this machine`, x: "workers", y: "tasks a second" },
};
await Deno.mkdir(PICTURES, { recursive: true });
for (const [what, plot] of Object.entries(plots) as [keyof typeof lines, Omit<Plot, "lines">][]) {
  await Deno.writeTextFile(
    new URL(`scaling-${what}.svg`, PICTURES),
    plotted({ ...plot, lines: lines[what] }),
  );
}
printLine("written to docs/pictures/");

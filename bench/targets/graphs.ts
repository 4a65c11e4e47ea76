/**
 * Targets for graphs. They all run on the same four clusters: of both kinds, over both schemes.
 *
 * @module
 */

import { type Protocol, PROTOCOLS } from "../clusters.ts";
import {
  Contest,
  daskBeside,
  type Entry,
  graphsTable,
  idealOf,
  rateOf,
  type Timing,
  workloadOf,
} from "../graphs/contest.ts";
import { functions } from "../graphs/functions.ts";
import { workloads } from "../graphs/graph.ts";
import { circumstances, PAGE, quantile, replaceSection } from "../report.ts";
import type { Rows, Setting } from "./family.ts";
import { faster, figure, type Line, overLinks, type Reading, smaller } from "./judge.ts";

/** Part of each graph that a trial runs. */
const QUICK_PART = 0.04;

/** Milliseconds for which sleeps are measured without a cluster. */
const SLEEP_ALONE_MS = 200;

/** Graphs of one shape beside Dask. */
interface Shape {
  /** The graph that runs over both schemes. */
  readonly name: string;
  /** Part of it that Dask runs: all would take it minutes, and its rate is much alike with fewer. */
  readonly daskPart: number;
  /** A larger one, which runs only here and over `tls`. */
  readonly large?: string;
  /** What the ratio should be. */
  readonly target: string;
  /** Judges tasks a second. */
  readonly read: (ours: number, dask: number) => Reading;
}

const times = (least: number) => ({
  target: least === 1 ? "never slower than Dask" : `≥ ${least}× Dask's tasks/s`,
  read: (ours: number, dask: number) => faster(ours, dask, "tasks/s", least),
});

/** Most tasks of shuffles take microseconds in both languages; those of bags and groups take longer. */
const SHAPES: Readonly<Record<string, Shape>> = {
  empty: { name: "empty-10k", daskPart: 0.1, large: "empty-100k", ...times(50) },
  merge: { name: "merge-10k", daskPart: 0.1, large: "merge-100k", ...times(50) },
  tree: { name: "tree-13", daskPart: 1 / 16, large: "tree-17", ...times(20) },
  chain: {
    name: "chain-1000",
    daskPart: 0.2,
    target: "≤ 1/20 of Dask's time per task",
    read: (ours, dask) => smaller(1000 / ours, 1000 / dask, "ms", 1 / 20),
  },
  shuffle: { name: "shuffle-60", daskPart: 0.25, ...times(20) },
  bag: { name: "bag-20", daskPart: 0.49, ...times(1) },
  groupby: { name: "groupby-30", daskPart: 1 / 3, ...times(1) },
  wordbag: { name: "wordbag-20", daskPart: 1, ...times(1) },
  // A row of its own: in turn with the small shuffle it would have V8 compile the code for that.
  "wide-shuffle": { name: "shuffle-150", daskPart: 0.04, ...times(20) },
};

/** Graphs beside Dask's, and beside the ideal time. Together they make the table of graphs. */
export function graphs(
  { isQuick, rounds, writes, python, certificates, loadBefore }: Setting,
  stack: AsyncDisposableStack,
): Rows {
  const contest = stack.use(new Contest(certificates, python));
  const all: Timing[] = [];
  const here = (name: string, protocol: Protocol): Entry => ({ name, kind: "deno", protocol, part: 1 });

  async function run(entries: readonly Entry[]): Promise<Timing[]> {
    const scaled = entries.map((entry) => ({ ...entry, part: entry.part * (isQuick ? QUICK_PART : 1) }));
    const timings = await contest.run(scaled, rounds);
    all.push(...timings);
    if (writes && Object.keys(workloads).every((name) => all.some((timing) => timing.name === name))) {
      const facts = `${await circumstances(python)} Medians of ${rounds}, in turn; load before: ` +
        `${loadBefore.toFixed(2)}. Where Dask ran fewer tasks, tasks a second are compared.`;
      await replaceSection(PAGE, "graphs", `${facts}\n\n${graphsTable(all)}`);
    }
    return timings;
  }

  async function besideDask({ name, daskPart, large, target, read }: Shape): Promise<Line[]> {
    const timings = await run([
      ...PROTOCOLS.flatMap((protocol): Entry[] => [
        here(name, protocol),
        { name, kind: "python", protocol, part: daskPart },
      ]),
      ...large === undefined ? [] : [here(large, "tls")],
    ]);
    const daskTasks = timings.find(({ kind }) => kind === "python")?.tasks ?? NaN;
    const note = daskPart === 1 ? "" : ` (Dask: ${figure(daskTasks)} tasks)`;
    return [name, ...large === undefined ? [] : [large]].map((graph) => ({
      what: workloadOf(graph).title + note,
      target,
      readings: readingsOf(graph, timings, (ours) => {
        const dask = daskBeside(ours, timings);
        return read(rateOf(ours), dask === undefined ? NaN : rateOf(dask));
      }),
    }));
  }

  async function besideIdeal(kind: "sleep" | "busy"): Promise<Line[]> {
    const names = [`${kind}-1`, `${kind}-10`];
    const timings = await run(names.flatMap((name) => PROTOCOLS.map((protocol) => here(name, protocol))));
    return names.map((name) => ({
      what: workloadOf(name).title + (kind === "sleep" ? sleepAlone(name) : ""),
      target: kind === "sleep" ? "≤ 1.1× the ideal time" : "none",
      readings: readingsOf(name, timings, (timing) => {
        const reading = smaller(quantile(timing.seconds), idealOf(timing), "s", 1.1);
        return kind === "sleep" ? reading : { value: reading.value, text: reading.text };
      }),
    }));
  }

  return {
    ...Object.fromEntries(Object.entries(SHAPES).map(([row, shape]) => [row, () => besideDask(shape)])),
    sleep: () => besideIdeal("sleep"),
    busy: () => besideIdeal("busy"),
  };
}

/** Says how much longer than it should the sleep of a workload takes here, without any cluster. */
function sleepAlone(name: string): string {
  const ms = 1000 * (workloadOf(name).taskSeconds ?? NaN);
  const count = SLEEP_ALONE_MS / ms;
  const start = performance.now();
  for (let i = 0; i < count; i++) functions.sleep(ms, i);
  return ` (the sleep alone: ${figure((performance.now() - start) / SLEEP_ALONE_MS)}×)`;
}

/** Returns the readings of a graph of this package, over the schemes that it ran over. */
function readingsOf(name: string, timings: readonly Timing[], read: (ours: Timing) => Reading): Reading[] {
  return timings.filter((timing) => timing.name === name && timing.kind === "deno")
    .flatMap((ours) => overLinks(() => read(ours), [ours.protocol]));
}

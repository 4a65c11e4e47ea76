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
  idealOf,
  rateOf,
  type Timing,
  workloadOf,
} from "../graphs/contest.ts";
import { functions } from "../graphs/functions.ts";
import { quantile } from "../report.ts";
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
  /** Part of it that Dask runs: up to 10,000 tasks, as its rate depends on the size. Default: all. */
  readonly daskPart?: number;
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
  empty: { name: "empty-10k", large: "empty-100k", ...times(50) },
  merge: { name: "merge-10k", large: "merge-100k", ...times(50) },
  tree: { name: "tree-13", daskPart: 0.5, large: "tree-17", ...times(20) },
  chain: {
    name: "chain-1000",
    target: "≤ 1/20 of Dask's time per task",
    read: (ours, dask) => smaller(1000 / ours, 1000 / dask, "ms", 1 / 20),
  },
  shuffle: { name: "shuffle-60", ...times(20) },
  bag: { name: "bag-20", ...times(1) },
  groupby: { name: "groupby-30", ...times(1) },
  wordbag: { name: "wordbag-20", ...times(1) },
  // A row of its own: in turn with the small shuffle it would have V8 compile the code for that.
  "wide-shuffle": { name: "shuffle-150", daskPart: 0.43, ...times(20) },
};

/** Graphs beside Dask's, and beside the ideal time. */
export function graphs(
  { isQuick, rounds, python, certificates }: Setting,
  stack: AsyncDisposableStack,
): Rows {
  const contest = stack.use(new Contest(certificates, python));
  const here = (name: string, protocol: Protocol): Entry => ({ name, kind: "deno", protocol, part: 1 });

  function run(entries: readonly Entry[]): Promise<Timing[]> {
    const scaled = entries.map((entry) => ({ ...entry, part: entry.part * (isQuick ? QUICK_PART : 1) }));
    return contest.run(scaled, rounds);
  }

  async function besideDask({ name, daskPart = 1, large, target, read }: Shape): Promise<Line[]> {
    const timings = await run([
      ...PROTOCOLS.flatMap((protocol): Entry[] => [
        here(name, protocol),
        { name, kind: "python", protocol, part: daskPart },
      ]),
      ...large === undefined ? [] : [here(large, "tls")],
    ]);
    const daskTasks = timings.find(({ kind }) => kind === "python")?.tasks ?? NaN;
    const note = ` (Dask: ${figure(daskTasks)} tasks)`;
    return [name, ...large === undefined ? [] : [large]].map((graph) => ({
      what: workloadOf(graph).title + (graph === name && daskPart === 1 ? "" : note),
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

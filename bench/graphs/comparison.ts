/**
 * Runs graphs alternately on clusters of this package and of Dask, checks the results, and tabulates the
 * times.
 */

import { equal } from "@std/assert";
import type { Certificates, Kind, Protocol } from "../clusters.ts";
import { quantile } from "../report.ts";
import { evaluate } from "./evaluate.ts";
import { empty, type Workload, workloads } from "./graph.ts";
import { GraphRunner, writeGraph } from "./runner.ts";

const WORKERS = 2;

/**
 * Number of warm-up tasks on a new cluster. V8 needs many to optimize the code; Python only has to import it.
 */
const WARM_UP: Readonly<Record<Kind, number>> = { deno: 10_000, python: 50 };

/** One graph to run on one kind of cluster. */
export interface Entry {
  /** Name of the workload. */
  readonly name: string;
  /** Package of the cluster. */
  readonly kind: Kind;
  /** The transport of the cluster. */
  readonly protocol: Protocol;
  /** Size of the graph, as a fraction of the workload's full number of tasks. */
  readonly part: number;
}

/** The measured times of an entry. */
export interface Timing extends Entry {
  /** Number of tasks in the graph. */
  readonly tasks: number;
  /** Seconds of each round. */
  readonly seconds: readonly number[];
}

/** Runs graphs on clusters that it starts on demand and reuses. Disposal kills the clusters. */
export class GraphComparison implements AsyncDisposable {
  readonly #certificates: Certificates;
  readonly #python: string;
  readonly #runners = new Map<string, GraphRunner>();

  /** Starts no cluster yet. Graph files are written to the folder of the certificates. */
  constructor(certificates: Certificates, python: string) {
    this.#certificates = certificates;
    this.#python = python;
  }

  /** Runs all entries in each of `rounds` rounds. Throws if a result is wrong. */
  async run(entries: readonly Entry[], rounds: number): Promise<Timing[]> {
    const all = [];
    for (const [i, entry] of entries.entries()) {
      const graph = workloadOf(entry.name).graph(entry.part);
      const file = await writeGraph(this.#certificates.folder, `graph-${i}`, graph);
      const timing = { ...entry, tasks: graph.tasks.length, seconds: [] as number[] };
      all.push({ timing, file, expected: evaluate(graph) });
    }
    try {
      for (let round = 0; round < rounds; round++) {
        for (const { timing, file, expected } of all) {
          const { name, kind, protocol } = timing;
          const runner = await this.#runner(kind, protocol);
          const { seconds, result } = await runner.run(file);
          if (!equal(result, expected)) throw new Error(`"${name}" has a wrong result: ${kind}, ${protocol}`);
          timing.seconds.push(seconds);
          await runner.settle();
          if (kind === "python") runner.pause();
        }
      }
    } catch (error) {
      await this[Symbol.asyncDispose](); // the next graph gets new clusters
      throw error;
    }
    return all.map(({ timing }) => timing);
  }

  async #runner(kind: Kind, protocol: Protocol): Promise<GraphRunner> {
    let runner = this.#runners.get(`${kind} ${protocol}`);
    if (runner === undefined) {
      const certificates = this.#certificates;
      runner = await GraphRunner.start({ kind, protocol, certificates, python: this.#python });
      this.#runners.set(`${kind} ${protocol}`, runner);
      await runner.run(await writeGraph(certificates.folder, "warm-up", empty(WARM_UP[kind])));
      await runner.settle();
    }
    return runner;
  }

  /** Kills all clusters. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const runner of this.#runners.values()) await runner[Symbol.asyncDispose]();
    this.#runners.clear();
  }
}

/** Returns the workload with the given name. */
function workloadOf(name: string): Workload {
  const workload = workloads[name];
  if (workload === undefined) throw new Error(`There is no graph "${name}"`);
  return workload;
}

/** Returns the median rate in tasks per second. */
function rateOf({ tasks, seconds }: Timing): number {
  return tasks / quantile(seconds);
}

/**
 * Returns the seconds that a graph would take without any overhead; NaN if its task duration is not fixed.
 */
function idealOf({ name, tasks }: Timing): number {
  return tasks * (workloadOf(name).taskSeconds ?? NaN) / WORKERS;
}

/** Returns Dask's timing over the same transport: for the same graph, or else for one of the same shape. */
function daskBeside(ours: Timing, timings: readonly Timing[]): Timing | undefined {
  // Graphs with different task durations count as different shapes.
  const shape = ({ name }: Timing) => `${name.split("-")[0]} ${workloadOf(name).taskSeconds}`;
  const theirs = timings.filter(({ kind, protocol }) => kind === "python" && protocol === ours.protocol);
  return theirs.find(({ name }) => name === ours.name) ?? theirs.find((one) => shape(one) === shape(ours));
}

/** Returns a table with a line for each graph and protocol. */
export function graphsTable(timings: readonly Timing[]): string {
  const lines = timings.filter(({ kind }) => kind === "deno").map((ours) => {
    const dask = daskBeside(ours, timings);
    const ideal = idealOf(ours);
    const cells = [
      workloadOf(ours.name).title,
      ours.tasks.toLocaleString("en"),
      ours.protocol,
      dask === undefined ? "" : shown(dask, ours.tasks),
      shown(ours, ours.tasks),
      dask === undefined ? "" : `${(rateOf(ours) / rateOf(dask)).toFixed(1)}×`,
      Number.isNaN(ideal) ? "" : `${(100 * ideal / quantile(ours.seconds)).toFixed(0)} %`,
    ];
    return `| ${cells.join(" | ")} |`;
  });
  return [
    "| graph | tasks | protocol | Python Dask | this package | speed-up | efficiency |",
    "|---|--:|---|--:|--:|--:|--:|",
    ...lines,
  ].join("\n");
}

function shown({ seconds, tasks }: Timing, usualTasks: number): string {
  const median = quantile(seconds);
  const time = median < 1 ? `${(1000 * median).toFixed(0)} ms` : `${median.toFixed(1)} s`;
  return tasks === usualTasks ? time : `${time} for ${tasks.toLocaleString("en")} tasks`;
}

/**
 * Processor time of each role for one task, and the time by the clock, of this tree and, in turn with it, of
 * another revision.
 *
 * `deno task bench:cpu [REV] [--workload NAME] [--protocol tls|tcp] [--rounds N]`; the workloads are those of
 * `workloads.ts`. Only for Linux.
 *
 * @module
 */

import { wholeNumber } from "../cli/flags.ts";
import { toolFlags } from "../tools/flags.ts";
import { say } from "../tools/run.ts";
import { type Certificates, makeCertificates, type Protocol } from "./clusters.ts";
import { quantile, type Sizes } from "./report.ts";
import { copyRevision, prepare, type Revision } from "./revisions.ts";
import { WorkloadRunner } from "./workload_runner.ts";

const TASKS = 10_000;
const sizes: Sizes = {
  rounds: 1,
  tasks: TASKS,
  leaves: 1024,
  submits: 500,
  calls: 1000,
  nbytes: 32 * 2 ** 20,
  transfers: 1,
};
/** Calls of one run of a workload, where it is not the number of tasks. */
const CALLS: Readonly<Record<string, number>> = { latency: 500, newFunction: 500, rpc: 1000, tree: 2047 };

/** Rounds until the code is compiled. */
const WARM_UP = 5;
/** Milliseconds within which 10,000 results are released. */
const RELEASE_MS = 150;

/** Microseconds of processor time that a process had so far, by kind of thread. */
function processorTime(pid: number): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { name: thread } of Deno.readDirSync(`/proc/${pid}/task`)) {
    const read = (file: string) => Deno.readTextFileSync(`/proc/${pid}/task/${thread}/${file}`);
    try {
      const kind = thread === String(pid) ? "main thread" : kindOf(read("comm").trim());
      const [nanoseconds = "0"] = read("schedstat").split(" ");
      sums.set(kind, (sums.get(kind) ?? 0) + Number(nanoseconds) / 1e3);
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error; // the thread has ended
    }
  }
  return sums;
}

function kindOf(thread: string): string {
  if (thread.startsWith("V8")) return "V8's helpers";
  return thread.startsWith("worker-") ? "executor" : "others";
}

/** A cluster to measure. */
interface Side {
  /** Scheme of all links. */
  readonly protocol: Protocol;
  /** Folder of its package. Default: this checkout. */
  readonly root?: URL;
}

/** What a cluster took for one call of a workload, in microseconds. */
interface Spent {
  /** Names of its processes, with the median processor time of each kind of thread. */
  readonly processes: readonly (readonly [name: string, threads: ReadonlyMap<string, number>])[];
  /** The sum of these. */
  readonly total: number;
  /** The time by the clock, in each round. */
  readonly lasted: readonly number[];
}

/** What is measured. */
interface Turns {
  /** Name of a workload. */
  readonly workload: string;
  /** Tasks of a map. */
  readonly tasks: number;
  /** Rounds that don't count. */
  readonly warmUp: number;
  /** Rounds that count. */
  readonly rounds: number;
  /** Certificates of the roles. */
  readonly certificates: Certificates;
}

/** Returns a copy of a revision that is ready to run. `stack` removes it. */
async function revisionToRun(revision: string, stack: AsyncDisposableStack): Promise<Revision> {
  const folder = await Deno.makeTempDir({ prefix: "distributed-revision-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const copy = await copyRevision(new URL("../", import.meta.url), new URL(`file://${folder}/`), revision);
  await prepare({ ...copy, benchmarks: [] });
  return copy;
}

/** Runs a workload on clusters in turn. Returns what each took. */
async function spentInTurn(sides: readonly Side[], turns: Turns): Promise<Spent[]> {
  const { workload, tasks, warmUp, rounds, certificates } = turns;
  const calls = CALLS[workload] ?? tasks;
  await using stack = new AsyncDisposableStack();
  const clusters = [];
  for (const side of sides) {
    const runner = stack.use(await WorkloadRunner.start({ ...side, certificates }, { ...sizes, tasks }));
    const spent = runner.processes.map(() => new Map<string, number[]>());
    clusters.push({ runner, spent, lasted: [] as number[] });
  }
  // Warm-up rounds take turns, too: a cluster that has been idle for longer is slower afterwards.
  for (let round = 0; round < warmUp; round++) {
    for (const { runner } of clusters) await runner.run(workload);
  }
  for (let round = 0; round < rounds; round++) {
    // The order changes, so that none always runs second.
    for (const { runner, spent, lasted } of round % 2 === 0 ? clusters : clusters.toReversed()) {
      const before = runner.processes.map(({ pid }) => processorTime(pid));
      const begin = performance.now();
      await runner.run(workload);
      lasted.push((performance.now() - begin) * 1e3 / calls);
      await untilReleased();
      for (const [i, { pid }] of runner.processes.entries()) {
        for (const [kind, now] of processorTime(pid)) {
          const all = spent[i]?.get(kind) ?? [];
          all.push((now - (before[i]?.get(kind) ?? 0)) / calls);
          spent[i]?.set(kind, all);
        }
      }
    }
  }
  return clusters.map(({ runner, spent, lasted }) => {
    const processes = runner.processes.map(({ name }, i) =>
      [name, new Map(Array.from(spent[i] ?? [], ([kind, all]) => [kind, quantile(all)]))] as const
    );
    return { processes, total: sumOf(processes.flatMap(([, threads]) => [...threads.values()])), lasted };
  });
}

/** Gives a cluster the time to release the results of a round: that is a part of what its tasks cost. */
function untilReleased(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, RELEASE_MS));
}

/** Adds numbers. */
function sumOf(values: Iterable<number>): number {
  return Iterator.from(values).reduce((sum, value) => sum + value, 0);
}

async function main(): Promise<void> {
  const { text, positional: [revision] } = toolFlags(Deno.args, {
    workload: { type: "string", value: "NAME", help: "What the client does [mapGather]" },
    protocol: { type: "string", value: "tls|tcp", help: "Scheme of all links [tls]" },
    rounds: { type: "string", value: "N", help: "How often [10]" },
  }, true);
  const workload = text["workload"] ?? "mapGather";
  const protocol = text["protocol"] === "tcp" ? "tcp" : "tls";
  const rounds = wholeNumber("rounds", text["rounds"] ?? "10", 1, 1000);

  await using stack = new AsyncDisposableStack();
  const certificates = stack.use(await makeCertificates());
  const trees = [
    ...revision === undefined ? [] : [await revisionToRun(revision, stack)],
    { title: "the working tree", root: new URL("../", import.meta.url) },
  ];
  const sides = trees.map(({ root }) => ({ protocol, root }) as const);
  const all = await spentInTurn(sides, { workload, tasks: TASKS, warmUp: WARM_UP, rounds, certificates });
  for (const [i, { processes, total, lasted }] of all.entries()) {
    const title = trees[i]?.title;
    say(`\n${title}: µs of processor time per call of ${workload} over ${protocol}, medians of ${rounds}`);
    for (const [name, threads] of processes) {
      const parts = [...threads].filter(([, us]) => us >= 0.1).map(([kind, us]) =>
        `${kind} ${us.toFixed(1)}`
      );
      say(`${sumOf(threads.values()).toFixed(1).padStart(9)}  ${name}: ${parts.join(", ")}`);
    }
    say(`${total.toFixed(1).padStart(9)}  all roles`);
    const wall = quantile(lasted);
    const cores = navigator.hardwareConcurrency;
    const busy = (100 * total / (wall * cores)).toFixed(0);
    say(`${wall.toFixed(1).padStart(9)}  by the clock: ${cores} cores were ${busy} % busy with it`);
  }
}

if (import.meta.main) await main();

/**
 * Targets for one role in its process: the scheduler under load and under Python's programs, and the event
 * loop of a worker.
 *
 * @module
 */

import { wait } from "../../mod.ts";
import type { Protocol } from "../clusters.ts";
import { loopDelays, type LoopRun } from "../loop_delay.ts";
import { processorTime, sumOf, untilReleased } from "../processor_time.ts";
import { PAGE, quantile, replaceSection } from "../report.ts";
import { gainOf, onBothSchedulers, schedulersTable, WORKLOADS } from "../schedulers.ts";
import { answersDuring } from "../silence.ts";
import { type SimulatedCluster, startSimulated } from "../simulated_cluster.ts";
import { overBoth, type Rows, type Setting } from "./family.ts";
import { atMost, figure, type Line, overLinks, smaller } from "./judge.ts";

/** Microseconds of a task: of the scheduler's process, and by the clock. */
type Cost = Readonly<Record<"processor" | "clock", number>>;

async function costOf({ scheduler, client }: SimulatedCluster, tasks: number): Promise<Cost> {
  const used = () => sumOf(processorTime(scheduler.pid).values());
  const numbers = Array.from({ length: tasks }, () => Math.random());
  const [before, start] = [used(), performance.now()];
  const futures = client.map((x: number) => x, numbers);
  await wait(futures);
  const clock = 1000 * (performance.now() - start) / tasks;
  if (futures.some(({ status }) => status !== "finished")) {
    throw new Error("A task of a simulated worker failed");
  }
  for (const future of futures) future.release();
  // Releases may take the scheduler seconds. This task ends only after them.
  using last = client.submit((x: number) => x, Math.random());
  await wait([last]);
  await untilReleased();
  return { processor: (used() - before) / tasks, clock };
}

async function sockets({ isQuick, rounds, certificates }: Setting): Promise<Line[]> {
  const [tasks, few, many] = isQuick ? [1000, 10, 50] : [10_000, 10, 1000];
  const warmUp = isQuick ? 1 : 3;
  const all = await overBoth(1, async (protocol) => {
    await using small = await startSimulated(few, protocol, certificates);
    await using large = await startSimulated(many, protocol, certificates);
    const costs = [];
    for (let round = 0; round < warmUp + rounds; round++) {
      costs.push({ few: await costOf(small, tasks), many: await costOf(large, tasks) });
    }
    return costs.slice(warmUp);
  });
  const us = (link: Protocol, workers: "few" | "many", by: keyof Cost) =>
    quantile(all[link].flat().map((round) => round[workers][by]));
  return [{
    what: `scheduler's process with ${few} workers that answer at once, by its processor time`,
    target: "≥ 50,000 tasks/s",
    readings: overLinks((link) => {
      const value = 1e6 / us(link, "few", "processor");
      const text = `${figure(value)} tasks/s (by the clock ${figure(1e6 / us(link, "few", "clock"))})`;
      return { value, text, isReached: value >= 50_000 };
    }),
  }, {
    what: `its processor time per task with ${figure(many)} workers`,
    target: `≤ 2× that with ${few}`,
    readings: overLinks((link) =>
      smaller(us(link, "many", "processor"), us(link, "few", "processor"), "µs", 2)
    ),
  }];
}

async function zeroWorker({ isQuick, rounds, certificates }: Setting): Promise<Line[]> {
  const [few, many, graphs] = isQuick ? [500, 5000, 1] : [10_000, 1_000_000, 10];
  const costs = { small: [] as number[], large: [] as number[] };
  for (let round = 0; round < rounds; round++) {
    // A new one each time, or small graphs would pay for the garbage of the large one before them.
    await using cluster = await startSimulated(10, "tls", certificates);
    const small = [];
    while (small.length < 2 * graphs) small.push((await costOf(cluster, few)).processor);
    costs.small.push(sumOf(small.slice(graphs)) / graphs); // the first half has V8 compile the code
    await costOf(cluster, many); // the next one pays for its garbage, as small graphs do for each other's
    costs.large.push((await costOf(cluster, many)).processor);
  }
  return [{
    what: `scheduler's process with 10 workers that answer at once, its time per task among ${figure(many)}`,
    target: `≤ 1.15× that among ${figure(few)}`,
    readings: overLinks(() => smaller(quantile(costs.large), quantile(costs.small), "µs", 1.15), ["tls"]),
  }];
}

async function silence({ isQuick, rounds, certificates }: Setting): Promise<Line[]> {
  const tasks = isQuick ? 10_000 : 300_000;
  const longest = await overBoth(rounds, async (protocol) => {
    const { answers } = await answersDuring("announce", tasks, protocol, certificates);
    return quantile(answers.map(({ asked, came }) => came - asked), 1);
  });
  return [{
    what: `longest wait for the scheduler while a graph of ${figure(tasks)} arrives`,
    target: "≤ 100 ms",
    readings: overLinks((link) => atMost(quantile(longest[link]), " ms", 100)),
  }];
}

async function underPython(setting: Setting): Promise<Line[]> {
  const { isQuick, rounds, writes, fillsTables, certificates, python, loadBefore } = setting;
  const tasks = isQuick ? 64 : 1024; // a tree has a power of two
  const judged = ["merge", "tree"];
  const all = await overBoth(1, async (protocol) => {
    const isForTable = fillsTables && protocol === "tls";
    const trial = { names: isForTable ? WORKLOADS : judged, tasks, rounds, protocol, certificates, python };
    const measured = await onBothSchedulers(trial);
    if (writes && isForTable) {
      await replaceSection(PAGE, "schedulers", await schedulersTable(measured, trial, loadBefore));
    }
    return measured;
  });
  return judged.map((name) => ({
    what: `Python's client and workers on this scheduler, ${name} of ${figure(tasks)} tasks`,
    target: "≥ 2× Dask's own scheduler",
    readings: overLinks((link) => {
      const both = all[link][0]?.[name] ?? [[], []];
      const value = gainOf(both);
      const [dask, ours] = both.map((seconds) => figure(tasks / quantile(seconds)));
      return { value, text: `${figure(value)}× (${ours} against ${dask} tasks/s)`, isReached: value >= 2 };
    }),
  }));
}

async function loop({ isQuick, rounds, certificates }: Setting): Promise<Line[]> {
  const keys = isQuick ? 10_000 : 100_000;
  const runs: LoopRun[] = [];
  while (runs.length < rounds) runs.push(await loopDelays(keys, 500, certificates));
  const spilled = quantile(runs.map((run) => run.spilled));
  const seconds = quantile(runs.map((run) => run.filling.seconds));
  const late = (phase: "filling" | "working") =>
    overLinks(() => atMost(quantile(runs.map((run) => run[phase].late["p99.9"])), " ms", 20), ["tls"]);
  return [{
    what: `delay of a worker's event loop while it makes ${figure(keys)} results in ${figure(seconds)} s, ` +
      `${figure(spilled)} MiB of them for the disk, p99.9`,
    target: "≤ 20 ms",
    readings: late("filling"),
  }, {
    what: "the same while it runs tasks of 1 ms on them",
    target: "≤ 20 ms",
    readings: late("working"),
  }];
}

/** Rows that each have clusters of their own. */
export function roles(setting: Setting): Rows {
  return {
    "sockets": () => sockets(setting),
    "silence": () => silence(setting),
    "python": () => underPython(setting),
    "loop": () => loop(setting),
    "zero-worker": () => zeroWorker(setting), // late: it leaves this process with a large heap
  };
}

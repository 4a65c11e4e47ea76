/**
 * Targets for the scheduler's state machine alone, which runs in this process.
 *
 * @module
 */

import { printedBy } from "../clusters.ts";
import { bytesOfTask, WarmScheduler } from "../core.ts";
import { quantile } from "../report.ts";
import type { Rows, Setting } from "./family.ts";
import { figure, type Line, smaller } from "./judge.ts";

function core({ isQuick, rounds }: Setting): Line[] {
  collectGarbage(); // of earlier rows
  const graphs = isQuick ? 1 : 10;
  const shapes = [["independent tasks", 1, 150_000], ["chains of ten", 10, 100_000]] as const;
  return shapes.flatMap(([shape, chain, least]) =>
    [10, 1000].map((workers) => {
      const scheduler = new WarmScheduler(workers, chain, graphs);
      const value = 1 / quantile(Array.from({ length: rounds }, () => scheduler.small(graphs)));
      return {
        what: `scheduler's state machine, ${shape}, ${figure(workers)} workers`,
        target: `≥ ${figure(least)} tasks/s`,
        readings: [{ value, text: `${figure(value)} tasks/s`, isReached: value >= least }],
      };
    })
  );
}

function growth({ isQuick, rounds }: Setting): Line[] {
  const [tasks, graphs] = isQuick ? [30_000, 3] : [1_000_000, 30];
  const all = Array.from({ length: rounds }, () => {
    collectGarbage(); // or small graphs would pay for the large one before them
    const scheduler = new WarmScheduler(10, 1, isQuick ? 1 : 5);
    return { small: scheduler.small(graphs), large: scheduler.graph(tasks).task };
  });
  const us = (size: "small" | "large") => 1e6 * quantile(all.map((one) => one[size]));
  return [{
    what: `state machine with 10 workers that answer at once, cost per task among ${figure(tasks)}`,
    target: "≤ 1.15× that among 10,000",
    readings: [smaller(us("large"), us("small"), "µs", 1.15)],
  }];
}

async function memory({ python }: Setting): Promise<Line[]> {
  const dask = await printedBy<number>({
    command: [python, new URL("../task_memory.py", import.meta.url).pathname],
  });
  return [{
    what: "a queued task in the scheduler, without its arguments",
    target: "≤ 1/3 of Dask's",
    readings: [smaller(bytesOfTask(collectGarbage), dask, "bytes", 1 / 3)],
  }];
}

function collectGarbage(): void {
  const { gc } = globalThis as { gc?: () => void };
  if (gc === undefined) throw new Error("Garbage can't be collected; run with --v8-flags=--expose-gc");
  gc();
}

/** Rates, their change with the size of a graph, and memory. */
export function stateMachine(setting: Setting): Rows {
  return {
    core: () => Promise.try(core, setting),
    growth: () => Promise.try(growth, setting),
    memory: () => memory(setting),
  };
}

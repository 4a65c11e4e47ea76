/** The workloads by which placement is judged. Durations are in seconds, and sizes in bytes. */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { Job, type Scenario } from "./job.ts";

const KB = 1e3;
const MB = 1e6;

function times<T>(length: number, make: (i: number) => T): T[] {
  return Array.from({ length }, (_, i) => make(i));
}

/** Adds a reduction tree over `level`, and returns its root. */
function tree(job: Job, level: readonly Key[], fanIn: number, seconds: number, nbytes: number): Key[] {
  const next = times(
    Math.ceil(level.length / fanIn),
    (i) => job.task("sum", seconds, nbytes, level.slice(i * fanIn, (i + 1) * fanIn)),
  );
  return next.length === 1 ? next : tree(job, next, fanIn, seconds, nbytes);
}

/** Runs steps in which each block needs its previous value and those of its two neighbours. */
function stencil(job: Job, blocks: number, steps: number, seconds: number, nbytes: number): void {
  let row = times(blocks, () => job.task("load", seconds, nbytes));
  for (let step = 0; step < steps; step++) {
    const previous = row;
    row = times(blocks, (i) => job.task("step", seconds, nbytes, previous.slice(Math.max(i - 1, 0), i + 2)));
  }
  job.compute(row);
}

/** Runs rounds in which `width` tasks take one model, and one task combines their results. */
function forkJoin(job: Job, width: number, seconds: number, modelBytes: number): void {
  let model = job.task("combine", 0.001, modelBytes);
  for (let round = 0; round < 10; round++) {
    model = job.task("combine", 0.001, modelBytes, times(width, () => job.task("fit", seconds, KB, [model])));
  }
  job.compute([model]);
}

/** Starts tasks of a second that keep all threads busy, after `stragglers` tasks of a minute. */
function startBatch(job: Job, stragglers = 0): void {
  job.submit(times(800, (i) => job.task("batch", i < stragglers ? 60 : 1, KB)));
  job.sleep(3.5);
  job.startClock();
}

/** The scenarios, by name. */
export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "map, 5 ms": {
    workers: 2,
    threads: 1,
    run: (job) => job.compute(times(400, () => job.task("f", 0.005, 10 * KB))),
  },
  "map, 0.1 ms": {
    workers: 1000,
    threads: 1,
    run(job): void {
      job.compute([job.task("f", 0.0001, KB)]);
      job.compute(times(5000, () => job.task("f", 0.0001, KB)));
    },
  },
  "map and tree, 1 s": {
    workers: 1000,
    threads: 1,
    run: (job) => job.compute(tree(job, times(3000, () => job.task("load", 1, MB)), 8, 0.1, MB)),
  },
  "tree, small results": {
    workers: 16,
    threads: 2,
    run: (job) => job.compute(tree(job, times(1024, () => job.task("load", 0.001, KB)), 2, 0.001, KB)),
  },
  "tree, large results": {
    workers: 4,
    threads: 2,
    run: (job) => job.compute(tree(job, times(160, () => job.task("load", 0.1, 2 * MB)), 2, 0.01, 2 * MB)),
  },
  "pairs of blocks": {
    workers: 4,
    threads: 2,
    run(job): void {
      const [left, right] = ["a", "b"].map((name) => times(100, () => job.task(name, 0.06, 2 * MB)));
      job.compute(times(100, (i) => job.task("dot", 0.02, KB, [left?.[i], right?.[i]] as Key[])));
    },
  },
  "chains": {
    workers: 8,
    threads: 2,
    run(job): void {
      let heads = times(24, () => job.task("load", 0.005, MB));
      for (let i = 0; i < 30; i++) heads = heads.map((head) => job.task("step", 0.005, MB, [head]));
      job.compute(heads);
    },
  },
  "fold": {
    workers: 4,
    threads: 2,
    run(job): void {
      const parts = times(200, () => job.task("load", 0.1, MB));
      job.compute([parts.reduce((sum, part) => job.task("add", 0.001, MB, [sum, part]))]);
    },
  },
  "shuffle": {
    workers: 8,
    threads: 2,
    run(job): void {
      const blocks = times(24, () => job.task("load", 0.1, 6 * MB));
      const pieces = blocks.map((block) => times(24, () => job.task("split", 0.002, 250 * KB, [block])));
      job.compute(times(24, (i) => job.task("merge", 0.1, 6 * MB, pieces.map((row) => row[i] as Key))));
    },
  },
  "stencil": { workers: 8, threads: 2, run: (job) => stencil(job, 48, 10, 0.1, MB) },
  "wavefront": {
    workers: 4,
    threads: 2,
    run(job): void {
      const row: Key[] = [];
      for (let i = 0; i < 20 * 20; i++) {
        const column = i % 20;
        row[column] = job.task("cell", 0.01, 10 * KB, row.slice(Math.max(column - 1, 0), column + 1));
      }
      job.compute(row.slice(-1));
    },
  },
  "fork and join, 2 ms": { workers: 4, threads: 2, run: (job) => forkJoin(job, 16, 0.002, 10 * KB) },
  "fork and join, 200 ms": { workers: 32, threads: 2, run: (job) => forkJoin(job, 64, 0.2, MB) },
  "rounds over kept blocks": {
    workers: 8,
    threads: 2,
    run(job): void {
      const blocks = job.compute(times(64, () => job.task("load", 0.06, MB)));
      for (let round = 0; round < 10; round++) {
        job.release(job.compute(blocks.map((block) => job.task("scan", 0.05, KB, [block]))));
      }
    },
  },
  "all pairs": {
    workers: 32,
    threads: 1,
    run(job): void {
      const blocks = job.compute(times(16, () => job.task("load", 0.05, MB)));
      job.compute(blocks.flatMap((a) => blocks.map((b) => job.task("compare", 0.1, KB, [a, b]))));
    },
  },
  "inputs on one worker": {
    workers: 8,
    threads: 2,
    run(job): void {
      const workers = [...job.cluster.workers.keys().take(1)];
      const blocks = job.compute(times(64, () => job.task("load", 0.001, 5 * MB)), { workers });
      job.compute(blocks.map((block) => job.task("f", 0.5, KB, [block])));
    },
  },
  "rounds over blocks on one worker": {
    workers: 4,
    threads: 1,
    run(job): void {
      const workers = [...job.cluster.workers.keys().take(1)];
      const blocks = job.compute(times(4, () => job.task("load", 0.001, 2 * MB)), { workers });
      for (let round = 0; round < 20; round++) {
        job.release(job.compute(blocks.map((block) => job.task("scan", 0.1, KB, [block]))));
      }
    },
  },
  "stragglers": {
    workers: 8,
    threads: 1,
    run: (job) => job.compute(times(1000, (i) => job.task("f", i % 200 === 50 ? 2 : 0.01, KB))),
  },
  "workers join": {
    workers: 2,
    threads: 2,
    run(job): void {
      const blocks = job.compute(times(100, () => job.task("load", 0.001, MB)));
      const results = job.submit(blocks.map((block) => job.task("f", 0.3, KB, [block])));
      job.sleep(1);
      times(14, () => job.cluster.addWorker(2));
      job.wait(results);
    },
  },
  "urgent branches": {
    workers: 8,
    threads: 1,
    run(job): void {
      startBatch(job);
      for (let round = 0; round < 3; round++) {
        const root = job.task("query", 1, 100 * KB);
        job.compute(times(8, () => job.task("query", 1, KB, [root])), { priority: 1 });
      }
    },
  },
  "urgent behind stragglers": {
    workers: 8,
    threads: 1,
    run(job): void {
      startBatch(job, 4);
      for (const count of [8, 40, 8]) {
        job.compute(times(count, () => job.task("query", 0.1, KB)), { priority: 1 });
      }
    },
  },
  "later steps are urgent": {
    workers: 4,
    threads: 2,
    run(job): void {
      let level = job.submit(times(200, () => job.task("load", 0.1, 4 * MB)));
      for (const priority of [1, 2]) {
        const inputs = level;
        const nbytes = priority === 1 ? 4 * MB : KB;
        level = job.submit(inputs.map((input) => job.task(`step${priority}`, 0.1, nbytes, [input])), {
          priority,
        });
        job.release(inputs);
      }
      job.wait(level);
    },
  },
  "resources": {
    workers: 2,
    threads: 8,
    run(job): void {
      for (const GPU of [1, 1, 2, 4]) job.cluster.addWorker(8, { GPU });
      const model = job.compute([job.task("load", 0.1, 10 * MB)], { resources: { GPU: 1 } });
      job.compute(times(64, () => job.task("infer", 0.5, KB, model)), { resources: { GPU: 1 } });
    },
  },
  "two clients": {
    workers: 8,
    threads: 1,
    run(job): void {
      const other = new Job(job.cluster, "other", 0);
      const blocks = other.compute(times(8, () => other.task("load", 0.1, MB)));
      other.submit(times(800, (i) => other.task("step", 0.2, KB, [blocks[i % 8] as Key])));
      job.sleep(1);
      job.startClock();
      job.compute(times(48, () => job.task("f", 0.1, KB)));
    },
  },
  "slow network, stencil": {
    workers: 8,
    threads: 2,
    network: { latency: 0.01, bandwidth: 10e6 },
    run: (job) => stencil(job, 48, 10, 0.1, MB),
  },
  "slow network, fork and join": {
    workers: 8,
    threads: 2,
    network: { latency: 0.01, bandwidth: 10e6 },
    run: (job) => forkJoin(job, 16, 0.1, MB),
  },
};

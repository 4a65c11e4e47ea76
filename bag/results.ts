/**
 * Runs the last stage of a Bag, for the results that are more than one graph.
 *
 * @module
 */

import type { Future } from "../client/futures/future.ts";
import { type Delayed, isDelayed } from "../client/submit/delayed.ts";
import { delayedIn } from "../client/submit/graph.ts";
import { replaceHandles } from "../client/submit/nested_futures.ts";
import type { Part, Sink } from "./formats/format.ts";
import type { Job } from "./job.ts";
import { type LaterPiece, passes, passFunction, type Stage } from "./stages.ts";
import { taskFunction } from "./task_functions.ts";
import type { Output, Partition, Piece } from "./tasks/pass.ts";
import { toBytes } from "./tasks/pieces.ts";

/** What a Bag has written. */
export interface Written {
  /** Paths or URLs of the parts, in the order of the rows. */
  readonly files: string[];
  /** Number of rows in all parts. */
  readonly rows: number;
}

/**
 * Yields the rows of each partition, in order. It computes one partition at first, and twice as many ahead
 * after each, so that a loop that ends early has wasted little.
 *
 * @param limit Maximum number of rows per partition.
 * @param ahead Maximum number of partitions that are submitted and not yet yielded.
 */
export async function* partitionRows(
  job: Job,
  stage: Stage,
  limit: number,
  ahead: number,
): AsyncGenerator<unknown[]> {
  const { partitions } = stage;
  // Hold the inputs of all partitions, or each graph below would repeat the shuffle that makes them.
  const inputs = [...delayedIn(partitions)];
  const held = new Map<unknown, Future<unknown>>(job.submit(inputs).map((future, i) => [inputs[i], future]));
  const pass = passFunction<Output<unknown[]>>(job, stage, "rows", { kind: "rows", limit });
  const taskAt = (index: number) =>
    pass(
      replaceHandles(partitions[index], isDelayed, (task) => held.get(task)) as Partition<LaterPiece>,
      index,
    );
  const pending: Future<Output<unknown[]>>[] = [];
  for (let done = 0; done < partitions.length; done++) {
    const end = Math.min(partitions.length, done + Math.min(ahead, 2 ** done));
    while (done + pending.length < end) pending.push(job.submit([taskAt(done + pending.length)])[0] as never);
    for (const output of await job.fetch(pending.splice(0, 1))) yield job.valueOf(output);
  }
}

/** Computes the partitions of a stage, and returns their Futures, which the caller must release. */
export async function persistedPieces(job: Job, stage: Stage): Promise<Future<Piece>[]> {
  const futures = job.submit(passes<Piece>(job, stage, "persist", { kind: "piece" }));
  await job.finish(futures);
  job.disown(futures);
  return futures;
}

/**
 * Returns a task for each part. They are impure, because the files may have been deleted since the last job.
 * So with a cache, the user's functions run in tasks of their own, whose rows are stored.
 */
function writeTasks(job: Job, stage: Stage, sink: Sink): Delayed<Output<Part>>[] {
  const [end, options] = [{ kind: "write", sink }, { pure: false }] as const;
  if (!job.isCached) return passes(job, stage, "write", end, options);
  const shared = { start: { kind: "rows" }, steps: [], end } as const;
  const write = taskFunction("runPass", { name: "write", shared, options });
  return passes<Piece>(job, stage, "rows", { kind: "piece" })
    .map((piece, index) => write({ pieces: [piece], index }) as Delayed<Output<Part>>);
}

/** Writes a part for each partition, and then deletes the other parts in the folder. */
export async function writeParts(job: Job, stage: Stage, sink: Sink): Promise<Written> {
  const options = { pure: false };
  // A worker checks the folder, because its links and working directory may differ from the client's.
  const inputs = toBytes([...new Set(job.splits.values().map(({ file }) => file.url))], "inputs");
  await job.runQuietly(taskFunction("checkFolder", { name: "checkFolder", shared: sink, options })(inputs));
  const outputs = await job.run(writeTasks(job, stage, sink));
  const parts = outputs.map((output) => job.valueOf(output));
  await job.runQuietly(taskFunction("cleanFolder", { name: "removeOldParts", shared: sink, options })(parts));
  return {
    files: parts.flatMap(({ url }) => url ?? []),
    rows: parts.reduce((sum, { rows }) => sum + rows, 0),
  };
}

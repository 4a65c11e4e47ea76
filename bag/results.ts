/** Runs the last stage of a Bag, for the results that are more than one graph. */

import type { Future } from "../client/futures/future.ts";
import { isDelayed } from "../client/graph/delayed.ts";
import { delayedIn } from "../client/graph/graph.ts";
import { replaceHandles } from "../client/submit/nested_futures.ts";
import type { Job } from "../collection/job.ts";
import type { LaterPiece } from "../collection/shuffle.ts";
import { inBlocks, passes, passFunction, type Stage } from "./stages.ts";
import type { Output, Piece } from "../collection/tasks/contract.ts";
import type { Partition } from "./tasks/pass.ts";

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
  const taskOf = (partition: Partition<LaterPiece>, index: number) =>
    pass(replaceHandles(partition, isDelayed, (task) => held.get(task)) as Partition<LaterPiece>, index);
  const pending: Future<Output<unknown[]>>[] = [];
  let done = 0;
  const nextRows = async () => job.valueOf((await job.fetch(pending.splice(0, 1)))[0] as Output<unknown[]>);
  for (const partition of partitions) {
    // Files are cut as the loop nears them. If that fails, so does the pass, when it is its turn.
    const whole = { ...stage, partitions: [partition] };
    const blocks = limit < Infinity ? whole : await inBlocks(job, whole).catch(() => whole);
    for (const block of blocks.partitions) {
      pending.push(job.submit([taskOf(block, done + pending.length)])[0] as never);
      for (; pending.length >= Math.min(ahead, 2 ** done); done++) yield await nextRows();
    }
  }
  while (pending.length > 0) yield await nextRows();
}

/** Computes the partitions of a stage, and returns their Futures, which the caller must release. */
export async function persistedPieces(job: Job, stage: Stage): Promise<Future<Piece>[]> {
  const futures = job.submit(passes<Piece>(job, stage, "persist", { kind: "piece" }));
  await job.finish(futures);
  job.disown(futures);
  return futures;
}

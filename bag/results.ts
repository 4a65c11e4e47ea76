/**
 * Runs the last stage of a Bag, for the results that are more than one graph.
 *
 * @module
 */

import type { Future } from "../client/futures/future.ts";
import { isDelayed } from "../client/submit/delayed.ts";
import { delayedIn } from "../client/submit/graph.ts";
import { replaceHandles } from "../client/submit/nested_futures.ts";
import type { Job } from "./job.ts";
import { type LaterPiece, passes, passFunction, type Stage } from "./stages.ts";
import type { Output, Partition, Piece } from "./tasks/pass.ts";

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

/** Runs the last stage of a Bag, for the results that are more than one graph. */

import type { Future } from "../../client/futures/future.ts";
import { isFuture } from "../../client/futures/future.ts";
import { type Delayed, isDelayed, planOf } from "../../client/graph/delayed.ts";
import { delayedIn } from "../../client/graph/graph.ts";
import type { Job } from "../common/job.ts";
import type { Output, Piece } from "../common/tasks/contract.ts";
import { aggregated, inBlocks, isOnDemand, passes, passFunction, type Stage, stageOf } from "./stages.ts";
import type { BagOutput } from "./tasks/pass_context.ts";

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
  job.hold(inputsOf(partitions).filter((task) => !isOnDemand(task)));
  const pass = passFunction<Output<unknown[]>>(job, stage, "rows", { kind: "rows", limit });
  const pending: Future<Output<unknown[]>>[] = [];
  let done = 0;
  let held: Future<unknown>[] = [];
  const nextRows = async () => {
    const rows = job.valueOf((await job.fetch(pending.splice(0, 1)))[0] as Output<unknown[]>);
    await job.failedRows.report();
    return rows;
  };
  for (const partition of partitions) {
    // The next partition may take some of the same tasks.
    const before = held;
    held = job.hold(inputsOf(partition).filter(isOnDemand));
    job.release(before);
    // Files are cut as the loop nears them. If that fails, so does the pass, when it is its turn.
    const whole = { ...stage, partitions: [partition] };
    const blocks = limit < Infinity ? whole : await inBlocks(job, whole).catch(() => whole);
    for (const block of blocks.partitions) {
      pending.push(job.submit([pass(block, done + pending.length)])[0] as never);
      for (; pending.length >= Math.min(ahead, 2 ** done); done++) yield await nextRows();
    }
  }
  while (pending.length > 0) yield await nextRows();
}

/** Returns the tasks in `value`, and the inputs of those that run on demand, however indirect. */
function inputsOf(value: unknown): Delayed<unknown>[] {
  const found = delayedIn(value);
  for (const task of found) { // also visits tasks added during the loop
    const plan = planOf(task);
    if (!isOnDemand(task) || isFuture(plan)) continue;
    for (const { handle } of plan.handles) if (isDelayed(handle)) found.add(handle);
  }
  return [...found];
}

/** The partitions of a stage, as results on the workers. */
export interface Finished {
  /** The job owns them. */
  readonly pieces: Future<Piece>[];
  /** False if a step of this job has left out failed rows. */
  readonly isComplete: boolean;
}

/** Computes the partitions of a stage, and notes their failed rows in the job. */
export async function finishedPieces(job: Job, stage: Stage): Promise<Finished> {
  const pieces = job.submit(passes<Piece>(job, stage, "persist", { kind: "piece" }));
  await job.finish(pieces);
  if (!job.failedRows.areExpected) return { pieces, isComplete: true };
  const kept = stageOf("persisted", pieces.map((piece) => ({ pieces: [piece] })));
  const output = await job.runQuietly(aggregated(job, kept, { kind: "count" })) as BagOutput;
  job.valueOf(output);
  return { pieces, isComplete: output.omissions === undefined };
}

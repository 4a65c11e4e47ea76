/**
 * Cuts a stage into *slices*: small partitions, so that a cache keeps nearly all calls that an interrupted
 * job has made, and so that batches are full. Their boundaries depend only on the rows and on the size of a
 * batch.
 */

import type { Job } from "../common/job.ts";
import { type LaterPiece, MOVING, partAt } from "../common/shuffle.ts";
import type { Parts } from "../common/tasks/parts.ts";
import { sum } from "../../internal/sum.ts";
import { type Count, inBlocks, onDemand, passes, piecesOf, type Stage, stageOf } from "./stages.ts";
import { taskFunction } from "./task_functions.ts";

/** The usual number of rows in a slice. It has fewer if they would take more than `SLICE_BYTES`. */
const SLICE_ROWS = 32;
const SLICE_BYTES = 1024 * 1024;
/** Maximum number of slices of one partition, which bounds the size of the graph. */
const SLICES_MAX = 1000;

/**
 * A partition whose rows are ready, and their number. If it is computed again with another number, its last
 * slice has the rest: batches are then not full, but no row is lost.
 */
interface Counted extends Count {
  readonly pieces: readonly LaterPiece[];
  /** If it lacks failed rows, which the job has reported: a hash of the rows that it has. */
  readonly digest?: string | undefined;
}

/**
 * Returns the rows of a stage in slices. For single rows, no slice has rows of two partitions, so that a
 * changed file leaves the slices of the others as they are.
 *
 * @param batchSize For `mapBatches`: all slices but the last have a multiple of this number of rows.
 */
export async function sliced(job: Job, stage: Stage, batchSize: number | undefined): Promise<Stage> {
  const parts = await counted(job, stage, batchSize !== undefined);
  const cut = cutter();
  if (batchSize === undefined) {
    const isCounted = stage.counts !== undefined;
    const areSlices = isCounted && stage.slicesAtOnce !== undefined;
    const slices = areSlices ? parts : parts.flatMap((part) => cut([part], sliceRowsOf(part)));
    return { ...stageFrom(stage, slices), mayHaveFewer: isCounted && stage.mayHaveFewer };
  }
  const largest = parts.reduce((a, b) => b.rows > a.rows ? b : a);
  return stageFrom(stage, cut(parts, roundedUp(sliceRowsOf(largest), batchSize)));
}

/**
 * Moves the boundaries of partitions to multiples of a batch, if the partitions are slices or come from the
 * program. Other stages are returned as they are, so that their rows stream.
 */
export async function inWholeBatches(job: Job, stage: Stage, batchSize: number): Promise<Stage> {
  const isReady = stage.counts !== undefined && stage.steps.length === 0;
  if (stage.slicesAtOnce === undefined && !isReady) return stage;
  const parts = await counted(job, stage, true);
  const rows = roundedUp(sum(parts, ({ rows }) => rows) / parts.length, batchSize);
  return { ...stageFrom(stage, cutter()(parts, rows)), slicesAtOnce: stage.slicesAtOnce };
}

/** Returns the partitions with their counts. If those are not known, it runs the stage now, and holds it. */
async function counted(job: Job, stage: Stage, needsExact: boolean): Promise<Counted[]> {
  const { counts } = stage;
  if (counts !== undefined && !(needsExact && stage.mayHaveFewer)) {
    return piecesOf(job, stage, "slices").map((pieces, i) => ({ ...counts[i] as Count, pieces }));
  }
  job.hold(job.sharedTasks.splice(0));
  const pieces = job.submit(passes<Parts>(job, await inBlocks(job, stage), "slices", { kind: "part" }));
  // Only a pure Bag's slices can be cached, for which they must be rid of their failed rows. Otherwise those
  // travel on with the others, so that the program has seen nothing yet if a partition is lost.
  const { areExpected, ids } = job.failedRows;
  const takesFailures = stage.isPure === true && (areExpected || ids.size > 0);
  const sizes = await job.sizesOf(pieces, stage.isPure === true ? "rows" : "hint", true);
  const take = taskFunction("takeFailures", { name: "takeFailures", shared: undefined, options: MOVING });
  const outputs = takesFailures ? await job.fetch(job.submit(pieces.map((piece) => take(piece)))) : [];
  const digests = outputs.map((output) => job.valueOf(output));
  await job.failedRows.report();
  return sizes.map((size, i) => ({ ...size, digest: digests[i], pieces: pieces.slice(i, i + 1) }));
}

function sliceRowsOf({ rows, bytes }: Count): number {
  const fitting = bytes === 0 ? Infinity : Math.floor(rows * SLICE_BYTES / bytes);
  return Math.max(Math.min(SLICE_ROWS, fitting), Math.ceil(rows / SLICES_MAX), 1);
}

function roundedUp(rows: number, unit: number): number {
  return unit * Math.max(Math.ceil(rows / unit), 1);
}

/** Returns a function that cuts and joins consecutive partitions into ones of `size` rows, and a rest. */
function cutter(): (parts: readonly Counted[], size: number) => Counted[] {
  const slice = taskFunction("slice", { name: "slice", shared: undefined, options: MOVING });
  const cutAt = (pieces: readonly LaterPiece[], cuts: readonly number[], digest?: string): LaterPiece[][] => {
    if (cuts.length === 0 && digest === undefined) return [[...pieces]];
    const all = onDemand(slice({ pieces, cuts, ...digest !== undefined && { digest } }));
    return Array.from({ length: cuts.length + 1 }, (_, i) => [partAt(all, i)]);
  };
  return (parts, size) => {
    const slices = [{ pieces: [] as LaterPiece[], rows: 0, bytes: 0 }];
    const add = (pieces: readonly LaterPiece[], rows: number) => {
      if (slices.at(-1)?.rows === size && rows > 0) slices.push({ pieces: [], rows: 0, bytes: 0 });
      const last = slices.at(-1) as typeof slices[number];
      for (const piece of pieces) last.pieces.push(piece);
      last.rows += rows;
    };
    for (const { pieces, rows, digest } of parts) {
      const cuts: number[] = [];
      for (let cut = size - (slices.at(-1)?.rows ?? 0) % size; cut < rows; cut += size) cuts.push(cut);
      cutAt(pieces, cuts, digest).forEach((own, i) => add(own, (cuts[i] ?? rows) - (cuts[i - 1] ?? 0)));
    }
    return slices;
  };
}

function stageFrom(stage: Stage, slices: readonly Counted[]): Stage {
  return {
    ...stageOf("slices", slices.map(({ pieces }) => ({ pieces }))),
    isPure: stage.isPure === true,
    counts: slices.map(({ rows, bytes }) => ({ rows, bytes })),
    limitedStep: stage.limitedStep,
  };
}

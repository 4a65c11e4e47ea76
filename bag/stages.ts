/**
 * Builds the graphs of Bags. A *stage* is a set of partitions with the steps that are pending on them. Steps
 * only accumulate; tasks are made when an end consumes the stage, one for each partition.
 */

import type { Delayed } from "../client/graph/delayed.ts";
import { joinLabels } from "../client/functions/function_labels.ts";
import { labelOfValue } from "../client/functions/function_source.ts";
import type { TaskOptions } from "../client/options/task_options.ts";
import type { Job } from "../collection/job.ts";
import {
  boundsOf,
  BRANCHES_MAX,
  type LaterPiece,
  piecePicker,
  runsOf,
  shuffleInRounds,
} from "../collection/shuffle.ts";
import { taskFunction } from "./task_functions.ts";
import type { Output, Pack, Piece } from "../collection/tasks/contract.ts";
import type { Aggregate, End, Keying, Partition, Start, Step } from "./tasks/pass.ts";

/** Partitions, with the work that is pending on each. */
export interface Stage {
  /** The operation that made the partitions, for the names of tasks. */
  readonly name: string;
  readonly start: Start;
  readonly steps: readonly Step[];
  /** False if the Bag is not `pure`. Its tasks then aren't either, whatever the options of the job. */
  readonly isPure?: boolean;
  /** About how many bytes its rows have at most, if that is known. */
  readonly size?: number | undefined;
  /** At least one. */
  readonly partitions: readonly Partition<LaterPiece>[];
}

/**
 * Bytes of files that are worth a partition of a shuffle, and the number of partitions that stay in any case.
 */
const SHUFFLE_BYTES = 1024 * 1024;
const SHUFFLE_WIDTH_MIN = 8;

/** Returns a stage without steps. */
export function stageOf(
  name: string,
  partitions: readonly Partition<LaterPiece>[],
  start: Start = { kind: "rows" },
): Stage {
  return { name, start, steps: [], partitions: partitions.length > 0 ? partitions : [{}] };
}

/** Returns `stage` with one more step. */
export function withStep(stage: Stage, step: Step): Stage {
  return { ...stage, steps: [...stage.steps, step], size: step.kind === "filter" ? stage.size : undefined };
}

/**
 * Prepares a stage for tasks that hold their rows: cuts the partitions that planning could not keep to the
 * size of a block, such as a gzip file or a large row group. Tasks that stream their rows need no such cut.
 */
export async function inBlocks(job: Job, stage: Stage): Promise<Stage> {
  const large = stage.partitions.filter(({ pack }) => pack?.isOversized);
  if (large.length === 0 || job.keepsPartitions) return stage;
  const blocks = await job.cut(large.map(({ pack }) => pack as Pack));
  const cuts = new Map(large.map((one, i) => [one, blocks[i]?.map((pack) => ({ ...one, pack }))]));
  return { ...stage, size: undefined, partitions: stage.partitions.flatMap((one) => cuts.get(one) ?? one) };
}

/**
 * Returns the default number of partitions after a shuffle of a stage: as many as before, unless they are
 * small.
 */
export function shuffleWidth(job: Job, { partitions: { length }, size = Infinity }: Stage): number {
  return job.keepsPartitions
    ? length
    : Math.min(length, Math.max(SHUFFLE_WIDTH_MIN, Math.ceil(size / SHUFFLE_BYTES)));
}

/** Makes the task of the partition at `index`. */
export type PassFunction<R> = (partition: Partition<LaterPiece>, index: number) => Delayed<R>;

/**
 * Returns the function that makes the tasks of a stage.
 *
 * @param name The operation that the end belongs to.
 */
export function passFunction<R>(
  job: Job,
  { name: first, start, steps, isPure }: Stage,
  name: string,
  end: End,
  options: TaskOptions = {},
): PassFunction<R> {
  const run = taskFunction("runPass", {
    name: `${first}_${name}`,
    label: joinLabels([first, ...steps.map((step) => "fn" in step ? labelOfValue(step.fn) : "join"), name]),
    shared: { start, steps, end },
    options: { ...job.passOptions, ...isPure === false && { pure: false }, ...options },
  });
  return (partition, index) => run({ ...partition, index }) as Delayed<R>;
}

/** Returns a task for each partition of a stage. */
export function passes<R>(
  job: Job,
  stage: Stage,
  name: string,
  end: End,
  options?: TaskOptions,
): Delayed<R>[] {
  return stage.partitions.map(passFunction<R>(job, stage, name, end, options));
}

/** Returns a stage with the same rows, on which none of the user's functions is pending. */
export async function computed(job: Job, stage: Stage): Promise<Stage> {
  if (stage.start.kind === "rows" && stage.steps.length === 0) return stage;
  const pieces = passes<Piece>(job, await inBlocks(job, stage), "shared", { kind: "piece" });
  return stageOf("shared", pieces.map((piece) => ({ pieces: [piece] })));
}

/** Reduces a stage to one output, as a tree that keeps the order of the partitions. */
export function aggregated(job: Job, stage: Stage, end: Aggregate): Delayed<Output> {
  const merge = taskFunction("merge", { name: `${end.kind}_merge`, shared: end });
  let level = passes<Output>(job, stage, end.kind, end);
  while (level.length > 1) {
    level = runsOf(level, Math.ceil(level.length / BRANCHES_MAX)).map((run) => merge(run));
  }
  return level[0] as Delayed<Output>;
}

/** Returns a stage with `count` partitions, and the same rows in the same order. */
export async function repartitioned(job: Job, given: Stage, count: number): Promise<Stage> {
  const stage = count === given.partitions.length ? given : await inBlocks(job, given);
  const { length } = stage.partitions;
  if (count === length) return stage;
  let runs: LaterPiece[][];
  if (count < length) runs = runsOf(passes<Piece>(job, stage, "repartition", { kind: "piece" }), count);
  else {
    const slice = passFunction<Piece[]>(job, stage, "repartition", { kind: "slices" });
    const bounds = boundsOf(0, count, length);
    const pick = piecePicker();
    runs = stage.partitions.flatMap((partition, index) => {
      const slices = widthAt(bounds, index);
      const pieces = slice({ ...partition, slices } as Partition<LaterPiece>, index);
      return Array.from({ length: slices }, (_, i) => [pick(pieces, i)]);
    });
  }
  return stageOf("repartition", runs.map((pieces) => ({ pieces })));
}

/**
 * Sends each row to the one of `count` partitions that its key belongs to. Returns the pieces of each
 * partition, with the rows in their original order.
 */
export function shuffled(
  job: Job,
  stage: Stage,
  name: string,
  keying: Keying,
  count: number,
): LaterPiece[][] {
  const divideAll = (bounds: readonly number[]) =>
    passes<Piece[]>(job, stage, name, { kind: "shuffle", ...keying, bounds });
  return shuffleInRounds(stage.partitions.length, count, divideAll);
}

function widthAt(bounds: readonly number[], index: number): number {
  return (bounds[index + 1] as number) - (bounds[index] as number);
}

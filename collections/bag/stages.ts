/**
 * Builds the graphs of Bags. A *stage* is a set of partitions with the steps that are pending on them. Steps
 * only accumulate; tasks are made when an end consumes the stage, one for each partition.
 */

import type { Delayed } from "../../client/graph/delayed.ts";
import { delayedIn } from "../../client/graph/graph.ts";
import { joinLabels } from "../../client/functions/common/function_labels.ts";
import type { TaskOptions } from "../../client/options/task_options.ts";
import type { Job } from "../common/job.ts";
import {
  boundsOf,
  BRANCHES_MAX,
  type LaterPiece,
  partAt,
  runsOf,
  shuffleInRounds,
} from "../common/shuffle.ts";
import type { PlannedStep } from "./step_options.ts";
import { taskFunction } from "./task_functions.ts";
import type { Output, Pack, Piece } from "../common/tasks/contract.ts";
import type {
  Aggregate,
  End,
  Keying,
  Partition,
  PassSettings,
  Start,
  Step,
  StepSettings,
} from "./tasks/pass.ts";
import type { Parts } from "../common/tasks/parts.ts";

/** A step that no task has run yet. */
export type PendingStep = { readonly step: Step } & Pick<PlannedStep, "settings" | "onFailedRow">;

/** The size of a partition. `bytes` is 0 if it is not known. */
export interface Count {
  readonly rows: number;
  readonly bytes: number;
}

/** Partitions, with the work that is pending on each. */
export interface Stage {
  /** The operation that made the partitions, for the names of tasks. */
  readonly name: string;
  readonly start: Start;
  readonly steps: readonly PendingStep[];
  /** False if the Bag is not `pure`. Its tasks then aren't either, whatever the options of the job. */
  readonly isPure?: boolean;
  /** About how many bytes its rows have at most, if that is known. */
  readonly size?: number | undefined;
  /** The size of each partition, if it is known. Failed rows are still counted. */
  readonly counts?: readonly Count[] | undefined;
  /** Whether `counts` are from before a filter. */
  readonly mayHaveFewer?: boolean | undefined;
  /**
   * Set if the partitions are the slices of a limited step: how many must be open to use all of its limit.
   */
  readonly slicesAtOnce?: number | undefined;
  /** Set if the rows come straight from a limited step: its label. The next pass compares them for it. */
  readonly limitedStep?: string | undefined;
  /** At least one. */
  readonly partitions: readonly Partition<LaterPiece>[];
}

/**
 * Bytes of files that are worth a partition of a shuffle, and the number of partitions that stay in any case.
 */
const SHUFFLE_BYTES = 1024 * 1024;
const SHUFFLE_WIDTH_MIN = 8;
/** Number of slices that are worth a file, or a partition of a shuffle. */
const SLICES_PER_PARTITION = 32;

const tasksOnDemand = new WeakSet<Delayed<unknown>>();

/** Marks a task that only a few consecutive partitions take, so that a loop runs it when it nears them. */
export function onDemand<T>(task: Delayed<T>): Delayed<T> {
  tasksOnDemand.add(task);
  return task;
}

/** Whether {@linkcode onDemand} has marked a task. */
export function isOnDemand(task: Delayed<unknown>): boolean {
  return tasksOnDemand.has(task);
}

/** Returns a stage without steps. */
export function stageOf(
  name: string,
  partitions: readonly Partition<LaterPiece>[],
  start: Start = { kind: "rows" },
): Stage {
  return { name, start, steps: [], partitions: partitions.length > 0 ? partitions : [{}] };
}

/** Returns `stage` with one more step. */
export function withStep(stage: Stage, pending: PendingStep): Stage {
  const { step: { kind }, settings, onFailedRow } = pending;
  // A large partition with failed rows is counted again, so that its slices can be cached
  // (`tasks/slicing.ts`).
  const isSliced = stage.slicesAtOnce !== undefined || settings.isLimited;
  const keepsCounts = (kind === "map" || kind === "filter") && (onFailedRow === undefined || isSliced);
  return {
    ...stage,
    steps: [...stage.steps, pending],
    size: kind === "filter" ? stage.size : undefined,
    counts: keepsCounts ? stage.counts : undefined,
    mayHaveFewer: stage.mayHaveFewer || kind === "filter",
  };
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
export function shuffleWidth(
  job: Job,
  { partitions: { length }, size = Infinity, slicesAtOnce }: Stage,
): number {
  if (job.keepsPartitions && slicesAtOnce === undefined) return length;
  const worthwhile = slicesAtOnce === undefined ? size / SHUFFLE_BYTES : length / SLICES_PER_PARTITION;
  return Math.min(length, Math.max(SHUFFLE_WIDTH_MIN, Math.ceil(worthwhile)));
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
  stage: Stage,
  name: string,
  end: End,
  options?: TaskOptions,
): PassFunction<R> {
  const label = joinLabels([stage.name, ...stage.steps.map(({ settings }) => settings.label), name]);
  return namedPass(job, stage, { name: `${stage.name}_${name}`, label, title: name }, end, options);
}

/** What the tasks of a pass are called. */
interface PassNames {
  /** The prefix of their keys. */
  readonly name: string;
  /** In job records and the dashboard. */
  readonly label: string;
  /** In progress reports, unless they have steps. */
  readonly title: string;
}

/** Like {@linkcode passFunction}, with all names given. */
export function namedPass<R>(
  job: Job,
  stage: Stage,
  { name, label, title }: PassNames,
  end: End,
  options: TaskOptions = {},
): PassFunction<R> {
  const [{ start, isPure }, steps] = [stage, stage.steps.map(({ step }) => step)];
  const settings = settingsOf(job, stage);
  const counted = settings.steps.filter((_, i) => steps[i]?.kind !== "lookUp").map(({ label }) => label);
  const titles = settings.start === undefined ? counted : [settings.start, ...counted];
  job.progress.describe(name, titles.length > 0 ? titles : [title]);
  const names = [stage.limitedStep ?? stage.name, ...settings.steps.map(({ label }) => label), title];
  const annotations = {
    ...job.annotationsFor(joinLabels([...new Set(names)]), end.kind === "write" ? "written" : "rows"),
    ...options.annotations,
  };
  const run = taskFunction("runPass", {
    name,
    label,
    shared: { start, steps, end },
    settings,
    options: { ...job.passOptions, ...isPure === false && { pure: false }, ...options, annotations },
  });
  const usesIndex = end.kind === "write" || end.kind === "run" ||
    steps.some(({ kind }) => kind === "mapPartitions");
  return (partition, index) => run(usesIndex ? { ...partition, index } : partition) as Delayed<R>;
}

function settingsOf(job: Job, { name, start, steps, partitions }: Stage): PassSettings {
  const makesRows = start.kind !== "rows" || partitions.some(({ pack }) => pack !== undefined);
  return {
    ...makesRows && { start: name },
    steps: steps.map(({ settings, onFailedRow }): StepSettings =>
      onFailedRow === undefined ? settings : { ...settings, handler: job.failedRows.expect(onFailedRow) }
    ),
  };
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

/** Whether a stage has its rows without running any of the user's functions. */
function isPlain({ start, steps }: Stage): boolean {
  return start.kind === "rows" && steps.length === 0;
}

/**
 * Returns the pieces that have the rows of each partition.
 *
 * @param name The operation that needs them.
 */
export function piecesOf(job: Job, stage: Stage, name: string): (readonly LaterPiece[])[] {
  const { partitions } = stage;
  if (isPlain(stage) && partitions.every(({ pack }) => pack === undefined)) {
    return partitions.map(({ pieces = [] }) => pieces);
  }
  return piecesOf(job, afterPass(job, stage, name), name);
}

/** Returns a stage that has the rows of `stage` from a pass of their own, which is as pure as `stage`. */
function afterPass(job: Job, stage: Stage, name: string): Stage {
  const pieces = passes<Piece>(job, stage, name, { kind: "piece" });
  return {
    ...stageOf(name, pieces.map((piece) => ({ pieces: [onDemand(piece)] }))),
    slicesAtOnce: stage.slicesAtOnce,
  };
}

/** Like {@linkcode piecesOf}, but consecutive slices form one partition. */
export function piecesInPartitions(job: Job, stage: Stage, name: string): (readonly LaterPiece[])[] {
  const all = piecesOf(job, stage, name);
  if (stage.slicesAtOnce === undefined) return all;
  return runsOf(all, Math.ceil(all.length / SLICES_PER_PARTITION)).map((run) => run.flat());
}

/** Returns a stage with the same rows, for several uses. They run none of the user's functions again. */
export async function shared(job: Job, stage: Stage): Promise<Stage> {
  const { counts, mayHaveFewer, slicesAtOnce } = stage;
  const inputs = [...delayedIn(stage.partitions)];
  // Slices get a pass too, whose rows are compared after a loss, so that all uses see the same.
  if (isPlain(stage) && !inputs.some(isOnDemand)) {
    for (const input of inputs) job.sharedTasks.push(input);
    return stage;
  }
  const pieces = passes<Piece>(job, await inBlocks(job, stage), "shared", { kind: "piece" });
  for (const piece of pieces) job.sharedTasks.push(piece);
  return {
    ...stageOf("shared", pieces.map((piece) => ({ pieces: [piece] }))),
    counts,
    mayHaveFewer,
    slicesAtOnce,
  };
}

/** Returns a stage with the partitions of all `stages`, in order. */
export async function concatenated(job: Job, stages: readonly Stage[]): Promise<Stage> {
  const atOnce = stages.flatMap(({ slicesAtOnce }) => slicesAtOnce ?? []);
  const areSliced = atOnce.length === stages.length;
  const partitions: (readonly Partition<LaterPiece>[])[] = [];
  for (const given of stages) {
    // The next pass is as pure as the first Bag. So it must not read the files of one that is not, nor be
    // the first to use its slices, which are only compared after a loss as part of a later pass.
    const isReady = isPlain(given) && given.isPure === stages[0]?.isPure;
    const stage = isReady ? given : afterPass(job, await inBlocks(job, given), "concat");
    partitions.push(
      areSliced || stage.slicesAtOnce === undefined
        ? stage.partitions
        : piecesInPartitions(job, stage, "concat").map((pieces) => ({ pieces })),
    );
  }
  return {
    ...stageOf("concat", partitions.flat()),
    limitedStep: stages.flatMap(({ limitedStep }) => limitedStep ?? []).join(", ") || undefined,
    slicesAtOnce: areSliced ? Math.max(...atOnce) : undefined,
  };
}

/** Reduces a stage to one output, as a tree that keeps the order of the partitions. */
export function aggregated(job: Job, stage: Stage, end: Aggregate): Delayed<Output> {
  const merge = taskFunction("merge", { name: `${end.kind}_merge`, shared: end });
  let level = passes<Output>(job, stage, end.kind, end);
  job.progress.describe(`${end.kind}_merge`, [end.kind]);
  while (level.length > 1) {
    level = runsOf(level, Math.ceil(level.length / BRANCHES_MAX)).map((run) => merge(run));
  }
  return level[0] as Delayed<Output>;
}

/** Returns a stage with `count` partitions, and the same rows in the same order. */
export async function repartitioned(job: Job, given: Stage, count: number): Promise<Stage> {
  const stage = count === given.partitions.length ? given : await inBlocks(job, given);
  const { length } = stage.partitions;
  if (count === length) return { ...stage, counts: undefined, slicesAtOnce: undefined };
  let runs: LaterPiece[][];
  if (count < length) runs = runsOf(passes<Piece>(job, stage, "repartition", { kind: "piece" }), count);
  else {
    const slice = passFunction<Parts>(job, stage, "repartition", { kind: "slices" });
    const bounds = boundsOf(0, count, length);
    runs = stage.partitions.flatMap((partition, index) => {
      const slices = widthAt(bounds, index);
      const parts = slice({ ...partition, slices } as Partition<LaterPiece>, index);
      return Array.from({ length: slices }, (_, i) => [partAt(parts, i)]);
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
    passes<Parts>(job, stage, name, { kind: "shuffle", ...keying, bounds });
  const pieces = shuffleInRounds(stage.partitions.length, count, divideAll);
  job.progress.describe("shuffle", ["shuffle"]);
  return pieces;
}

function widthAt(bounds: readonly number[], index: number): number {
  return (bounds[index + 1] as number) - (bounds[index] as number);
}

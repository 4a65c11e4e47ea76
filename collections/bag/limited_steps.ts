/**
 * The tasks of a step with a `rate` or a `concurrency`. Each has one slice, and runs only that step, so that
 * its result stays in a cache when later steps change. It gives up its thread, and borrows a permit from the
 * scheduler for each call. A limit on the tasks themselves bounds how many slices are open, and so the
 * memory.
 */

import { createHash } from "node:crypto";
import type { TaskOptions } from "../../client/options/task_options.ts";
import { sessionOf } from "../../client/submitter.ts";
import type { Job } from "../common/job.ts";
import type { Piece } from "../common/tasks/contract.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { sum } from "../../internal/sum.ts";
import { CALL_LIMIT, type TaskLimit } from "../../protocol/messages/types/task_limit.ts";
import { sliced } from "./slices.ts";
import { namedPass, onDemand, type Stage, stageOf, withStep } from "./stages.ts";
import type { PlannedStep, StepLimit } from "./step_options.ts";

/** Calls that an open slice has running on average, if a few of them take much longer than most. */
const CALLS_PER_SLICE = 5;
/** Slices that are open beyond those, so that the next one is ready when permits return. */
const SPARE_SLICES = 8;
/** Maximum number of open slices. A thread can hold 4,095 tasks that have given it up. */
const OPEN_SLICES_MAX = 1000;
/** With only a rate, enough slices are open for calls of this many seconds. */
const CALL_SECONDS = 30;

/**
 * Returns a stage with the rows of a limited step.
 *
 * @throws {TypeError} If the scheduler is Dask's, or the job's tasks have the step's `limitName`.
 */
export async function withLimitedStep(
  job: Job,
  given: Stage,
  planned: PlannedStep,
  { limit, functionName, functionHash }: StepLimit,
): Promise<Stage> {
  const { step: { kind, size }, settings: { label } } = planned;
  checkLimit(job, `Bag.${kind}`, limit);
  const slices = await sliced(job, given, size);
  const calls = sum(slices.counts ?? [], ({ rows }) => Math.ceil(rows / (size ?? 1))) /
    slices.partitions.length;
  const slicesAtOnce = openSlices(limit, calls);
  const stage = withStep(slices, planned);
  const name = `${kind}_${functionName.slice(0, 50)}`;
  // The task that takes a slice checks its own result, as it would if it ran the step itself.
  const end = { kind: "piece", isCheckedLater: true } as const;
  const pass = namedPass<Piece>(
    job,
    stage,
    { name, label, title: label },
    end,
    taskOptions(job, `${name} ${functionHash}`, limit, slicesAtOnce),
  );
  const partitions = stage.partitions.map((partition, index) => ({
    pieces: [onDemand(pass(partition, index))],
  }));
  return {
    ...stageOf("slices", partitions),
    counts: stage.counts,
    mayHaveFewer: stage.mayHaveFewer,
    slicesAtOnce,
    limitedStep: label,
  };
}

function checkLimit(job: Job, what: string, { name }: TaskLimit): void {
  if (sessionOf(job.submitter).scheduler.isPython) {
    throw wrongArgument(
      `The options "rate" and "concurrency" of ${what} need this package's scheduler, and this cluster has ` +
        "Dask's. Start the scheduler with this package's dask command, or leave the options out",
    );
  }
  if (name !== undefined && name === job.passOptions.limitName) {
    throw wrongArgument(
      `${what} and the Bag's client both have the limitName "${name}", so the Bag's tasks would hold the ` +
        "permits that their rows wait for. Remove it from client.with",
    );
  }
}

/** Returns how many slices with `calls` calls each must be open to use all of a limit. */
function openSlices({ rate, concurrency }: TaskLimit, calls: number): number {
  const atOnce = concurrency ?? (rate === undefined ? 0 : CALL_SECONDS * rate[0] / rate[1]);
  const perSlice = Math.max(Math.min(calls, CALLS_PER_SLICE), 1);
  return Math.min(SPARE_SLICES + Math.ceil(atOnce / perSlice), OPEN_SLICES_MAX);
}

/** @param fn Identifies the step's function. */
function taskOptions(job: Job, fn: string, limit: TaskLimit, slicesAtOnce: number): TaskOptions {
  const { rate, concurrency } = job.passOptions;
  const annotations = { [CALL_LIMIT]: limit };
  if (rate !== undefined || concurrency !== undefined) {
    return { annotations, concurrency: Math.min(concurrency ?? Infinity, slicesAtOnce) };
  }
  // The same step in the client's next job gets the same name, so the rate also holds from job to job.
  const step = JSON.stringify([sessionOf(job.submitter).scheduler.clientId, fn, limit]);
  const id = createHash("sha256").update(step).digest("hex").slice(0, 16);
  return { annotations, concurrency: slicesAtOnce, limitName: `slices ${id}` };
}

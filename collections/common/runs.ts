/** What the methods that run a Bag or a Table do before and after their own work. */

import type { Submitter } from "../../client/client.ts";
import { RECORD } from "../../internal/options/validators.ts";
import { checkArgument, checkOptions } from "../../runtime/options/options.ts";
import { Job, JOB_OPTIONS, type JobOptions } from "./job.ts";

/** Calls `run` with a new job, and then makes the job's final checks. `what` names the method in errors. */
export async function runJob<R>(
  what: string,
  submitter: Submitter,
  options: JobOptions,
  run: (job: Job) => Promise<R>,
): Promise<R> {
  checkOptions(what, options, JOB_OPTIONS);
  using job = new Job(submitter, options);
  try {
    const result = await run(job);
    await job.finishReading();
    return result;
  } catch (error) {
    await job.explainFailure();
    throw error;
  }
}

/** Like {@linkcode runJob}, for a loop over rows, which `start` gives in batches. It checks no options. */
export async function* iterateJob<T>(
  submitter: Submitter,
  options: JobOptions,
  start: (job: Job) => Promise<AsyncIterable<unknown[]>>,
): AsyncGenerator<T, undefined> {
  using job = new Job(submitter, options);
  try {
    for await (const rows of await start(job)) yield* rows as T[];
    await job.finishReading();
  } catch (error) {
    await job.explainFailure();
    throw error;
  }
}

/** Divides the options of a writer into those of its job, and the others. */
export function separateOptions<O extends object>(what: string, options: O): [ofJob: JobOptions, others: O] {
  checkArgument(what, "options", options, RECORD);
  const only = (isOfJob: boolean) =>
    Object.fromEntries(Object.entries(options).filter(([name]) => name in JOB_OPTIONS === isOfJob));
  return [only(true), only(false) as O];
}

/** Tells users how to get the input of a failed or slow task. The dashboard and the terminal show these. */

import type { JobId } from "../../../../protocol/messages/monitoring/jobs.ts";

const OF_FUTURE = "While the program holds a task's Future, client.inputsOf(future) returns its arguments.";

/**
 * Returns the hint for the tasks of a job, or for one of them.
 *
 * @param keeper The job, if it has a copy of the task, or of any.
 * @param hasIndex Whether a position in a `map` is shown beside the hint.
 */
export function inputHint(keeper: JobId | undefined, hasIndex: boolean): string {
  const ofIndex = hasIndex ? "The index is the input's position, from 0, in what was passed to map. " : "";
  if (keeper === undefined) return ofIndex + OF_FUTURE;
  return `${ofIndex}"dask job inputs ${keeper}" prints the arguments of the kept tasks, and ` +
    `"dask job replay ${keeper}" runs one on your machine. Both take --key.`;
}

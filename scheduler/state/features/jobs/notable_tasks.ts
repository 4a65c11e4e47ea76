/** The tasks that a job's record names: its slowest runs and its first failures. */

import { shortened } from "../../../../internal/shortened.ts";
import type { JobTask } from "../../../../protocol/messages/monitoring/jobs.ts";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../../../protocol/msgpack/canonical_keys.ts";
import { decodeError } from "../../../../protocol/values/errors/remote_error.ts";
import { errorText } from "../../../../protocol/values/errors/error_text.ts";
import { FAILURES_MAX, type Job, NAME_MAX, SLOWEST_MAX, type Tally } from "../../model/job.ts";
import type { ErrorPayload } from "../../model/task_details.ts";
import type { TaskState } from "../../model/task_state.ts";

/** Maximum characters of a kept error. */
const ERROR_MAX = 4000;

type Task = Pick<TaskState, "key" | "mapIndex">;

/** Lists a run if it is among the job's slowest. */
export function addRun( // hot: per task
  job: Job,
  tally: Tally,
  task: Task,
  worker: string,
  seconds: number,
  hasFailed: boolean,
): void {
  if (seconds <= (job.slowest[SLOWEST_MAX - 1]?.seconds ?? -1)) return;
  const run = { ...named(task, tally, worker), seconds, hasFailed };
  const place = job.slowest.findLastIndex((other) => other.seconds >= seconds) + 1;
  job.slowest = job.slowest.toSpliced(place, 0, run).slice(0, SLOWEST_MAX);
}

/** Lists a failure if it is among the job's first. Returns whether it is. */
export function addFailure(
  job: Job,
  tally: Tally,
  task: Task,
  { worker, time, exception }: { worker: string; time: number; exception: ErrorPayload },
): boolean {
  if (job.failures.length >= FAILURES_MAX) return false;
  const error = shortened(errorText(decodeError(exception)), ERROR_MAX);
  job.failures = [...job.failures, { ...named(task, tally, worker), time, error }];
  return true;
}

/** Replaces the error text of each listed failure. Returns whether any has changed. */
export function rewriteErrors(job: Job, rewrite: (error: string) => string): boolean {
  const before = job.failures;
  job.failures = before.map((one) => ({ ...one, error: shortened(rewrite(one.error ?? ""), ERROR_MAX) }));
  return job.failures.some(({ error }, i) => error !== before[i]?.error);
}

/** Removes the failure of a task that runs again. Returns whether it was listed. */
export function removeFailure(job: Job, key: Key): boolean {
  const kept = keptKey(key);
  const index = job.failures.findLastIndex((failure) => failure.key === kept);
  if (index >= 0) job.failures = job.failures.toSpliced(index, 1);
  return index >= 0;
}

function named({ key, mapIndex: index }: Task, tally: Tally, worker: string): JobTask {
  return { key: keptKey(key), ...index >= 0 && { index }, function: tally.name, worker };
}

function keptKey(key: Key): Key {
  return key.length <= NAME_MAX ? key : shortened(keyText(key), NAME_MAX) as Key;
}

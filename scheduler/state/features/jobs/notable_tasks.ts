/** The tasks that a job's record names: its slowest runs, and examples of its failures. */

import { shortened } from "../../../../internal/shortened.ts";
import type { JobFailure, JobTask } from "../../../../protocol/messages/monitoring/jobs.ts";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../../../protocol/msgpack/canonical_keys.ts";
import { decodeError } from "../../../../protocol/values/errors/remote_error.ts";
import { errorText } from "../../../../protocol/values/errors/error_text.ts";
import {
  FAILURES_MAX,
  FUNCTION_FAILURES_MAX,
  type Job,
  NAME_MAX,
  SLOWEST_MAX,
  type Tally,
} from "../../model/jobs/job.ts";
import type { ErrorPayload } from "../../model/records/task_details.ts";
import type { TaskState } from "../../model/records/task_state.ts";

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

/**
 * Lists a failure. If the list is full, the newest failure of the most common kind makes room, which may be
 * this one. Returns whether it is listed.
 */
export function addFailure(
  job: Job,
  tally: Tally,
  task: Task,
  { worker, time, exception }: { worker: string; time: number; exception: ErrorPayload },
): boolean {
  const error = shortened(errorText(decodeError(exception)), ERROR_MAX);
  const failure = { ...named(task, tally, worker), time, error };
  const all = [...job.failures, failure];
  const own = all.filter((one) => one.function === tally.name);
  const full = own.length > FUNCTION_FAILURES_MAX ? own : all.length > FAILURES_MAX ? all : undefined;
  const dropped = full && newestOfMostCommon(full);
  if (dropped === failure) return false;
  job.failures = all.filter((one) => one !== dropped);
  return true;
}

/** Number of words of an error, beginning with its class, that are compared one by one. */
const WORDS = 10;

/**
 * What tells failures apart, from coarse to fine: the function, each of the error's first words without
 * their digits, and its whole first line. So messages that differ only in a name or number are of one kind.
 */
type Kind = readonly string[];

const kinds = new WeakMap<JobFailure, Kind>();

function kindOf(failure: JobFailure): Kind {
  return kinds.getOrInsertComputed(failure, () => {
    const [headline = ""] = (failure.error ?? "").split("\n", 1);
    const words = headline.replace(/\d+/g, "").split(" ", WORDS);
    return [failure.function, ...words, ...Array(WORDS - words.length).fill(""), headline];
  });
}

/** Narrows failures down to their largest group at each level of {@linkcode Kind}. Ties go to the newest. */
function newestOfMostCommon(failures: readonly JobFailure[]): JobFailure | undefined { // hot: per failure
  let group = failures.map((failure) => ({ failure, kind: kindOf(failure) })).reverse();
  for (let level = 0; level < WORDS + 2; level++) {
    if (group.every(({ kind }) => kind[level] === group[0]?.kind[level])) continue;
    group = Map.groupBy(group, ({ kind }) => kind[level]).values()
      .reduce((largest, other) => other.length > largest.length ? other : largest);
  }
  return group[0]?.failure;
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

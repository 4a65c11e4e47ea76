/**
 * Collects the details of one task for the dashboard. The task's error is separate, because it can reveal the
 * task's arguments.
 */

import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { TaskExplanation } from "../../../protocol/messages/monitoring/cluster_info.ts";
import type {
  NamedTask,
  RelatedTasks,
  TaskPage,
} from "../../../protocol/messages/monitoring/dashboard_data.ts";
import { keysFromUserInput, keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { Members } from "../../../internal/collections/compact_sets.ts";
import type { StateName, TaskState } from "../../state/model/records/task_state.ts";
import type { JobFailure, JobRun } from "../../../protocol/messages/monitoring/jobs.ts";
import type { RemoteErrorInfo } from "../../../protocol/values/errors/remote_error.ts";
import { jobsOf } from "../../state/features/jobs/task_counts.ts";
import { inputHint } from "../../state/model/jobs/input_hints.ts";
import type { Job } from "../../state/model/jobs/job.ts";
import { locatedError } from "../functions/source_positions.ts";
import { statuses } from "./task_status.ts";
import { explain } from "../introspection/explain.ts";
import {
  type Caller,
  ERROR_WITHHELD,
  mayAccess,
  ownersOfError,
  ownersOfJob,
} from "../../state/model/ownership.ts";

/** Maximum number of dependencies, and of dependents, that are listed. */
const RELATED_MAX = 50;
/** Maximum number of transitions that are listed; the latest are kept. */
const STORY_MAX = 100;
/** Maximum number of clients, and of workers, that are listed. */
const PEERS_MAX = 50;

const NO_TASKS: RelatedTasks = { count: 0, first: [] };

/** Resolves a key as displayed or typed to a task's key. Tuple keys are written in Python's notation. */
export function resolveKey(m: SchedulerMachine, written: Key): Key {
  return (keysFromUserInput(written) as Key[]).find((key) => m.tasks.has(key)) ?? written;
}

/** Returns a task's error, or the text that its job's record has of it; null if there is none. */
export function taskError(m: SchedulerMachine, key: Key, caller: Caller): RemoteErrorInfo | string | null {
  const ts = m.tasks.get(key);
  if (ts !== undefined) {
    if (ts.failure === null) return null;
    return mayAccess(caller, ownersOfError(m, ts)) ? locatedError(m, ts.failure) : ERROR_WITHHELD;
  }
  const record = recordOf(m, key);
  if (record?.failure === undefined) return null;
  return mayAccess(caller, ownersOfJob(record.job)) ? record.failure.error : ERROR_WITHHELD;
}

/** Returns the newest job whose record lists a task, with what it says of the task. */
function recordOf(
  m: SchedulerMachine,
  key: Key,
): { job: Job; failure: JobFailure | undefined; run: JobRun | undefined } | undefined {
  for (const job of [...m.features.jobs.values()].reverse()) {
    const failure = job.failures.find((one) => one.key === key);
    const run = job.slowest.find((one) => one.key === key);
    if (failure !== undefined || run !== undefined) return { job, failure, run };
  }
  return undefined;
}

/** Describes a task. `runs` has the last runs of known tasks. */
export function taskPage(m: SchedulerMachine, key: Key, runs: WeakMap<TaskState, TaskPage["run"]>): TaskPage {
  const ts = m.tasks.get(key);
  const running = ts === undefined ? [] : jobsOf(ts);
  let record = recordOf(m, key);
  // An earlier job may have had another task with this key.
  if (record !== undefined && running.length > 0 && !running.includes(record.job)) record = undefined;
  const listed = record?.failure ?? record?.run;
  const recordedRun = listed && { worker: listed.worker, seconds: record?.run?.seconds ?? null };
  const jobs = running.length > 0 || record === undefined ? running : [record.job];
  const [explanation = { key, state: null, reason: "", blockers: [], workers: {} }] = explain(m, [key]);
  const statusOf = statuses(m);
  const named = (one: TaskState): NamedTask => [one.key, keyText(one.key), statusOf(one)];
  const related = (tasks: Members<TaskState>): RelatedTasks => {
    return { count: tasks.size, first: Array.from(tasks.values().take(RELATED_MAX), named) };
  };
  const story = m.story.of(key);
  const recordedStatus = record === undefined ? null : record.failure === undefined ? "done" : "failed";
  const forgottenStatus = record?.failure === undefined && wasCancelled(story) ? "cancelled" : recordedStatus;
  const index = ts === undefined ? listed?.index ?? null : ts.mapIndex < 0 ? null : ts.mapIndex;
  const hasRun = ts === undefined ? listed !== undefined : ts.runId >= 0 && ts.group.function !== null;
  const keeper = [record?.job, ...running].find((job) => job?.kept.has(keyText(key)));
  return {
    text: keyText(key),
    status: ts === undefined ? forgottenStatus : statusOf(ts),
    explanation: { ...explanation, workers: byLabel(m, explanation.workers) },
    blockers: explanation.blockers.flatMap(({ key, reason }) => {
      const blocker = m.tasks.get(key);
      return blocker === undefined ? [] : [[...named(blocker), reason] as const];
    }),
    jobs: jobs.slice(0, PEERS_MAX).map(({ id, name }) => ({ id, name })),
    run: (ts && runs.get(ts)) ?? recordedRun ?? null,
    hasFailed: ts === undefined ? record?.failure !== undefined : ts.failure !== null,
    index,
    inputHint: hasRun ? inputHint(keeper?.id, index !== null) : "",
    facts: ts === undefined ? { function: listed?.function ?? null } : detailsOf(ts),
    clients: Array.from(ts?.whoWants.values().take(PEERS_MAX) ?? [], ({ id }) => id),
    holders: Array.from(ts?.whoHas.values().take(PEERS_MAX) ?? [], ({ label }) => label),
    dependencies: ts === undefined ? NO_TASKS : related(ts.dependencies),
    dependents: ts === undefined ? NO_TASKS : related(ts.dependents),
    story: story.slice(-STORY_MAX).map(({ time, start, finish, stimulusId }) => {
      return [time, start, finish, stimulusId];
    }),
  };
}

/** Whether the transitions of a forgotten task show that it was released before it had ended. */
function wasCancelled(story: readonly { readonly start: StateName }[]): boolean {
  const last = story.findLast(({ start }) => start !== "released");
  return last !== undefined && last.start !== "memory" && last.start !== "erred";
}

/** Replaces worker addresses by display labels. */
function byLabel(m: SchedulerMachine, workers: TaskExplanation["workers"]): Record<string, string> {
  const rows = Object.entries(workers);
  return Object.fromEntries(
    rows.map(([address, text]) => [m.workers.get(address as Address)?.label ?? address, text]),
  );
}

function detailsOf(ts: TaskState): TaskPage["facts"] {
  return {
    function: ts.group.label,
    nbytes: ts.nbytes < 0 ? null : ts.nbytes,
    processing_on: ts.processingOn?.label ?? null,
    priority: ts.priority.join(", "),
    retries: ts.retries,
    failures: ts.failures,
    suspicious: ts.suspicious,
    exception_blame: ts.failure === null || ts.failure.culprit === ts.key
      ? null
      : keyText(ts.failure.culprit),
    worker_restrictions: ts.restrictions?.slice(0, PEERS_MAX).map(keyText).join(", ") ?? null,
    resource_restrictions: ts.resources === null ? null : JSON.stringify(ts.resources),
    actor: ts.isActor,
  };
}

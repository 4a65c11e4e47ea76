/** Searches the tasks for the dashboard. */

import { shortened } from "../../../internal/shortened.ts";
import type {
  ListedTask,
  TaskList,
  TaskSearch,
  TaskStatus,
} from "../../../protocol/messages/monitoring/dashboard_data.ts";
import type { JobFailure } from "../../../protocol/messages/monitoring/jobs.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import { decodeError } from "../../../protocol/values/errors/remote_error.ts";
import { counterIn } from "../../state/features/jobs/task_counts.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";
import { resolveKey } from "./task_page.ts";
import { statuses, type StatusOf } from "./task_status.ts";
import { type Caller, failuresFor, mayAccess, ownersOfError } from "../../state/model/ownership.ts";

/** Maximum number of keys that a search compares with its text, so that it does not block the scheduler. */
const SCANNED_MAX = 100_000;
/** Maximum characters of an error in a row. */
const ERROR_MAX = 200;

/** Returns a page of the matching tasks. A search for `failed` also finds the failures that jobs recorded. */
export function taskList(m: SchedulerMachine, search: TaskSearch, caller: Caller): TaskList {
  const { text, offset, limit } = search;
  const tasks: ListedTask[] = [];
  let total = 0;
  const isOnPage = () => ++total > offset && tasks.length < limit;
  const hasText = (key: Key, name: string) =>
    `${keyText(key)}\n${name}`.toLowerCase().includes(text.toLowerCase());
  const statusOf = statuses(m);
  const passes = filterOf(m, search, statusOf);
  const sources = candidates(m, search);
  // A whole key is found even beyond `SCANNED_MAX`.
  const named = sources === undefined ? m.tasks.get(resolveKey(m, text as Key)) : undefined;
  if (named !== undefined && passes(named) && isOnPage()) {
    tasks.push(rowOf(m, named, statusOf(named), caller));
  }
  let scanned = 0;
  for (const source of sources ?? [m.tasks.values()]) {
    for (const ts of source) {
      // The other filters are cheap, so a search for a rare state, such as `failed`, reaches the end.
      if (ts === named || !passes(ts)) continue;
      if (text !== "" && scanned++ === SCANNED_MAX) return { tasks, total, isPart: true };
      if ((text === "" || hasText(ts.key, ts.group.label)) && isOnPage()) {
        tasks.push(rowOf(m, ts, statusOf(ts), caller));
      }
    }
  }
  if (search.state !== "failed" || sources !== undefined) return { tasks, total, isPart: false };
  for (const failure of forgottenFailures(m, search, caller)) {
    if (hasText(failure.key, failure.function) && isOnPage()) tasks.push(recordedRow(failure));
  }
  return { tasks, total, isPart: false };
}

/** Returns the tasks of the worker, or the neighbours of the task, that a search names; else undefined. */
function candidates(m: SchedulerMachine, search: TaskSearch): Iterable<TaskState>[] | undefined {
  const taskOf = (key: string) => m.tasks.get(resolveKey(m, key as Key));
  if (search.neededBy !== "") return [taskOf(search.neededBy)?.dependencies ?? []];
  if (search.needs !== "") return [taskOf(search.needs)?.dependents ?? []];
  if (search.worker === "") return undefined;
  const ws = m.workers.get(search.worker as Address);
  return ws === undefined ? [] : [ws.processing, ws.hasWhat];
}

/** Returns the test for a search's state, job and function. */
function filterOf(m: SchedulerMachine, search: TaskSearch, statusOf: StatusOf): (ts: TaskState) => boolean {
  const job = search.job === "" ? undefined : m.features.jobs.find(search.job);
  // As in a job's counts, pending tasks include the running ones.
  const wanted = search.state === "pending" ? ["pending", "running"] : [search.state];
  return (ts) => {
    if (search.state !== "" && ts.stateName !== search.state && !wanted.includes(statusOf(ts))) return false;
    const name = search.job === "" ? ts.group.label : job && counterIn(job, ts)?.tally.name;
    return name !== undefined && (search.function === "" || name === search.function);
  };
}

/**
 * Returns the recorded failures of a search's job and function whose tasks are forgotten, newest job first.
 */
function forgottenFailures(m: SchedulerMachine, search: TaskSearch, caller: Caller): JobFailure[] {
  const jobs = search.job === ""
    ? [...m.features.jobs.values()].reverse()
    : [m.features.jobs.find(search.job)];
  return jobs.flatMap((job) => job === undefined ? [] : failuresFor(job, caller)).filter((failure) =>
    !m.tasks.has(failure.key) && (search.function === "" || failure.function === search.function)
  );
}

function rowOf(m: SchedulerMachine, ts: TaskState, status: TaskStatus, caller: Caller): ListedTask {
  const { key, failure } = ts;
  const [holder] = ts.whoHas;
  const failedOn = failure?.culprit === key ? failure.worker : undefined;
  let error = "";
  if (failure !== null && failure.culprit !== key) {
    error = `Its dependency ${keyText(failure.culprit)} failed`;
  } else if (failure !== null && mayAccess(caller, ownersOfError(m, ts))) {
    const { name, message } = decodeError(failure.exception);
    error = `${name}: ${message}`;
  }
  return {
    key,
    text: keyText(key),
    function: ts.group.label,
    status,
    state: ts.stateName,
    worker: (ts.processingOn ?? holder)?.name ?? (failedOn && m.workers.get(failedOn)?.name) ?? failedOn ??
      "",
    nbytes: ts.nbytes,
    error: firstLine(error),
  };
}

function recordedRow({ key, function: name, worker, error }: JobFailure): ListedTask {
  const line = firstLine(error ?? "");
  return {
    key,
    text: keyText(key),
    function: name,
    status: "failed",
    state: "erred",
    worker,
    nbytes: -1,
    error: line,
  };
}

function firstLine(error: string): string {
  return shortened(error.split("\n", 1)[0] ?? "", ERROR_MAX);
}

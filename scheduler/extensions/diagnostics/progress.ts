/**
 * Tracks the progress of a set of tasks and their dependencies, for progress bars
 * (`distributed/diagnostics/progress.py`).
 */

import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Grouping } from "../../../protocol/messages/requests/feed.ts";
import type { StepRows } from "../../../protocol/messages/monitoring/jobs.ts";
import { keyFromWire } from "../../../protocol/messages/types/keys.ts";
import { Arrivals } from "../coordination/shared_values.ts";
import { resumeRequest, wait } from "../coordination/request_helpers.ts";
import { addRows } from "../../state/features/jobs/row_counts.ts";
import { isDone } from "../../state/features/jobs/task_counts.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { type BeginProgress, RequestError } from "../../state/model/extension_requests.ts";
import type { ErrorPayload } from "../../state/model/records/task_details.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { taskName } from "../../../protocol/messages/types/key_split.ts";
import { ADMINISTRATOR, type Caller, failureFor } from "../../state/model/ownership.ts";

/** The state of a progress bar. If tasks are grouped, the counts are maps by group name. */
export interface ProgressReport {
  /** Number of tasks. */
  readonly all: number | Readonly<Record<string, number>>;
  /** Number of tasks that are not done. */
  readonly remaining: number | Readonly<Record<string, number>>;
  /** Not in Dask: number of failed runs, including those that were retried. Absent if there are none. */
  readonly failures?: number;
  /** Not in Dask: number of the named tasks that failed or were cancelled, if the bar goes on after those. */
  readonly errors?: number;
  /** Not in Dask: the rows of the steps of Bags. Absent if there are none. */
  readonly steps?: readonly StepRows[];
  /** The outcome; null while tasks remain. */
  readonly status: "finished" | "error" | null;
  /** Key of the task that failed or was cancelled, if `status` is `"error"`. */
  readonly key?: Key;
  /** The error of the task `key`; null if that task was cancelled. */
  readonly exception?: ErrorPayload | null;
}

/** How a progress bar ends. */
type End = Pick<ProgressReport, "status" | "key" | "exception">;

/** Tasks of one progress bar. */
interface Watch {
  readonly by: Grouping | null;
  /** All tracked tasks, with their group names. */
  readonly groups: ReadonlyMap<TaskState, string>;
  /** The tasks that the client named, without their dependencies. */
  readonly wanted: ReadonlySet<TaskState>;
  /** The tasks that are not done. */
  readonly left: Set<TaskState>;
  /** Number of tasks in each group. */
  readonly all: Readonly<Record<string, number>>;
  /** Number of tasks in each group that are not done. */
  readonly remaining: Record<string, number>;
  /** Number of failed runs of each task that has any. */
  readonly failures: Map<TaskState, number>;
  /** The rows of the tasks' steps, by name. */
  readonly steps: Map<string, StepRows>;
  /** Sum of `failures`. */
  failureCount: number;
  /** If the bar goes on after failures: the named tasks that have not ended. Otherwise null. */
  readonly open: Set<TaskState> | null;
  /** The failures of named tasks so far, if the bar goes on after them. */
  readonly errors: End[];
  end: End | null;
  /** Who reads the reports. */
  readonly caller: Caller;
  /** Id of the request that waits for the outcome. */
  waiter: number | null;
}

/** The progress bars of clients. */
export class Progress implements Extension {
  readonly #watches = new Map<number, Watch>();
  readonly #arrivals = new Arrivals();
  #count = 0;

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    progress_begin: (m, request, ask) => this.#begin(m, request, ask),
    progress_read: (_m, { id }) => {
      const watch = this.#watches.get(id);
      if (watch === undefined) throw new RequestError("KeyError", `${id}`);
      return reportOf(watch);
    },
    progress_wait: (m, { id, seconds }, ask) => {
      const watch = this.#watches.get(id);
      if (watch?.end !== null) return null;
      watch.waiter = ask;
      return wait(m, ask, seconds, () => watch.waiter = null);
    },
    progress_end: (m, { id }) => {
      const watch = this.#watches.get(id);
      if (watch !== undefined) end(m, watch, { status: "finished" });
      this.#watches.delete(id);
      return null;
    },
  };

  /** Starts tracking once the scheduler knows all keys. The first `from` keys were already checked. */
  #begin(m: SchedulerMachine, request: BeginProgress, ask: number, from = 0): unknown {
    const { keys } = request;
    const unknown = keys.findIndex((key, i) => i >= from && !m.tasks.has(key));
    if (unknown >= 0) {
      const go = () => this.#begin(m, request, ask, unknown);
      return this.#arrivals.when(m, keys[unknown] as Key, { ask, seconds: null, go });
    }
    const tasks = keys.flatMap((key) => m.tasks.get(key) ?? []);
    // If a task was forgotten while the request waited for other keys, check all keys again.
    if (tasks.length < keys.length) return this.#begin(m, request, ask);
    const id = this.#count++;
    this.#watches.set(id, begin(m, tasks, request));
    return id;
  }

  keysAppeared(m: SchedulerMachine, keys: readonly Key[]): void {
    this.#arrivals.arrived(m, keys);
  }

  rowsCounted(ts: TaskState, changes: readonly StepRows[]): void {
    for (const { groups, steps } of this.#watches.values()) {
      if (groups.has(ts)) { for (const change of changes) addRows(steps, change); }
    }
  }

  /** Updates the progress bars that track a task whose state changed. */
  taskChanged(m: SchedulerMachine, ts: TaskState): void {
    for (const watch of this.#watches.values()) {
      if (watch.end === null && watch.groups.has(ts)) note(m, watch, ts);
    }
  }
}

function begin(m: SchedulerMachine, tasks: readonly TaskState[], request: BeginProgress): Watch {
  const { complete, by, toTheEnd = false, caller = ADMINISTRATOR } = request;
  const { found, failed } = needed(tasks, complete);
  const open = complete ? needed(tasks, false) : { found: new Set(found), failed };
  const left = open.found;
  for (const ts of tasks) found.add(ts);
  // Ignore failed tasks that the tracked tasks no longer need. Such a task was used as an input, and failed
  // only later, when it was recomputed.
  const first = [...open.failed].find((ts) => found.has(ts));
  // A failure has released the other inputs, whether or not they had run. Their jobs know which.
  if (first !== undefined) { for (const ts of found) if (failed.has(ts) || !isDone(ts)) left.add(ts); }
  const groups = new Map(Array.from(found, (ts) => [ts, groupOf(m, ts, by)]));
  const all: Record<string, number> = Object.create(null);
  const remaining: Record<string, number> = Object.create(null);
  for (const [ts, group] of groups) {
    all[group] = (all[group] ?? 0) + 1;
    remaining[group] = (remaining[group] ?? 0) + (left.has(ts) ? 1 : 0);
  }
  const watch: Watch = {
    by,
    groups,
    wanted: new Set(tasks),
    left,
    all,
    remaining,
    failures: new Map(),
    steps: new Map(),
    failureCount: 0,
    open: toTheEnd ? new Set(tasks.filter((ts) => left.has(ts))) : null,
    errors: [],
    end: null,
    caller,
    waiter: null,
  };
  for (const ts of found) {
    m.extensions.watch(ts);
    for (const rows of m.features.jobs.rowsOf(ts)) addRows(watch.steps, rows);
    countFailures(watch, ts);
  }
  if (first !== undefined) { for (const ts of toTheEnd ? open.failed : [first]) note(m, watch, ts); }
  else if (left.size === 0) end(m, watch, { status: "finished" });
  return watch;
}

/**
 * Returns the tasks that must run before `tasks` are done, and the failed tasks among their dependencies and
 * themselves. If `complete` is true, finished tasks are included.
 */
function needed(tasks: readonly TaskState[], complete: boolean): Record<"found" | "failed", Set<TaskState>> {
  const found = new Set<TaskState>();
  const failed = new Set<TaskState>();
  const stack = [...tasks];
  for (let ts = stack.pop(); ts !== undefined; ts = stack.pop()) {
    if (found.has(ts) || (!complete && ts.hasResult)) continue;
    if (ts.failure !== null) {
      failed.add(ts);
      if (!complete) continue;
    }
    found.add(ts);
    // Push one by one, because `push(...dependencies)` could exceed the limit on arguments.
    for (const dts of ts.dependencies) stack.push(dts);
  }
  return { found, failed };
}

function countFailures(watch: Watch, ts: TaskState): void {
  if (ts.failures === 0) return;
  watch.failureCount += ts.failures - (watch.failures.get(ts) ?? 0);
  watch.failures.set(ts, ts.failures);
}

function note(m: SchedulerMachine, watch: Watch, ts: TaskState): void {
  countFailures(watch, ts);
  if (ts.state === State.ERRED) {
    // Ignore the failure of a dependency that had already finished once. If a tracked task needs that
    // dependency again, the tracked task fails next, and names the dependency as the cause.
    if (!watch.left.has(ts) && !watch.wanted.has(ts)) return;
    const culprit = m.tasks.get(ts.failure?.culprit ?? ts.key) ?? ts;
    const { key } = watch.groups.has(culprit) && !watch.left.has(culprit) ? culprit : ts;
    noteEnd(m, watch, ts, {
      status: "error",
      key,
      exception: failureFor(m, ts, watch.caller)?.exception ?? null,
    });
  } else if (ts.state === State.MEMORY) {
    const group = watch.groups.get(ts) ?? "";
    if (watch.left.delete(ts)) watch.remaining[group] = (watch.remaining[group] ?? 0) - 1;
    if (watch.left.size === 0) end(m, watch, { status: "finished" });
    else noteEnd(m, watch, ts, undefined);
  } else if (ts.state === State.FORGOTTEN && watch.left.has(ts)) {
    noteEnd(m, watch, ts, { status: "error", key: ts.key, exception: null });
  }
}

/** Handles a task that has ended, and ends the bar if that was what it waited for. */
function noteEnd(m: SchedulerMachine, watch: Watch, ts: TaskState, error: End | undefined): void {
  const { open, errors } = watch;
  if (open === null) return error && end(m, watch, error);
  if (open.delete(ts) && error !== undefined) errors.push(error);
  if (open.size === 0) end(m, watch, errors[0] ?? { status: "finished" });
}

function end(m: SchedulerMachine, watch: Watch, how: End): void {
  if (watch.end !== null) return;
  watch.end = how;
  if (watch.waiter !== null) resumeRequest(m, watch.waiter, () => null);
  for (const ts of watch.groups.keys()) m.extensions.unwatch(ts);
}

function reportOf(watch: Watch): ProgressReport {
  const { by, groups, left, all, remaining, failureCount, errors, steps, end } = watch;
  const state = {
    ...steps.size > 0 && { steps: [...steps.values()] },
    ...failureCount > 0 && { failures: failureCount },
    ...errors.length > 0 && { errors: errors.length },
    ...end ?? { status: null },
  };
  if (by === null) return { all: groups.size, remaining: left.size, ...state };
  return { all, remaining: Object.assign(Object.create(null), remaining), ...state };
}

/** Returns a task's group name. For a span, that is a tuple key of the span's name and id. */
function groupOf(m: SchedulerMachine, ts: TaskState, by: Grouping | null): string {
  if (by === null) return "";
  if (by === "prefix") return ts.group.function === null ? ts.group.name : taskName(ts.key);
  const span = m.spans.ofGroup(ts.group);
  const name = span?.name.join(", ") ?? "default";
  return keyFromWire([name, span?.id ?? "default"]) ?? name;
}

/**
 * Finds the tasks that can make no progress, each with the cause and the cure. To report a new kind of stall,
 * yield it from {@linkcode stalledTasks}, and call the hook `scheduleCheck` where it can begin.
 */

import { StringMap } from "../../../../internal/collections/string_map.ts";
import { sum } from "../../../../internal/sum.ts";
import { bytesText } from "../../../../internal/units.ts";
import type { WaitingFacts } from "../../../../protocol/messages/monitoring/cluster_info.ts";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import { onlyExpired } from "../../handlers/expired_workers.ts";
import { MEMORY_CURE } from "../../model/errors.ts";
import type { Job } from "../../model/jobs/job.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { poolOf } from "../../model/records/task_classification.ts";
import type { TaskState } from "../../model/records/task_state.ts";
import type { WorkerPool } from "../../model/records/worker_pool.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import { haveSameConstraints, isPossibleWorker } from "../../placement/constraints.ts";
import { waitsForIsolation } from "../../placement/suspects.ts";
import { jobsOf } from "../jobs/task_counts.ts";
import { EXAMINED_MAX, missingWorker, reasonOf } from "./unrunnable_tasks.ts";

/** Why a task makes no progress, in words for its client. Tasks with the same `reason` share one warning. */
export interface Cause {
  /** The state of the job, with which the warning begins. */
  readonly heading: string;
  /** What happens to the task: completes "task x …". */
  readonly effect: string;
  /** The cause: completes "as …". */
  readonly reason: string;
  /** What the user can do, as a sentence without the full stop. */
  readonly cure: string;
}

/** Returns the cause of a task that waits for a worker. */
export function waiting(reason: string, cure: string): Cause {
  return { heading: "Waiting for a worker", effect: "can't run", reason, cure };
}

/** The cure for a missing worker. The scheduler can't know whether a cluster has already requested one. */
export const START_WORKER = "Start one, unless one is starting or waits in a batch queue";

const PAUSED = waiting(
  "its workers are paused because their memory is nearly full",
  "Release Futures that are no longer needed, raise --memory-limit, add workers, " +
    "or let the workers spill to disk (on Deno, that needs --allow-write)",
);
/** The one cause that is not warned of: `expired_workers.ts` ends such stalls. */
export const EXPIRED: Cause = waiting("the certificates of its workers have expired", "Renew them");
const NO_THREADS = waiting(
  "all threads of its workers are blocked by cancelled tasks",
  "Restart the workers, or start them with --executor processes, which can stop any task",
);
const ISOLATED = waiting(
  "a task that was on several dying workers must run alone on a worker",
  "Add a worker, or wait until the running tasks end",
);
const INTERRUPTED: Cause = {
  heading: "Repeating work",
  effect: "has to start again and again",
  reason: "its workers keep leaving the cluster",
  cure: "If they have a --lifetime or a time limit, make it longer than the work takes, or split the work " +
    "into shorter tasks. Otherwise see the workers' logs",
};

/** Returns the cause of a task whose workers keep leaving. `limit`: the bytes that the last one exceeded. */
export function interruptedAt(limit: number | undefined): Cause {
  if (limit === undefined) return INTERRUPTED;
  const reason = `its workers are killed for exceeding their memory limit of ${bytesText(limit)}`;
  return { ...INTERRUPTED, reason, cure: MEMORY_CURE };
}

/** Returns why a worker can start no task although it stays in the cluster; undefined if it can. */
export function blockOf(ws: WorkerState): Cause | undefined {
  if (ws.status === "paused") return ws.isExpired ? EXPIRED : PAUSED;
  return ws.nthreads === 0 ? NO_THREADS : undefined;
}

/**
 * Seconds for which a pause is left out of a report of the present. A worker that spills pauses briefly again
 * and again.
 */
const BRIEF_PAUSE_SECONDS = 3;

/**
 * Yields the tasks that no worker starts now. A task can have several causes.
 *
 * @param ignoredSince Workers that have paused for their memory after this time count as running.
 */
export function* stalledTasks(
  m: SchedulerMachine,
  ignoredSince = Infinity,
): Generator<readonly [TaskState, Cause], void, undefined> {
  for (const pool of m.pools) {
    let last: readonly [TaskState, Cause] | undefined; // tasks of a graph share their constraints
    const withCause = (ts: TaskState) => {
      if (waitsForIsolation(m, ts)) return [ts, ISOLATED] as const;
      return last = [ts, last !== undefined && haveSameConstraints(ts, last[0]) ? last[1] : causeOf(m, ts)];
    };
    const { blocked, isQueueStalled } = stallsIn(pool, ignoredSince);
    yield* blockedTasks(blocked);
    for (const ts of pool.unrunnable) yield withCause(ts);
    if (isQueueStalled) { for (const ts of pool.queued.values()) yield withCause(ts); }
  }
}

/** Returns the workers whose assigned tasks are stalled, and whether the queued tasks are. */
function stallsIn(
  { workers }: WorkerPool,
  ignoredSince: number,
): { blocked: WorkerState[]; isQueueStalled: boolean } {
  const isUsable = ({ status, isExpired, pausedAt, nthreads }: WorkerState) =>
    (status === "running" || (status === "paused" && !isExpired && pausedAt > ignoredSince)) && nthreads > 0;
  const usable = workers.filter(isUsable);
  // Tasks on a blocked worker can still be stolen, unless the other workers are idle and have not done so.
  const isIdle = usable.every(({ busy }) => busy === 0);
  const blocked = isIdle ? workers.filter((ws) => !isUsable(ws) && blockOf(ws) !== undefined) : [];
  return { blocked, isQueueStalled: usable.length === 0 };
}

/** Returns the number of the tasks of {@linkcode stallsByReason}, without its limit. */
export function stalledCount(m: SchedulerMachine): number {
  const notStarted = (ws: WorkerState) =>
    ws.processing.size -
    Object.keys(ws.executing).filter((key) => m.tasks.get(key as Key)?.processingOn === ws).length;
  return sum(m.pools, (pool) => {
    const { blocked, isQueueStalled } = stallsIn(pool, m.now - BRIEF_PAUSE_SECONDS);
    return sum(blocked, notStarted) + pool.unrunnable.size + (isQueueStalled ? pool.queued.size : 0);
  });
}

/** The tasks and graphs that are stalled for one reason. */
export interface Stall extends WaitingFacts {
  /** The running jobs that wait for them. */
  readonly jobs: ReadonlySet<Job>;
}

/** Groups the stalled tasks, and the graphs that no worker can turn into tasks, by reason. */
export function stallsByReason(m: SchedulerMachine): Stall[] {
  const stalls = new StringMap<string, { reason: string; tasks: number; graphs: number; jobs: Set<Job> }>();
  const stallOf = (reason: string, jobs: readonly Job[]) => {
    let stall = stalls.get(reason);
    if (stall === undefined) stalls.set(reason, stall = { reason, tasks: 0, graphs: 0, jobs: new Set() });
    for (const job of jobs) stall.jobs.add(job);
    return stall;
  };
  const tasks = stalledTasks(m, m.now - BRIEF_PAUSE_SECONDS).take(EXAMINED_MAX);
  for (const [ts, { reason }] of tasks) stallOf(reason, jobsOf(ts)).tasks++;
  for (const count of m.promised.graphs.values()) stallOf(missingWorker("python"), []).graphs += count;
  return [...stalls.values()];
}

/** Yields the tasks that are assigned to blocked workers, and have not started. */
function* blockedTasks(
  workers: readonly WorkerState[],
): Generator<readonly [TaskState, Cause], void, undefined> {
  for (const ws of workers) {
    const cause = blockOf(ws);
    if (cause === undefined) continue;
    for (const ts of ws.processing) if (!Object.hasOwn(ws.executing, ts.key)) yield [ts, cause];
  }
}

/** Returns why no worker takes a task in the state `no-worker` or `queued`. */
export function causeOf(m: SchedulerMachine, ts: TaskState): Cause {
  if (waitsForIsolation(m, ts)) return ISOLATED;
  const { workers } = poolOf(ts);
  for (const ws of workers) {
    const cause = blockOf(ws);
    if (cause !== undefined && cause !== EXPIRED && isPossibleWorker(m, ts, ws)) return cause;
  }
  if (onlyExpired(m, ts) !== undefined) return EXPIRED;
  const isConstrained = workers.length > 0 && (ts.restrictions !== null || ts.resources !== null);
  const cure = isConstrained
    ? `Start such a worker, or change the task's "workers" or "resources"`
    : START_WORKER;
  return waiting(reasonOf(m, ts), cure);
}

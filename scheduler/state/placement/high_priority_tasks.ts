/**
 * Finds a thread for an urgent task: one whose user priority is higher than that of the tasks which keep all
 * workers busy.
 *
 * A worker starts such a task before all others that are waiting there. So the worker's load says little;
 * what matters is when one of its running tasks ends. Urgent tasks in the queue get their first worker from
 * `decideWorkerOvertaking` in `placement.ts`.
 *
 * @module
 */

import type { SchedulerMachine } from "../model/state_machine_data.ts";
import { mayMoveTasks, rotatingWorkers } from "./move_candidates.ts";
import { noteRecall, secondsToFetch } from "../model/stealing_costs.ts";
import { mayRun } from "./constraints.ts";
import { MANY_WORKERS } from "./placement.ts";
import type { Pool } from "../model/worker_pool.ts";
import { hasFreeThread, isWorthFetching, spread, SPREAD_SECONDS_MIN } from "./eager_load_balancing.ts";
import type { TaskState } from "../model/task_state.ts";
import { Thief } from "./thieves.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { isMovableAnywhere } from "../model/task_classification.ts";

/**
 * A task moves to another worker only if it would start earlier there by at least this fraction of its
 * duration. The margin is needed because the estimates are rough.
 */
const GAIN_SHARE = 0.5;
/**
 * A task is recalled only if it has waited for at least this number of seconds, and would start earlier
 * elsewhere by at least as much.
 */
const RECALL_SECONDS = 0.05;
/** Minimum expected remaining time of a running task, as a fraction of its usual duration. */
const REST_MIN = 0.25;
/** Maximum number of a worker's most recent tasks that are examined. */
const EXAMINED_MAX = 32;
/** Maximum number of tasks for which one scan compares workers. */
const COMPARED_MAX = 64;
/**
 * A task moves from one busy worker to another only if the resulting transfers take at most this fraction of
 * the task's time. The fraction is small, because the transfers are extra work for busy workers.
 */
const TRANSFER_SHARE = 0.01;

/**
 * Whether a busy Deno worker has a task of lower priority than `ts`, and few tasks of equal or higher
 * priority.
 */
export function overtakes({ urgency }: TaskState, ws: WorkerState): boolean { // hot: per task
  const { pool, urgencyCounts } = ws;
  if (urgency >= pool.leastUrgent || urgency >= urgencyCounts.least) return false;
  const many = ws.nthreads + EXAMINED_MAX;
  return pool.runtime === "deno" && !hasFreeThread(ws) && urgencyCounts.countUpTo(urgency, many) < many;
}

/**
 * Marks a worker for the next work-stealing scan if its new task `ts` will run ahead of lower-priority tasks.
 */
export function noteOvertaking(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per task
  if (!overtakes(ts, ws)) return;
  if (ws.urgencyCounts.countUpTo(ts.urgency, 1) === 0) ws.overtakenAt = m.now;
  ws.pool.overtaken.add(ws);
}

/**
 * Returns the worker for an urgent task that would run ahead of other tasks on `chosen`. That is `chosen`
 * itself, or a worker that would start the task earlier.
 */
export function spreadUrgent(m: SchedulerMachine, ts: TaskState, chosen: WorkerState): WorkerState {
  if (!mayMoveTasks(m) || !isMovableAnywhere(ts)) return spread(m, ts, chosen);
  const { duration } = ts.group.prefix;
  if (duration < SPREAD_SECONDS_MIN && ts.dependencies.size > 0) return chosen;
  const others = candidates(m, ts, chosen, duration);
  return earliest(others, startOn(m, ts, chosen) - GAIN_SHARE * duration, (ws) => startOn(m, ts, ws)) ??
    chosen;
}

/** Returns the urgent tasks that workers should give back, and marks them as recalled. */
export function urgentTasksToMove(m: SchedulerMachine, { overtaken }: Pool): Map<WorkerState, TaskState[]> {
  const leaving = new Map<WorkerState, TaskState[]>();
  const promised = new Map<WorkerState, number>();
  let left = mayMoveTasks(m) ? COMPARED_MAX : 0;
  for (const ws of [...overtaken]) {
    if (left <= 0) break;
    const urgent = lastTasks(ws).filter((ts) =>
      overtakes(ts, ws) && isMovableAnywhere(ts) && !ws.recalled.has(ts)
    );
    overtaken.delete(ws);
    if (urgent.length === 0 || ws.busy <= ws.nthreads) continue;
    overtaken.add(ws); // move to the end, so that the next scan starts with the others
    const tasks: TaskState[] = [];
    for (const ts of urgent) {
      if (!isDue(m, ts, ws)) continue;
      if (left-- <= 0) break;
      const others = [...candidates(m, ts, ws, secondsWaited(m, ws))];
      if (recall(m, ts, ws, others, promised)) tasks.unshift(ts);
      // If this task is not worth moving, stop: tasks that were sent earlier would gain even less.
      else if (others.length > 0) break;
    }
    if (tasks.length > 0) leaving.set(ws, tasks);
  }
  return leaving;
}

/**
 * Seconds for which a worker's urgent tasks have waited without any task starting or ending on that worker.
 */
function secondsWaited(m: SchedulerMachine, ws: WorkerState): number {
  return m.now - Math.max(ws.overtakenAt, ws.progressAt);
}

/** Whether a task has waited long enough to be considered for another worker. */
function isDue(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean {
  // The task must wait at least as long as it did on its previous workers. Otherwise it could keep leaving
  // each worker just before a thread becomes free.
  const before = m.urgentWaits.get(ts) ?? 0;
  return secondsWaited(m, ws) >= Math.max(before, ts.group.prefix.duration, RECALL_SECONDS);
}

/**
 * Marks a task as recalled if it would wait less than half as long on one of `others`. Returns whether it
 * did.
 *
 * @param promised Seconds of urgent work that each worker gains or loses in this scan.
 */
function recall(
  m: SchedulerMachine,
  ts: TaskState,
  ws: WorkerState,
  others: readonly WorkerState[],
  promised: Map<WorkerState, number>,
): boolean {
  const startAfterScan = (worker: WorkerState) => startOn(m, ts, worker) + (promised.get(worker) ?? 0);
  const to = earliest(others, (startAfterScan(ws) - delayBy(ts, ws)) / 2 - RECALL_SECONDS, startAfterScan);
  if (to === undefined) return false;
  promised.set(ws, (promised.get(ws) ?? 0) - delayBy(ts, ws));
  promised.set(to, (promised.get(to) ?? 0) + delayBy(ts, to));
  m.urgentWaits.set(ts, (m.urgentWaits.get(ts) ?? 0) + secondsWaited(m, ws));
  noteRecall(m, ts, to);
  return true;
}

/** Returns the worker for which an urgent task was recalled from `ws`, if it can still go there. */
export function promisedWorker(m: SchedulerMachine, ts: TaskState, ws: WorkerState): WorkerState | null {
  const to = m.urgentWaits.has(ts) ? ws.recalled.get(ts)?.to ?? null : null;
  return to !== null && takesTasks(to) && mayRun(m, ts, to) && mayMoveTasks(m) && isMovableAnywhere(ts)
    ? to
    : null;
}

function takesTasks(ws: WorkerState): boolean {
  return ws.nthreads > 0 && ws.pool.running.has(ws);
}

/** Yields some workers other than `ws` to which a task could move in a small fraction of `seconds`. */
function* candidates(
  m: SchedulerMachine,
  ts: TaskState,
  ws: WorkerState,
  seconds: number,
): Iterable<WorkerState> {
  const resultBytes = ts.dependents.size === 0 ? 0 : ts.group.largestBytes;
  for (const other of new Set([...ws.pool.idle.values().take(MANY_WORKERS), ...rotatingWorkers(ws.pool)])) {
    const isCheap = (shareOfInputs(ts, other) + resultBytes) / m.bandwidth <= TRANSFER_SHARE * seconds;
    if (other !== ws && (isCheap || hasFreeThread(other)) && isWorthFetching(m, ts, other, seconds)) {
      yield other;
    }
  }
}

/** Bytes that a worker would fetch for a task. Each input is shared among the tasks that wait for it. */
function shareOfInputs({ dependencies }: TaskState, ws: WorkerState): number {
  let nbytes = 0;
  for (const dts of dependencies.list) if (!ws.hasWhat.has(dts)) nbytes += dts.size / dts.waiters.size;
  return nbytes;
}

/** Returns the worker with the earliest start, if that is in less than `seconds`. */
function earliest(
  workers: Iterable<WorkerState>,
  seconds: number,
  startOf: (ws: WorkerState) => number,
): WorkerState | undefined {
  if (seconds <= 0) return undefined;
  let found: WorkerState | undefined;
  for (const ws of workers) {
    const start = startOf(ws);
    if (start < seconds) [found, seconds] = [ws, start];
  }
  return found;
}

/** Estimates the seconds until a worker would start a task, after its tasks of equal or higher priority. */
function startOn(m: SchedulerMachine, ts: TaskState, ws: WorkerState): number {
  if (!takesTasks(ws)) return Infinity;
  if (!overtakes(ts, ws)) return new Thief(m, ws).startOf(ts);
  const count = ws.urgencyCounts.countUpTo(ts.urgency);
  const ahead = count === 0 ? 0 : delayByUrgent(ts, ws, count);
  const running = m.now - ws.progressAt;
  const fetching = secondsToFetch(m, ts, ws);
  // If a task has ended on this worker since its urgent tasks arrived, those are now running on the thread
  // that it freed.
  if (count > 0 && ws.overtakenAt < ws.progressAt) return Math.max(ahead, running) + fetching;
  const usual = usualSeconds(ws);
  const secondsUntilFree = (Math.max(usual - running, 0) + REST_MIN * usual) / ws.nthreads;
  const overdue = Math.max(running - usual, 0); // an overdue task is expected to need as long again
  return secondsUntilFree + overdue + ahead + fetching;
}

/**
 * Sums the delay from a worker's `count` tasks that are at least as urgent as `ts`. Tasks that are not
 * examined are assumed to take as long as `ts`.
 */
function delayByUrgent(ts: TaskState, ws: WorkerState, count: number): number {
  const seen = lastTasks(ws).filter(({ urgency }) => urgency <= ts.urgency);
  const usual = usualSeconds(ws);
  const unseen = Math.max(count - seen.length, 0) * delayBy(ts, ws, usual);
  return seen.reduce((sum, other) => sum + delayBy(other, ws, usual), unseen);
}

/** Seconds by which an urgent task delays the next one: until it ends, or another thread is free. */
function delayBy({ group }: TaskState, ws: WorkerState, usual = usualSeconds(ws)): number {
  const { duration } = group.prefix;
  return Math.min(duration, Math.max(duration, usual) / Math.max(ws.nthreads, 1));
}

/** Usual duration in seconds of a worker's oldest task, which is the one most likely to be running. */
function usualSeconds({ processing, longRunning }: WorkerState): number {
  const oldest = longRunning.size === 0
    ? processing.first
    : Iterator.from(processing).take(EXAMINED_MAX).find((ts) => !longRunning.has(ts));
  if (oldest === undefined) return 0;
  const { runs, duration } = oldest.group.prefix;
  // Prefer the mean. A single straggler raises `duration` so much that it would never appear overdue.
  return runs.mean || duration;
}

/** Returns the tasks that a worker got last and that need a thread, the latest first. */
function lastTasks({ processing, longRunning }: WorkerState): TaskState[] {
  const tasks = processing.latest(EXAMINED_MAX);
  return longRunning.size === 0 ? tasks : tasks.filter((ts) => !longRunning.has(ts));
}

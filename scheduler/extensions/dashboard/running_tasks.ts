/**
 * Decides which of a worker's assigned tasks the dashboard counts as running. All panels use this one rule.
 */

import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";

/** A task that was running at its worker's last heartbeat, and has not ended since. */
export interface StartedTask {
  /** The task. */
  readonly ts: TaskState;
  /** Seconds for which it has run. */
  readonly seconds: number;
}

/** Returns the tasks that the worker has reported as running, and that have not ended. */
export function startedTasks(m: SchedulerMachine, ws: WorkerState): StartedTask[] {
  const started: StartedTask[] = [];
  for (const key in ws.executing) {
    const ts = m.tasks.get(key as Key);
    const seconds = (ws.executing[key] ?? 0) + m.now - ws.reportedAt;
    if (ts?.processingOn === ws && seconds >= 0 && seconds < Infinity) started.push({ ts, seconds });
  }
  return started;
}

/**
 * Returns the tasks that are running on a worker. Workers report their running tasks only in heartbeats, and
 * most tasks are shorter than the time between two. So the other threads are assumed to have started the
 * tasks that were assigned first, among those whose inputs are on the worker.
 */
export function runningTasks(ws: WorkerState, started: readonly StartedTask[]): Set<TaskState> {
  const running = new Set([...ws.longRunning, ...started.map(({ ts }) => ts)]);
  if (ws.status !== "running") return running;
  for (const ts of ws.processing) {
    if (running.size >= ws.nthreads + ws.longRunning.size) break;
    const lacksInput = ws.needsWhat.size > 0 && ts.dependencies.values().some((dts) => ws.needsWhat.has(dts));
    if (!lacksInput) running.add(ts);
  }
  return running;
}

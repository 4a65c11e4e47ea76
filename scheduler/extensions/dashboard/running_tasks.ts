/**
 * Decides which of a worker's assigned tasks the dashboard counts as running. All panels use this one rule.
 */

import type { JobWorkers } from "../../../protocol/messages/monitoring/dashboard_data.ts";
import { counterIn } from "../../state/features/jobs/task_counts.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskGroup } from "../../state/model/records/task_group.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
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
 * Returns the tasks that are running on a worker: as many of each group as it reported in its last heartbeat,
 * while it has that many. Most tasks are shorter than the time between two heartbeats, so one that has ended
 * since is replaced by the next of its group.
 */
export function runningTasks(ws: WorkerState, started: readonly StartedTask[]): Set<TaskState> {
  const running = new Set(started.map(({ ts }) => ts));
  const ended = new Map<TaskGroup, number>();
  for (const group of ws.executingGroups) ended.set(group, (ended.get(group) ?? 0) + 1);
  for (const { group } of running) ended.set(group, (ended.get(group) ?? 0) - 1);
  const most = Math.min(ws.executingGroups.length, ws.nthreads + ws.longRunning.size);
  for (const ts of ws.status === "running" ? ws.processing : []) {
    if (running.size >= most) break;
    const count = ended.get(ts.group) ?? 0;
    if (count <= 0 || running.has(ts) || ts.dependencies.values().some((dts) => ws.needsWhat.has(dts))) {
      continue;
    }
    running.add(ts);
    ended.set(ts.group, count - 1);
  }
  return running;
}

/** Returns the workers that have tasks of the job with this id or name. */
export function jobWorkers(m: SchedulerMachine, name: string): JobWorkers {
  const job = m.features.jobs.find(name);
  const isOwn = (ts: TaskState) => job !== undefined && counterIn(job, ts) !== undefined;
  const workers = [...m.workers.values()].filter((ws) => Iterator.from(ws.processing).some(isOwn));
  return {
    addresses: workers.map(({ address }) => address),
    areShared: workers.some((ws) => !runningTasks(ws, startedTasks(m, ws)).values().every(isOwn)),
  };
}

/** Names the state of a task with the words in which jobs count their tasks. */

import type { TaskStatus } from "../../../protocol/messages/monitoring/dashboard_data.ts";
import { isDone } from "../../state/features/jobs/task_counts.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import { runningTasks, startedTasks } from "./running_tasks.ts";

/** Returns the status of a task. */
export type StatusOf = (ts: TaskState) => TaskStatus;

/** Returns a {@linkcode StatusOf} that is valid until the state changes. */
export function statuses(m: SchedulerMachine): StatusOf {
  const running = new Map<WorkerState, Set<TaskState>>();
  const isRunning = (ts: TaskState, ws: WorkerState) => {
    if (!running.has(ws)) running.set(ws, runningTasks(ws, startedTasks(m, ws)));
    return running.get(ws)?.has(ts);
  };
  return (ts) => {
    switch (ts.state) {
      case State.MEMORY:
        return "done";
      case State.ERRED:
        return ts.failure?.culprit === ts.key ? "failed" : "skipped";
      case State.RELEASED:
      case State.FORGOTTEN:
        return isDone(ts) ? "done" : "cancelled";
      default:
        return ts.processingOn !== null && isRunning(ts, ts.processingOn) ? "running" : "pending";
    }
  };
}

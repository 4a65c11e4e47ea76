/** Accounts for each run that a worker reports. All sums of runs are updated from here. */

import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { isPlausible } from "../../../protocol/messages/types/start_stop.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

/** Adds a run to the totals of its prefix, span and jobs, and reports it. The task has its new state. */
export function recordRun( // hot: per task
  m: SchedulerMachine,
  ts: TaskState,
  ws: WorkerState,
  message: TaskFinished | TaskErred,
): void {
  const hasFailed = message.op !== "task-finished";
  let compute: number | undefined;
  let transfer = 0;
  for (const step of message.startstops) {
    if (!isPlausible(step)) continue;
    if (step.action === "compute") compute = (compute ?? 0) + step.stop - step.start;
    else if (step.action === "transfer") transfer += step.stop - step.start;
  }
  if (hasFailed || message.cached !== true) m.features.jobs.taskRan(ts, ws, compute, hasFailed);
  if (hasFailed && ts.state !== State.ERRED) return m.extensions.taskRetried(m, ts, ws, message);
  const totals = m.groups.totalsOf(ts.group);
  totals.compute += compute ?? 0;
  totals.transfer += transfer;
  if (hasFailed) totals.erred++;
  else {
    totals.finished++;
    m.spans.of(ts)?.addResult(message);
  }
  m.extensions.taskRan(m, ts, ws, message);
}

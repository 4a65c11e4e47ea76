/** Registers the end of a task's current run. */

import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { State, type TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { transition } from "../transitions/transitions.ts";
import { isDrained, mustRunElsewhere } from "../features/retirement/drained_workers.ts";

/** Takes the result of a task's current run, unless it would be lost with its drained worker. */
// hot: per task
export function finishRun(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskFinished): void {
  if (isDrained(m, ws) && mustRunElsewhere(m, ts)) return m.recommendations.add(ts, State.RELEASED);
  if (ts.limit !== null) noteRunStart(m, ts, message);
  transition(m, ts, State.MEMORY, message);
  m.extensions.taskRan(m, ts, ws, message);
}

/** Tells a task's limiter when the run that has just ended started. No two clocks are compared. */
export function noteRunStart(
  m: SchedulerMachine,
  ts: TaskState,
  { startstops }: TaskFinished | TaskErred,
): void {
  const run = startstops.findLast(({ action }) => action === "compute");
  if (run !== undefined) m.limiters.noteStart(ts, m.now - Math.max(run.stop - run.start, 0));
}

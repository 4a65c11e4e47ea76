/**
 * Records which results a program may have seen, so that they don't change (`handlers/changed_results.ts`).
 */

import type { SchedulerMachine } from "./scheduler_machine.ts";
import { Exposure, type TaskState } from "./task_state.ts";

/** Notes that a program may have read the task's result, if it has finished, and so has seen its inputs. */
export function noteSeen(m: SchedulerMachine, ts: TaskState): void { // hot: per task
  if (ts.exposure !== Exposure.COMPUTED) return;
  ts.exposure = Exposure.SEEN;
  const stack = [ts];
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    m.journal?.taskChanged(next);
    for (const dts of next.dependencies.list) {
      if (dts.exposure === Exposure.SEEN) continue;
      dts.exposure = Exposure.SEEN;
      stack.push(dts);
    }
  }
}

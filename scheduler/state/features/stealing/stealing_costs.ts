/** Estimates the cost of moving a task to another worker (`distributed/stealing.py`, `steal_time_ratio`). */

import { assert } from "../../../../internal/assert.ts";
import { slowdownOf } from "../../model/records/transfer_routes.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { TaskState } from "../../model/records/task_state.ts";

/** Dask's cost levels: the factor by which a task takes longer if its inputs must be fetched first. */
export const COST_MULTIPLIERS: readonly number[] = Array.from(
  { length: 15 },
  (_, level) => level === 0 ? 1 : 1 + 2 ** (level - 6),
);

/** Totals of the tasks recalled so far, by cost level. */
export class MoveTotals {
  /** Number of tasks. */
  readonly counts: number[] = COST_MULTIPLIERS.map(() => 0);
  /** Seconds that the tasks would have taken on their original workers. */
  readonly seconds: number[] = COST_MULTIPLIERS.map(() => 0);

  /** Counts one recalled task. */
  add(level: number, seconds: number): void {
    assert(seconds >= 0, "A task's duration is negative");
    this.counts[level] = (this.counts[level] ?? 0) + 1;
    this.seconds[level] = (this.seconds[level] ?? 0) + seconds;
  }
}

/** Returns the cost level of moving a task, an index into `COST_MULTIPLIERS`; 0 if it has no inputs. */
export function levelOf(m: SchedulerMachine, ts: TaskState): number {
  let nbytes = 0;
  for (const dts of ts.dependencies.list) nbytes += slowdownOf(dts) * ts.bytesTakenOf(dts);
  if (nbytes === 0) return 0;
  const ratio = nbytes / m.bandwidth / Math.max(ts.group.prefix.duration, 1e-6);
  return Math.min(Math.max(Math.round(Math.log2(ratio) + 6), 1), COST_MULTIPLIERS.length - 1);
}

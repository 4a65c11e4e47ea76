/**
 * What it costs to move a task to another worker (`distributed/stealing.py`, `steal_time_ratio`).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { SchedulerMachine } from "./machine.ts";
import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** Shorter tasks are not asked back. That takes three messages, and their turn would come earlier. */
export const RECALL_SECONDS_MIN = 0.005;

/** How much longer a task takes if its inputs have to be fetched first, by level. Those of Dask. */
export const COST_MULTIPLIERS: readonly number[] = Array.from(
  { length: 15 },
  (_, level) => level === 0 ? 1 : 1 + 2 ** (level - 6),
);

/** What workers were asked to give back so far, by level. */
export class MoveTotals {
  /** Number of tasks. */
  readonly counts: number[] = COST_MULTIPLIERS.map(() => 0);
  /** Seconds that they would have taken where they were. */
  readonly seconds: number[] = COST_MULTIPLIERS.map(() => 0);

  /** One task more. */
  add(level: number, seconds: number): void {
    assert(seconds >= 0, "A task takes less than no time");
    this.counts[level] = (this.counts[level] ?? 0) + 1;
    this.seconds[level] = (this.seconds[level] ?? 0) + seconds;
  }
}

/**
 * Returns the seconds for which nothing has begun or ended on a worker, beyond what its tasks usually take.
 * It is expected to need as long again.
 *
 * @param occupancy Seconds of work that it has.
 */
export function stuckSeconds(m: SchedulerMachine, ws: WorkerState, occupancy: number): number {
  return ws.busy === 0 ? 0 : Math.max(m.now - ws.progressAt - occupancy / ws.busy, 0);
}

/** Returns the seconds to fetch the inputs of a task that a worker lacks. */
export function secondsToFetch(m: SchedulerMachine, { dependencies }: TaskState, ws: WorkerState): number {
  let nbytes = 0;
  for (const dts of dependencies.list) if (!ws.hasWhat.has(dts)) nbytes += dts.size;
  return nbytes / m.bandwidth;
}

/** Returns the level of a task: 0 if it has no inputs. */
export function levelOf(m: SchedulerMachine, { dependencies, group }: TaskState): number {
  let nbytes = 0;
  for (const dts of dependencies.list) nbytes += dts.size;
  if (nbytes === 0) return 0;
  const ratio = nbytes / m.bandwidth / Math.max(group.prefix.duration, 1e-6);
  return Math.min(Math.max(Math.round(Math.log2(ratio) + 6), 1), COST_MULTIPLIERS.length - 1);
}

/** Notes that a task is asked back for another worker. It would have taken `seconds` where it is. */
export function noteRecall(
  m: SchedulerMachine,
  ts: TaskState,
  to: WorkerState,
  seconds: number = ts.group.prefix.duration,
): void {
  assert(ts.processingOn !== null, "A task is asked back that no worker has");
  ts.processingOn.addRecalled(ts, { to, look: m.looks });
  m.moves.add(levelOf(m, ts), seconds);
}

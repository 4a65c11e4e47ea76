/**
 * Runs a task alone if one more worker death would fail it with `KilledWorker`.
 *
 * The scheduler can't know which task killed a worker, so it counts the death against all tasks of that
 * worker. Without this rule, tasks that are placed next to the guilty one every time would fail with it, as
 * they do in Dask. Earlier attempts still share a worker, because most deaths are not caused by a task.
 *
 * `constraints.ts` enforces the rule. This module tracks the workers and the waiting tasks.
 *
 * @module
 */

import type { SchedulerMachine } from "../model/state_machine_data.ts";
import { poolOf } from "../model/task_classification.ts";
import { State, type TaskState } from "../model/task_state.ts";
import type { Pool } from "../model/worker_pool.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { mayRun, mustRunAlone, possibleWorkers } from "./constraints.ts";

/** Records that a task is placed on a worker, which then takes no others if the task must run alone. */
export function noteIsolated(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per task
  if (mustRunAlone(m, ts)) ws.pool.isolation.workers.set(ws, ts);
}

/** Records a ready task that found no worker, if this rule may be the reason. */
export function noteHeldBack(m: SchedulerMachine, ts: TaskState): void { // hot: per task
  const { isolation } = poolOf(ts);
  if (mustRunAlone(m, ts)) isolation.suspects.add(ts);
  else if (isolation.workers.size > 0 && ts.state === State.NO_WORKER) isolation.heldBack.add(ts);
}

/** Whether a task in the state `no-worker` has a suitable worker, and waits only because of this rule. */
export function waitsForIsolation(m: SchedulerMachine, ts: TaskState): boolean {
  const { isolation, running } = poolOf(ts);
  if (!isolation.suspects.has(ts) && !isolation.heldBack.has(ts)) return false;
  return (possibleWorkers(m, ts) ?? running).size > 0;
}

/**
 * Gives waiting suspects to empty workers. Then, if a worker has finished its suspect and got no other,
 * retries the tasks that were held back.
 *
 * @param runTransitions Makes the recommended transitions.
 */
export function placeHeldBack(
  m: SchedulerMachine,
  { isolation, running }: Pool,
  runTransitions: (m: SchedulerMachine) => void,
): void { // hot: per task
  const { suspects, heldBack, workers } = isolation;
  if (suspects.size + workers.size === 0) return;
  for (const ws of running) {
    for (const ts of suspects) {
      if (ts.state !== State.NO_WORKER && ts.state !== State.QUEUED) suspects.delete(ts);
      else if (ws.busy > 0) break;
      else if (mayRun(m, ts, ws)) {
        m.recommendations.add(ts, State.PROCESSING);
        runTransitions(m);
      }
    }
  }
  const count = workers.size;
  for (const ws of workers.keys()) if (!isolation.isIsolated(ws)) workers.delete(ws);
  if (workers.size === count) return;
  const waiting = [...heldBack].filter((ts) => ts.state === State.NO_WORKER);
  heldBack.clear();
  m.recommendAll(waiting, State.PROCESSING);
  runTransitions(m);
}

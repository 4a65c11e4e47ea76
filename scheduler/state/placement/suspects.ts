/**
 * Runs a task alone if one more worker death would fail it with `KilledWorker`.
 *
 * The scheduler can't know which task killed a worker, so it counts the death against all tasks of that
 * worker. Without this rule, tasks that are placed next to the guilty one every time would fail with it, as
 * they do in Dask. Earlier attempts still share a worker, because most deaths are not caused by a task.
 *
 * @module
 */

import type { SchedulerMachine } from "../model/state_machine_data.ts";
import { poolOf } from "../model/task_classification.ts";
import { State, type TaskState } from "../model/task_state.ts";
import type { Pool } from "../model/worker_pool.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { isPossibleWorker, possibleWorkers } from "./constraints.ts";

/** Whether a task is a suspect: it was on dying workers, and the next death would fail it. */
export function mustRunAlone(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  return ts.suspicious > 0 && ts.suspicious >= m.allowedFailures;
}

/** Whether a task may be added to the tasks that a worker has now. */
export function mayShare(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean { // hot: per task
  return mustRunAlone(m, ts) ? ws.busy === 0 : !ws.pool.isolation.isIsolated(ws);
}

/** Returns the possible workers of a task for which {@linkcode mayShare} holds. */
export function workersToShare(m: SchedulerMachine, ts: TaskState): Set<WorkerState> {
  const possible = possibleWorkers(m, ts) ?? poolOf(ts).running;
  return new Set(possible.values().filter((ws) => mayShare(m, ts, ws)));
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
      else if (isPossibleWorker(m, ts, ws)) {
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

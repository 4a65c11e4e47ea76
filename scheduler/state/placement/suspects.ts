/**
 * Runs a task alone if one more worker death would fail it with `KilledWorker`.
 *
 * The scheduler can't know which task killed a worker, so it counts the death against all tasks of that
 * worker. Without this rule, tasks that are placed next to the guilty one every time would fail with it, as
 * they do in Dask. Earlier attempts still share a worker, because most deaths are not caused by a task.
 *
 * Long tasks may keep every worker busy, and a queued suspect blocks the queue. So the wait for an empty
 * worker is limited. After it, the suspect joins the tasks of a worker, which still takes no further ones.
 *
 * `constraints.ts` enforces the rule. This module tracks the workers and the waiting tasks.
 */

import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { poolOf } from "../model/records/task_classification.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import type { WorkerPool } from "../model/records/worker_pool.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { mustRunAlone, obstacleOf, possibleWorkers } from "./constraints.ts";

/** Maximum number of seconds for which a suspect waits for an empty worker. */
const WAIT_SECONDS = 60;

/** Records that a task is placed on a worker, which then takes no others if the task must run alone. */
export function noteIsolated(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per task
  if (!mustRunAlone(m, ts)) return;
  const { workers, suspects } = ws.pool.isolation;
  workers.set(ws, ts);
  suspects.delete(ts);
}

/** Records a ready task that found no worker, if this rule may be the reason. */
export function noteUnplaced(m: SchedulerMachine, ts: TaskState): void { // hot: per task
  const { isolation } = poolOf(ts);
  if (mustRunAlone(m, ts)) {
    if (isolation.suspects.has(ts)) return;
    isolation.suspects.set(ts, m.now + WAIT_SECONDS);
    isolation.deadline = Math.min(isolation.deadline, m.now + WAIT_SECONDS);
  } else if (isolation.workers.size > 0 && ts.state === State.NO_WORKER) isolation.displaced.add(ts);
}

/** Whether a task in the state `no-worker` has a suitable worker, and waits only because of this rule. */
export function waitsForIsolation(m: SchedulerMachine, ts: TaskState): boolean {
  const { isolation, running } = poolOf(ts);
  if (!isolation.suspects.has(ts) && !isolation.displaced.has(ts)) return false;
  return (possibleWorkers(m, ts) ?? running).size > 0;
}

/**
 * Gives waiting suspects to empty workers, and overdue ones to busy workers too. Then, if a worker has
 * finished its suspect and got no other, retries the displaced tasks.
 *
 * @param runTransitions Makes the recommended transitions.
 */
export function placeSuspects(
  m: SchedulerMachine,
  { isolation, running }: WorkerPool,
  runTransitions: (m: SchedulerMachine) => void,
): void { // hot: per task
  const { suspects, displaced, workers } = isolation;
  if (m.now >= isolation.deadline) {
    isolation.deadline = suspects.values().find((time) => time > m.now) ?? Infinity;
  }
  if (suspects.size + workers.size === 0) return;
  for (const ws of running) {
    for (const ts of suspects.keys()) {
      if (ts.state !== State.NO_WORKER && ts.state !== State.QUEUED) suspects.delete(ts);
      else if (isolation.isIsolated(ws) || (ws.busy > 0 && !isolation.isOverdue(ts, m.now))) break;
      else {
        // If the worker can't fetch an input, the transition has that computed again, or fails the task.
        const obstacle = obstacleOf(m, ts, ws);
        if (obstacle !== null && obstacle !== "unreachable") continue;
        m.recommendations.add(ts, State.PROCESSING);
        runTransitions(m);
      }
    }
  }
  const count = workers.size;
  for (const ws of workers.keys()) if (!isolation.isIsolated(ws)) workers.delete(ws);
  if (workers.size === count) return;
  const waiting = [...displaced].filter((ts) => ts.state === State.NO_WORKER);
  displaced.clear();
  m.recommendAll(waiting, State.PROCESSING);
  runTransitions(m);
}

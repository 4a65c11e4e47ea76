/**
 * Chooses a worker for a root-ish task, which waits in the scheduler's queue while all workers are full
 * (`distributed/scheduler.py`, `decide_worker_rootish_*`).
 */

import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { poolOf } from "../model/records/task_classification.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import type { WorkerPool } from "../model/records/worker_pool.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { earliest, MANY_WORKERS } from "./candidates.ts";
import { mayRun } from "./constraints.ts";
import { takeOwedTurn } from "./queue_starvation.ts";
import { joinPartner, joinSiblings, leadSiblings } from "./sibling_batching.ts";
import { isWorkerFull } from "./worker_load.ts";

/**
 * Whether some worker may have tasks with a lower user priority than `ts`. Submission order does not count.
 */
// hot: per stimulus
export function mayOvertake({ priority }: TaskState, pool: WorkerPool): boolean {
  return (priority[0] ?? 0) < pool.leastUrgent;
}

/**
 * Returns a worker for a task with a higher user priority than the tasks that fill the workers. It runs
 * before their unstarted tasks, so only tasks of equal or higher priority count towards a worker's limit.
 */
function decideWorkerOvertaking(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const pool = poolOf(ts);
  if (!mayOvertake(ts, pool)) return null;
  const { urgency } = ts;
  let best: WorkerState | null = null;
  let load = m.workerSaturation;
  pool.leastUrgent = urgency;
  for (const ws of pool.running) {
    pool.leastUrgent = Math.max(pool.leastUrgent, ws.urgencyCounts.least);
    const count = ws.urgencyCounts.countUpTo(urgency, Math.ceil(load) * ws.nthreads);
    const hasWaiting = ws.busy > ws.nthreads && ws.nthreads > 0;
    if (!hasWaiting || count / ws.nthreads >= load || !mayRun(m, ts, ws)) continue;
    best = ws;
    load = count / ws.nthreads;
  }
  return best;
}

/**
 * Returns a worker for a root-ish task; `null` if all are full. Workers without tasks are used round-robin.
 */
export function decideWorkerRootish(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  if (m.workerSaturation === Infinity) return decideWorkerBySiblings(m, ts);
  const pool = poolOf(ts);
  const near = joinPartner(m, ts, pool) ?? joinSiblings(m, ts);
  if (near !== null) return near;
  const { notFull } = pool;
  let best: WorkerState | null = null;
  let load = Infinity;
  let compared = 0;
  for (const ws of notFull) {
    if (compared === MANY_WORKERS || load === 0) break;
    if (!mayRun(m, ts, ws)) continue;
    const own = ws.processing.size / ws.nthreads;
    // Check again whether the worker is full, because expected task durations may have grown since.
    if (own < load && isWorkerFull(m, ws, ts)) {
      notFull.delete(ws);
      continue;
    }
    compared++;
    if (own >= load) continue;
    best = ws;
    load = own;
  }
  if (best !== null && (load === 0 || notFull.size > MANY_WORKERS)) {
    notFull.delete(best); // move to the end, so that the others are tried first next time
    notFull.add(best);
  }
  if (best === null) return decideWorkerOvertaking(m, ts) ?? takeOwedTurn(m, ts, pool);
  leadSiblings(m, ts, best);
  return best;
}

/** Without queuing, siblings go to the same worker (`decide_worker_rootish_queuing_disabled`). */
function decideWorkerBySiblings(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const pool = poolOf(ts);
  const { group } = ts;
  let ws = group.lastWorker;
  if (ws === null || group.lastWorkerTasksLeft === 0 || !mayRun(m, ts, ws) || ws.nthreads === 0) {
    ws = earliest(m, ts, [...pool.idle]) ?? earliest(m, ts, pool.workers);
    if (ws === null) return null;
    group.lastWorkerTasksLeft = Math.floor(group.size / Math.max(pool.nthreads, 1) * ws.nthreads);
  }
  const left = (group.counts[State.RELEASED] ?? 0) + (group.counts[State.WAITING] ?? 0);
  group.lastWorker = left > 1 ? ws : null;
  group.lastWorkerTasksLeft--;
  return ws;
}

/**
 * Deadlines of a worker: it asks a busy peer again, asks the scheduler for results without a known holder,
 * and ends tasks that were cancelled, or whose time is over.
 *
 * @module
 */

import { assert, assertTask } from "../../internal/assert.ts";
import type { Address, Key } from "../../protocol/messages/types/common.ts";
import { cancelledRunsDeadline, endCancelledRuns } from "./cancelled_runs.ts";
import type { WorkerMachine } from "./machine.ts";
import { State } from "./task_state.ts";
import { endTimedRuns, timedRunsDeadline } from "./timed_runs.ts";

/**
 * Seconds before a busy peer is asked again. They double with each refusal in a row, up to Dask's pause
 * (`distributed/worker.py`, `retry_busy_worker_later`): on a fast network a peer is free again much sooner.
 */
const BUSY_PAUSE_MIN = 0.01;
const BUSY_PAUSE_MAX = 0.15;
/** A refusal that comes so soon after a pause is in a row with the last one. */
const ANSWER_SECONDS = 0.05;
/**
 * Seconds between two requests for missing results (`distributed/worker.py`, the callback `find-missing`).
 */
const FIND_MISSING_PAUSE = 1;

/** Sends no requests to `worker` for a while. */
export function rest(m: WorkerMachine, worker: Address): void {
  assert(!m.busyWorkers.has(worker), () => `"${worker}" was asked although it is busy`);
  const isInRow = m.now - m.refusedAt < m.busyPause + ANSWER_SECONDS;
  m.busyPause = isInRow ? Math.min(2 * m.busyPause, BUSY_PAUSE_MAX) : BUSY_PAUSE_MIN;
  m.refusedAt = m.now;
  m.busyWorkers.set(worker, m.now + m.busyPause);
}

/** Handles all deadlines that have passed. */
export function tick(m: WorkerMachine): void {
  for (const [worker, until] of m.busyWorkers) if (until <= m.now) m.busyWorkers.delete(worker);
  endCancelledRuns(m);
  endTimedRuns(m);
  if (m.findMissingAt > m.now) return;
  m.findMissingAt = m.now + FIND_MISSING_PAUSE;
  findMissing(m);
}

function findMissing(m: WorkerMachine): void {
  if (m.missing.size === 0) return;
  const keys: Key[] = [];
  for (const ts of m.missing) {
    assertTask(ts.state === State.MISSING, ts, "is asked for, and not missing");
    keys.push(ts.key);
  }
  m.instructions.push({ op: "request-refresh-who-has", keys, stimulus_id: m.stimulusId });
}

/** Returns the time of the next deadline. */
export function nextDeadline(m: WorkerMachine): number { // hot: per batch
  if (m.missing.size === 0) m.findMissingAt = Infinity;
  else if (m.findMissingAt === Infinity) m.findMissingAt = m.now + FIND_MISSING_PAUSE;
  let next = m.findMissingAt;
  for (const until of m.busyWorkers.values()) if (until < next) next = until;
  assert(!Number.isNaN(next), "A deadline is at no time");
  if (m.cancelledRuns.size > 0) next = Math.min(next, cancelledRunsDeadline(m));
  return m.timedRuns.size === 0 ? next : Math.min(next, timedRunsDeadline(m));
}

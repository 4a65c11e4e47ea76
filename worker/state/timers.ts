/**
 * The state machine's timers: retrying busy peers, asking the scheduler about results with no known holder,
 * and stopping tasks that were cancelled or have timed out.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { cancelledRunsDeadline, endCancelledRuns } from "./cancelled_runs.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import { State, type TaskState } from "./task_state.ts";
import { endTimedRuns, timedRunsDeadline } from "./task_timeouts.ts";
import { takeRangeLocally, taskKeysOf } from "./ranges.ts";

/**
 * Back-off in seconds before a busy peer is asked again. It doubles with each consecutive "busy" reply, up to
 * Dask's fixed delay (`retry_busy_worker_later` in `distributed/worker.py`); on a fast network, a peer is
 * free again much sooner than that.
 */
const BUSY_PAUSE_MIN = 0.01;
const BUSY_PAUSE_MAX = 0.15;
/** A "busy" reply within this many seconds after a back-off ends counts as consecutive. */
const ANSWER_SECONDS = 0.05;
/**
 * Seconds between requests for the holders of missing results (`find-missing` in `distributed/worker.py`).
 */
const FIND_MISSING_PAUSE = 1;

/** Backs off from `worker` after a "busy" reply. */
export function backOff(m: WorkerMachine, worker: Address): void {
  assert(!m.busyWorkers.has(worker), () => `A request was sent to busy peer "${worker}" during its back-off`);
  const isConsecutive = m.now - m.refusedAt < m.busyPause + ANSWER_SECONDS;
  m.busyPause = isConsecutive ? Math.min(2 * m.busyPause, BUSY_PAUSE_MAX) : BUSY_PAUSE_MIN;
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
  const missing: TaskState[] = [];
  for (const ts of m.missing) {
    assertTask(ts.state === State.MISSING, ts, "is in the missing set, but not in state missing");
    if (!takeRangeLocally(m, ts)) missing.push(ts);
  }
  if (missing.length === 0) return;
  const keys = taskKeysOf(m, missing);
  m.instructions.push({ op: "request-refresh-who-has", keys, stimulus_id: m.stimulusId });
}

/** Returns the time of the next deadline. */
export function nextDeadline(m: WorkerMachine): number { // hot: per batch
  if (m.missing.size === 0) m.findMissingAt = Infinity;
  else if (m.findMissingAt === Infinity) m.findMissingAt = m.now + FIND_MISSING_PAUSE;
  let next = m.findMissingAt;
  for (const until of m.busyWorkers.values()) if (until < next) next = until;
  assert(!Number.isNaN(next), "The next deadline is NaN");
  if (m.cancelledRuns.size > 0) next = Math.min(next, cancelledRunsDeadline(m));
  return m.timedRuns.size === 0 ? next : Math.min(next, timedRunsDeadline(m));
}

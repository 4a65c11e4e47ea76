/**
 * Removes workers that have sent nothing for longer than `worker-ttl` (`distributed/scheduler.py`,
 * `check_worker_ttl`).
 */

import { assert } from "../../../../internal/assert.ts";
import type { Afterwards, SchedulerMachine } from "../../model/scheduler_machine.ts";
import { heartbeatInterval, removeWorker } from "../../handlers/worker_membership.ts";
import type { WorkerState } from "../../model/worker_state.ts";

/**
 * Number of checks for silent workers per `worker-ttl` period. Dask checks once per period, so it finds a
 * silent worker later.
 */
const CHECKS_PER_TTL = 10;

const NONE: readonly never[] = [];

/** Time of the next check for silent workers, in seconds since the epoch; `Infinity` if never. */
export function silenceDeadline(m: SchedulerMachine): number {
  if (m.workerTtl === Infinity || m.workers.size === 0) return Infinity;
  return m.lastTtlCheck + m.workerTtl / CHECKS_PER_TTL;
}

/**
 * Returns the workers that were silent for longer than both the time-to-live and ten heartbeat intervals.
 * Returns none before the next check is due, or on the first check after a period without workers.
 */
export function silentWorkers(m: SchedulerMachine, now: number): readonly WorkerState[] { // hot: per batch
  if (now < silenceDeadline(m)) return NONE;
  const since = now - m.lastTtlCheck;
  assert(since >= 0, "The time of the last check for silent workers is in the future");
  m.lastTtlCheck = now;
  // If this check is long overdue, remove no workers: the scheduler's own process was suspended, and could
  // not receive their messages.
  if (since >= 2 * m.workerTtl / CHECKS_PER_TTL) return [];
  const limit = Math.max(m.workerTtl, 10 * heartbeatInterval(m.workers.size));
  return [...m.workers.values()].filter((ws) => now - ws.lastSeen > limit && ws.backlog === null);
}

/**
 * Removes a worker that was silent for too long. It is not told to close: if it wakes up, it registers again.
 */
export function removeSilent(m: SchedulerMachine, ws: WorkerState, now: number): Afterwards {
  assert(!ws.hasLeft, "Cannot time out a worker that was already removed");
  m.begin(`check-worker-ttl-${now}`, now);
  const { address: worker, info, lastSeen } = ws;
  m.emit({ event: "worker-silent", worker, nanny: info.nanny ?? null, seconds: now - lastSeen });
  m.extensions.logEvent(m, ["scheduler"], {
    action: "worker-ttl-timed-out",
    workers: [worker],
    ttl: m.workerTtl,
  });
  return removeWorker(m, ws, { close: false });
}

/**
 * Workers that are silent for too long (`distributed/scheduler.py`, `check_worker_ttl`).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { Afterwards, SchedulerMachine } from "../model/machine.ts";
import { heartbeatInterval, removeWorker } from "./membership.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Number of checks per time-to-live. Dask checks once, so it finds a silent worker later. */
const LOOKS = 10;

const NONE: readonly never[] = [];

/** Time of the next check for silent workers, in seconds since the epoch; `Infinity` if never. */
export function silenceDeadline(m: SchedulerMachine): number {
  if (m.workerTtl === Infinity || m.workers.size === 0) return Infinity;
  return m.lastSilenceLook + m.workerTtl / LOOKS;
}

/**
 * Returns the workers that were silent for longer than the time-to-live and than ten heartbeats. Empty before
 * the next check is due. The first look after a time without workers finds none either.
 */
export function silentWorkers(m: SchedulerMachine, now: number): readonly WorkerState[] { // hot: per batch
  if (now < silenceDeadline(m)) return NONE;
  const since = now - m.lastSilenceLook;
  assert(since >= 0, "The last look for silent workers is yet to come");
  m.lastSilenceLook = now;
  // This process itself was suspended, so it could not receive messages.
  if (since >= 2 * m.workerTtl / LOOKS) return [];
  const limit = Math.max(m.workerTtl, 10 * heartbeatInterval(m.workers.size));
  return [...m.workers.values()].filter((ws) => now - ws.lastSeen > limit);
}

/**
 * Removes a worker that was silent for too long. It is not told to close: if it wakes up, it registers again.
 */
export function removeSilent(m: SchedulerMachine, ws: WorkerState, now: number): Afterwards {
  assert(!ws.hasLeft, "A worker that has left is silent");
  m.begin(`check-worker-ttl-${now}`, now);
  const { address: worker, info, lastSeen } = ws;
  m.tell({ event: "worker-silent", worker, nanny: info.nanny ?? null, seconds: now - lastSeen });
  m.extensions.logEvent(m, ["scheduler"], {
    action: "worker-ttl-timed-out",
    workers: [worker],
    ttl: m.workerTtl,
  });
  return removeWorker(m, ws, { close: false });
}

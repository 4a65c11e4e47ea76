/** Breaks down the memory use of workers (`distributed/scheduler.py`, `MemoryState`). */

import { unreachable } from "../../../../internal/assert.ts";
import type { MemoryMeasure } from "../../../../protocol/messages/requests/diagnostics.ts";
import type { WorkerState } from "./worker_state.ts";

/** Bytes of memory by measure. */
export type MemoryUse = Readonly<Record<MemoryMeasure, number>>;

/**
 * Returns a worker's memory use by one measure, for comparing workers. Its last heartbeat can be stale, so
 * the bytes of the results that it holds now are a lower bound.
 */
export function memoryUsed(ws: WorkerState, measure: MemoryMeasure): number { // hot: per task that moves
  const managed = Math.max(ws.nbytes - (ws.metrics?.spilled_bytes?.memory ?? 0), 0);
  const unmanaged = Math.max((ws.metrics?.memory ?? 0) - managed, 0);
  const spilled = ws.metrics?.spilled_bytes?.disk ?? 0;
  const old = Math.min(ws.unmanaged.old, unmanaged);
  switch (measure) {
    case "process":
      return managed + unmanaged;
    case "managed":
      return managed;
    case "managed_total":
      return managed + spilled;
    case "spilled":
      return spilled;
    case "unmanaged":
      return unmanaged;
    case "unmanaged_old":
      return old;
    case "unmanaged_recent":
      return unmanaged - old;
    case "optimistic":
      return managed + old;
    default:
      return unreachable(measure);
  }
}

/** Sums the memory use of workers. Parts measured at different times are clamped to be consistent. */
export function memoryOf(workers: Iterable<WorkerState>): MemoryUse {
  const sums = { resident: 0, managed: 0, spilled: 0, old: 0 };
  for (const ws of workers) {
    const resident = ws.metrics?.memory ?? 0;
    const managed = Math.min(resident, Math.max(ws.nbytes - (ws.metrics?.spilled_bytes?.memory ?? 0), 0));
    sums.resident += resident;
    sums.managed += managed;
    sums.spilled += ws.metrics?.spilled_bytes?.disk ?? 0;
    sums.old += Math.min(ws.unmanaged.old, resident - managed);
  }
  const { resident, managed, spilled, old } = sums;
  return {
    "process": resident,
    managed,
    managed_total: managed + spilled,
    spilled,
    unmanaged: resident - managed,
    unmanaged_old: old,
    unmanaged_recent: resident - managed - old,
    optimistic: managed + old,
  };
}

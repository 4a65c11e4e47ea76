/**
 * Makes a `MemoryMonitor` of only the parts that a test is about.
 *
 * @module
 */

import { makeRoom } from "../../internal/v8/shared_memory.ts";
import { MemoryMonitor, type MemoryMonitorParts } from "../../worker/memory/memory_monitor.ts";

/** Dask's defaults. */
export const THRESHOLDS = { target: 0.6, spill: 0.7, pause: 0.8, terminate: 0.95 };

/** Returns the guard of a busy worker with 1,000 bytes and without results, unless `parts` say otherwise. */
export function guardWith(
  parts: Pick<MemoryMonitorParts, "clock" | "used"> & Partial<MemoryMonitorParts>,
): MemoryMonitor {
  return new MemoryMonitor({
    limit: 1000,
    thresholds: THRESHOLDS,
    intervalMs: 100,
    dropped: () => 0,
    collect: makeRoom,
    evict: () => {},
    isBusy: () => true,
    results: () => ({ nbytes: 0, mayLeave: false }),
    onLowMemory: () => {},
    trim: () => {},
    onPause: () => {},
    ...parts,
  });
}

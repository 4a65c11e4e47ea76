/**
 * Computes a worker's memory limit from its `memoryLimit` option (`parse_memory_limit` in
 * `distributed/worker_memory.py`).
 */

import process from "node:process";
import { parseBytes } from "../../internal/units.ts";
import { cgroupLimits, coreCount } from "../../runtime/processes/cgroup_limits.ts";

/** The host's memory and cores. */
export interface MachineMemory {
  /** Total bytes, capped by any cgroup limit; undefined without permission to read it. */
  readonly total: number | undefined;
  /** Number of cores. */
  readonly cores: number;
}

/**
 * Returns the memory limit in bytes for a worker with `nthreads` threads; 0 for no limit. `limit` is a number
 * of bytes, a string with a unit, a fraction of the host's memory up to 1.0, or `"auto"`: the same share of
 * the memory as of the cores. If the total is unknown, `"auto"` means no limit.
 *
 * @throws {RangeError} If `limit` cannot be parsed, or is a fraction of an unknown total.
 */
export function parseMemoryLimit(
  limit: number | string,
  nthreads: number,
  { total, cores }: MachineMemory,
): number {
  if (limit === "auto") return total === undefined ? 0 : Math.floor(total * Math.min(1, nthreads / cores));
  const number = Number(limit); // also parses strings such as "0.5"
  const isFraction = number > 0 && number <= 1;
  if (isFraction && total === undefined) {
    throw new RangeError(
      `A memory limit of ${limit} is a fraction of the machine's memory, but the total is unknown: ` +
        `give the limit in bytes, such as "4GiB", or add --allow-sys=systemMemoryInfo`,
    );
  }
  const bytes = isFraction ? Math.floor(number * (total ?? 0)) : parseBytes(limit);
  return Math.min(bytes, total ?? Infinity);
}

/** Reads the host's memory size and core count, as far as permissions allow. Never prompts for one. */
export async function machineMemory(): Promise<MachineMemory> {
  const { state } = await Deno.permissions.query({ name: "sys", kind: "systemMemoryInfo" });
  const cores = coreCount();
  if (state !== "granted") return { total: undefined, cores };
  const allowed = process.constrainedMemory() || Infinity; // that of the process's own cgroup; 0 for none
  return { total: Math.min(Deno.systemMemoryInfo().total, allowed, cgroupLimits().memoryBytes), cores };
}

/**
 * How much memory a worker may use (`distributed/worker_memory.py`, `parse_memory_limit`).
 *
 * @module
 */

import process from "node:process";
import { parseBytes } from "../../internal/units.ts";

/** What the machine has; absent without the permission to see it. */
export interface MachineMemory {
  /** Bytes; in a container, or a service with a limit, only those. */
  readonly total: number | undefined;
  /** Number of cores. */
  readonly cores: number;
}

/**
 * Bytes that a worker with `nthreads` threads may use; 0 for no limit. `limit` is a number of bytes or a text
 * with a unit, a part of the machine's memory up to 1.0, or `"auto"`: as large a part of the memory as of the
 * cores. Without a known total, `"auto"` is no limit.
 *
 * @throws {RangeError} If it can't be read, or is a part of an unknown total.
 */
export function parseMemoryLimit(
  limit: number | string,
  nthreads: number,
  { total, cores }: MachineMemory,
): number {
  if (limit === "auto") return total === undefined ? 0 : Math.floor(total * Math.min(1, nthreads / cores));
  const number = Number(limit); // "0.5", too
  const isPart = number > 0 && number <= 1;
  if (isPart && total === undefined) {
    throw new RangeError(
      `A memory limit of ${limit} is a part of the machine's memory, which is unknown: ` +
        `give it as bytes, such as "4GiB", or add --allow-sys=systemMemoryInfo`,
    );
  }
  const bytes = isPart ? Math.floor(number * (total ?? 0)) : parseBytes(limit);
  return Math.min(bytes, total ?? Infinity);
}

/** Looks at the machine, as far as permissions go. Never asks for one. */
export async function machineMemory(): Promise<MachineMemory> {
  const { state } = await Deno.permissions.query({ name: "sys", kind: "systemMemoryInfo" });
  const cores = navigator.hardwareConcurrency;
  if (state !== "granted") return { total: undefined, cores };
  const allowed = process.constrainedMemory() || Infinity; // of Linux's control group; 0 for no limit
  return { total: Math.min(Deno.systemMemoryInfo().total, allowed), cores };
}

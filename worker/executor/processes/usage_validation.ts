/** Rejects implausible resource usage reported by a task process, as a task could have forged the report. */

import type { ProcessUsage } from "../executor.ts";

/** Size of a process's address space, in bytes. */
const ADDRESSABLE = 2 ** 47;

/**
 * Returns the most bytes a process can use: `limit` if nonzero, else the machine's memory, if it may be
 * queried.
 */
export function maxMemory(limit: number): number {
  if (limit > 0) return limit;
  const { state } = Deno.permissions.querySync({ name: "sys", kind: "systemMemoryInfo" });
  return state === "granted" ? Deno.systemMemoryInfo().total : ADDRESSABLE;
}

/**
 * Returns the reported usage `given`, with each impossible figure replaced by its value in `before`.
 *
 * @param most See {@linkcode maxMemory}.
 * @param seconds Seconds since the process started.
 */
export function plausibleUsage(
  given: ProcessUsage,
  before: ProcessUsage,
  most: number,
  seconds: number,
): ProcessUsage {
  // The limit on CPU time is generous: a container with 1.9 cores reports only 1 core, and the process may
  // have started before `seconds` began to count.
  const mostSeconds = 2 * navigator.hardwareConcurrency * (seconds + 1);
  const isMemory = given.memory >= 0 && given.memory <= most;
  const isTime = given.cpuSeconds > before.cpuSeconds && given.cpuSeconds <= mostSeconds;
  return {
    memory: isMemory ? given.memory : before.memory,
    cpuSeconds: isTime ? given.cpuSeconds : before.cpuSeconds,
  };
}

/** Chooses the workers to retire (`distributed/scheduler.py`, `workers_to_close`). */

import { StringSet } from "../../../../internal/collections/string_map.ts";
import { sum } from "../../../../internal/sum.ts";
import type { Address } from "../../../../protocol/messages/types/field_validators.ts";
import { expendableBytes } from "../../model/records/kept_inputs.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { DownscaleOptions, RetireOptions } from "../../model/stimulus.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import { hostsActors } from "./draining.ts";

/**
 * Returns the workers that the options name, or those that are cheapest to close.
 *
 * @throws {TypeError} If the options contradict each other.
 */
export function workersToRetire(m: SchedulerMachine, options: RetireOptions): WorkerState[] {
  checkRetireOptions(options);
  const { workers, names } = options;
  if (names !== undefined) {
    return [...new Set(names.flatMap((name) => m.workersByName.named(name) ?? []))];
  }
  const addresses = workers ?? workersToClose(m, options);
  return [...new StringSet(addresses)].flatMap((address) => m.workers.get(address as Address) ?? []);
}

/**
 * Validates the options for retiring workers.
 *
 * @throws {TypeError} If the options contradict each other, or `workers` or `names` is not an array.
 */
export function checkRetireOptions({ workers, names, n, target, minimum, memoryRatio }: RetireOptions): void {
  for (const list of [workers, names]) {
    if (list !== undefined && !Array.isArray(list)) {
      throw new TypeError("Cannot retire workers: workers and names must be arrays of strings");
    }
  }
  if (workers !== undefined && names !== undefined) {
    throw new TypeError("Cannot retire workers by both address and name: pass either workers or names");
  }
  if ((workers ?? names) !== undefined && (n ?? target ?? minimum ?? memoryRatio) !== undefined) {
    throw new TypeError("Cannot retire workers: name the workers or give a number, but not both");
  }
}

/** Returns the workers that are cheapest to close: idle ones first, then those that hold the fewest bytes. */
export function workersToClose(m: SchedulerMachine, options: DownscaleOptions): Address[] {
  const { minimum = 0 } = options;
  const total = m.workers.size;
  const wanted = options.n ?? (options.target === undefined ? undefined : total - options.target);
  const n = wanted === undefined ? undefined : Math.max(wanted, 0);
  const candidates = [...m.workers.values()]
    .filter((ws) => ws.longRunning.size === 0 && ws.programCount === 0 && !m.extensions.needsWorker(ws))
    .sort(byCost);
  let limit = sum(candidates, (ws) => ws.memoryLimit);
  // A worker without a memory limit can take all results; Dask counts it as able to take none.
  let unlimited = candidates.filter((ws) => ws.memoryLimit === 0).length;
  const mayGoByMemory = n === undefined || options.memoryRatio !== undefined;
  const held = sum(candidates, (ws) => ws.nbytes) - expendableBytes(m.clients, new Set(candidates));
  const needed = (options.memoryRatio ?? 2) * held;
  const chosen: Address[] = [];
  for (const ws of candidates) {
    if (n === undefined && ws.processing.size > 0) break;
    if (total - chosen.length - 1 < minimum) break;
    if (ws.isMakingGraphs || hostsActors(ws)) continue;
    limit -= ws.memoryLimit;
    if (ws.memoryLimit === 0) unlimited--;
    const isWanted = chosen.length < (n ?? 0);
    if (!isWanted && !(mayGoByMemory && (unlimited > 0 || limit >= needed))) break;
    chosen.push(ws.address);
  }
  return chosen;
}

function byCost(left: WorkerState, right: WorkerState): number {
  const busy = Number(left.processing.size > 0) - Number(right.processing.size > 0);
  return busy !== 0 ? busy : left.nbytes - right.nbytes;
}

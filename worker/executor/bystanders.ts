/**
 * What becomes of tasks that had seceded when their thread or process ends. Other tasks are run alone, to see
 * whose fault it was. These can't be, as they wait for others. So they begin again after those, and fail
 * only if such ends keep happening around them.
 *
 * @module
 */

import type { ExecutionRequest } from "./executor.ts";

/** Doubts with which such a task is taken for the cause. An end that nothing explains adds one. */
const DOUBTS_MAX = 3;
/** What an end adds for which another function is named. That may only have run when the harm was found. */
const SMALL_DOUBT = 0.25;

/** A request inside an executor. */
export interface Bystander {
  /** As it was given. */
  readonly request: ExecutionRequest;
  /** Whether it has seceded in its last run. */
  readonly hasSeceded: boolean;
  /** How much speaks against it. */
  doubts: number;
}

/**
 * Notes an end whose culprit is not known. Returns the tasks that have seceded, and run again.
 *
 * @param functionHash The function that is named for it, if one is.
 */
export function spareBystanders<T extends Bystander>(
  tasks: readonly T[],
  functionHash: string | undefined,
): T[] {
  const seceded = tasks.filter(({ hasSeceded }) => hasSeceded);
  for (const task of seceded) {
    const isOtherFunction = functionHash !== undefined && functionHash !== task.request.functionHash;
    task.doubts += isOtherFunction ? SMALL_DOUBT : 1;
  }
  return seceded.filter(({ doubts }) => doubts < DOUBTS_MAX);
}

/** A suspect that ran alone has ended its place again. That explains the end before. */
export function clearBystanders(tasks: Iterable<Bystander>): void {
  for (const task of tasks) task.doubts = Math.max(task.doubts - 1, 0);
}

/** Returns tasks in the order in which they begin again: beside one that has seceded, none is alone. */
export function secededLast<T extends Bystander>(tasks: readonly T[]): T[] {
  return tasks.toSorted((left, right) => Number(left.hasSeceded) - Number(right.hasSeceded));
}

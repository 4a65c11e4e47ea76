/**
 * What becomes of tasks that had seceded when their thread or process ends. Other tasks are run alone, to see
 * whose fault it was. These can't be: they wait for others.
 *
 * @module
 */

import type { ExecutionRequest } from "./executor.ts";

/** Ends in a row that no other task explains, after which such a task is taken for the cause. */
const DOUBTS_MAX = 3;

/** A request inside an executor. */
export interface Bystander {
  /** As it was given. */
  readonly request: ExecutionRequest;
  /** Whether it has seceded in its present run. */
  readonly hasSeceded: boolean;
  /** Whether it is under suspicion from an earlier end. */
  readonly isAlone: boolean;
  /** Ends in a row that it saw, and that no other task explains. */
  doubts: number;
}

/** What is known of an end. */
export interface Evidence {
  /** The task that caused it. */
  readonly culprit: Bystander | undefined;
  /** The function that did. */
  readonly functionHash: string | undefined;
}

/** Returns the tasks that have seceded, and run again. The executor judges the others as usual. */
export function spareBystanders<T extends Bystander>(tasks: readonly T[], end: Evidence): Set<T> {
  const running = tasks.filter(({ hasSeceded }) => !hasSeceded);
  const isConvicted = running.some(({ isAlone }) => isAlone);
  const spared = new Set<T>();
  for (const task of tasks) {
    if (!task.hasSeceded || task === end.culprit) continue;
    const isOthers = end.functionHash !== undefined && end.functionHash !== task.request.functionHash;
    const isExplained = isConvicted || isOthers || end.culprit !== undefined;
    task.doubts = isExplained ? 0 : task.doubts + 1;
    if (task.doubts < DOUBTS_MAX) spared.add(task);
  }
  return spared;
}

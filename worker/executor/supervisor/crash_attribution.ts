/**
 * Crash attribution: decides which tasks fail when a thread or process crashes and the culprit is unknown.
 *
 * Suspects are rerun one at a time, until one crashes while running alone. Seceded tasks can't run alone, as
 * they wait for other tasks. So they are restarted after the suspects, and fail only if they are present at
 * repeated crashes.
 *
 * The supervisor runs the first suspect in the replacement thread or process. No other task has run there, so
 * a second crash is conclusive.
 */

import type { ExecutionRequest } from "../executor.ts";

/**
 * Suspicion score at which a seceded task is blamed for crashing its thread or process. The score rises by 1
 * for each unexplained crash during which the task was running.
 */
const SUSPICION_MAX = 3;
/**
 * Amount added to a seceded task's suspicion score for a crash that has a likelier cause: another function
 * was reported as the cause, or an already suspected task was running. The amount is not 0, because the
 * seceded task may be resubmitting the crashing task on each of its runs.
 */
const SMALL_SUSPICION = 0.25;

/** The crash history of a request. */
export interface Suspect {
  /** The request as the worker submitted it. */
  readonly request: ExecutionRequest;
  /** Whether the task seceded in its latest run. */
  readonly hasSeceded: boolean;
  /** Whether the task must run alone, because it is suspected of a crash. */
  isAlone: boolean;
  /** Suspicion score of a seceded task. */
  suspicion: number;
}

/** What is known about a crash. */
export interface Evidence {
  /** The function that the thread or process named as the cause, if any. */
  readonly functionHash: string | undefined;
  /**
   * Whether the crash may have been caused before the running tasks started: by an earlier task, or because
   * the process was already dead.
   */
  readonly mayBeOlder: boolean;
}

/**
 * Returns the tasks that fail because of a crash. The others run again, and get `isAlone` set if they are
 * suspects.
 *
 * @param begun The tasks that may have been running.
 * @param all All tasks of the executor. Finding the culprit lowers the scores of seceded tasks.
 */
export function blame<T extends Suspect>(
  begun: readonly T[],
  { functionHash, mayBeOlder }: Evidence,
  all: Iterable<Suspect>,
): T[] {
  const seceded = begun.filter(({ hasSeceded }) => hasSeceded);
  const suspects = begun.filter(({ hasSeceded }) => !hasSeceded);
  const alone = suspects.filter(({ isAlone }) => isAlone);
  for (const task of seceded) {
    const isOtherFunction = functionHash !== undefined && functionHash !== task.request.functionHash;
    task.suspicion += isOtherFunction || alone.length > 0 ? SMALL_SUSPICION : 1;
  }
  const blamed = seceded.filter(({ suspicion }) => suspicion >= SUSPICION_MAX);
  if (blamed.length > 0) return blamed;
  if (alone.length > 0 && seceded.length === 0) {
    // The task that crashed while running alone is the culprit. Its previous crash, which made it a suspect,
    // wrongly raised the suspicion scores of seceded tasks, so lower those scores again.
    for (const task of all) task.suspicion = Math.max(task.suspicion - 1, 0);
    return alone;
  }
  if (begun.length === 1 && !mayBeOlder) return suspects;
  for (const task of suspects) task.isAlone = true;
  return [];
}

/**
 * Sorts tasks for restarting. Suspects come first, before another task can leave code running. Seceded tasks
 * come last: a suspect that starts after one would not run alone.
 */
export function inRestartOrder<T extends Suspect>(tasks: readonly T[]): T[] {
  const rank = ({ hasSeceded, isAlone }: T) => hasSeceded ? 2 : isAlone ? 0 : 1;
  return tasks.toSorted((left, right) => rank(left) - rank(right));
}

/**
 * Which tasks fail when their thread or process ends, and nothing says whose fault it was. Suspects run again
 * one by one, until one ends its place alone. Tasks that have seceded can't run alone, as they wait for
 * others. So they begin again after those, and fail only if such ends keep happening around them.
 *
 * An executor gives the first suspect to the place that replaces the ended one. No other task has begun
 * there, so that run decides.
 *
 * @module
 */

import type { ExecutionRequest } from "./executor.ts";

/** Doubts at which a task that has seceded is taken for the cause. An unexplained end adds one. */
const DOUBTS_MAX = 3;
/**
 * What an end adds that has a likelier cause: another function is named, or a suspect ran. It is not 0: the
 * task may submit that again in each run.
 */
const SMALL_DOUBT = 0.25;

/** A request inside an executor. */
export interface Suspect {
  /** As it was given. */
  readonly request: ExecutionRequest;
  /** Whether it has seceded in its last run. */
  readonly hasSeceded: boolean;
  /** Whether it runs without others, as it may have ended a place. */
  isAlone: boolean;
  /** How much speaks against it, if it has seceded. */
  doubts: number;
}

/** What is known of an end. */
export interface Evidence {
  /** The function that is named for it, if one is. */
  readonly functionHash: string | undefined;
  /** Whether its cause may be older than these tasks: another task, or a process that was dead already. */
  readonly mayBeOlder: boolean;
}

/**
 * Returns the tasks that fail for an end. The others are to run again, and are marked if they must be alone.
 *
 * @param begun The tasks that may have been running.
 * @param all All tasks of the executor: a conviction takes doubts from those that have seceded.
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
    task.doubts += isOtherFunction || alone.length > 0 ? SMALL_DOUBT : 1;
  }
  const doubted = seceded.filter(({ doubts }) => doubts >= DOUBTS_MAX);
  if (doubted.length > 0) return doubted;
  if (alone.length > 0 && seceded.length === 0) {
    // This one also caused the end that made it a suspect, for which the others got a doubt.
    for (const task of all) task.doubts = Math.max(task.doubts - 1, 0);
    return alone;
  }
  if (begun.length === 1 && !mayBeOlder) return suspects;
  for (const task of suspects) task.isAlone = true;
  return [];
}

/** Returns the reason for an end, as it is told to the tasks that fail for it. */
export function withDoubt(
  reason: string,
  { isIrreplaceable }: { readonly isIrreplaceable: boolean },
): string {
  return isIrreplaceable ? `${reason}. Actors share it, so another one may be the cause` : reason;
}

/** Returns tasks in the order in which they begin again: beside one that has seceded, none is alone. */
export function secededLast<T extends Suspect>(tasks: readonly T[]): T[] {
  return tasks.toSorted((left, right) => Number(left.hasSeceded) - Number(right.hasSeceded));
}

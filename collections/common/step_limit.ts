/** Bounds the chain of steps of a collection, which clients and tasks walk recursively. */

import { wrongArgument } from "../../internal/errors.ts";

/** Each step is nested in the next, as a generator or a subquery. 2,000 of them overflow a thread's stack. */
const STEPS_MAX = 1000;

/** How a collection is made. */
interface Made {
  readonly inputs: readonly Made[];
}

/**
 * Checks the longest chain of steps from a source to `last`.
 *
 * @throws {TypeError} If it has more than {@linkcode STEPS_MAX} steps.
 */
export function checkStepCount(kind: "Bag" | "Table", last: Made): void {
  let level = new Set([last]);
  for (let steps = 0; steps <= STEPS_MAX && level.size > 0; steps++) {
    level = new Set(level.values().flatMap(({ inputs }) => inputs));
  }
  if (level.size === 0) return;
  throw wrongArgument(
    `Cannot run a ${kind} with more than ${STEPS_MAX} steps in a row. If a loop adds them, do the work of ` +
      `many in one step, pass all ${kind}s to one concat(), or call persist() in between`,
  );
}

/**
 * Builds the stages of a Bag, and of the Bags that it is made from, for one job.
 *
 * @module
 */

import type { Job } from "./job.ts";
import { computed, type Stage } from "./stages.ts";

/** How a Bag is made. */
export interface Plan {
  /** The plans of the Bags that it is made from. */
  readonly inputs: readonly Plan[];
  /** Builds its last stage from those of `inputs`. */
  build(job: Job, ...inputs: Stage[]): Stage | Promise<Stage>;
}

/**
 * Returns the last stage of a plan. A Bag that is used twice, as in a self-join, gets tasks of its own: its
 * steps would otherwise run in the tasks of each use.
 */
export function lastStage(job: Job, last: Plan): Promise<Stage> {
  const uses = new Map<Plan, number>([[last, 1]]);
  for (const { inputs } of uses.keys()) { // also visits the plans that the loop adds
    for (const input of inputs) uses.set(input, (uses.get(input) ?? 0) + 1);
  }
  const built = new Map<Plan, Stage>();
  const build = async (plan: Plan): Promise<Stage> => {
    const inputs: Stage[] = [];
    for (const input of plan.inputs) inputs.push(built.get(input) ?? await build(input));
    const own = await plan.build(job, ...inputs);
    const stage = uses.get(plan) === 1 ? own : computed(job, own);
    built.set(plan, stage);
    return stage;
  };
  return build(last);
}

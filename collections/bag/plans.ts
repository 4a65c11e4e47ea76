/** Builds the stages of a Bag, and of the Bags that it is made from, for one job. */

import { pureNotStated } from "../../client/submit/content_keys.ts";
import type { Job } from "../common/job.ts";
import { checkStepCount } from "../common/step_limit.ts";
import { shared, type Stage } from "./stages.ts";

/** How a Bag is made. */
export interface Plan {
  /** The plans of the Bags that it is made from. */
  readonly inputs: readonly Plan[];
  /** The option `pure` that the Bag was made with. */
  readonly pure: boolean | undefined;
  /** Whether it shows the program where its partitions begin. */
  readonly showsPartitions?: boolean;
  /** The items that `from` was given, as the program has them. */
  readonly items?: readonly unknown[] | undefined;
  /** Builds its last stage from those of `inputs`. */
  build(job: Job, ...inputs: Stage[]): Stage | Promise<Stage>;
}

/**
 * Returns the last stage of a plan. A Bag that is used twice, as in a self-join, gets tasks of its own: its
 * steps would otherwise run in the tasks of each use.
 *
 * @throws {TypeError} If it has too many steps; or if the job has a cache, and one of its Bags does not state
 * `pure`.
 */
export function lastStage(job: Job, last: Plan): Promise<Stage> {
  checkStepCount("Bag", last);
  const uses = new Map<Plan, number>([[last, 1]]);
  // The loop also visits the plans that it adds.
  for (const { inputs, pure, showsPartitions = false } of uses.keys()) {
    if (job.isCached && pure === undefined) throw pureNotStated(uses.size === 1 ? "a Bag" : "a joined Bag");
    job.keepsPartitions ||= showsPartitions;
    for (const input of inputs) uses.set(input, (uses.get(input) ?? 0) + 1);
  }
  const built = new Map<Plan, Stage>();
  const build = async (plan: Plan): Promise<Stage> => {
    const inputs: Stage[] = [];
    for (const input of plan.inputs) inputs.push(built.get(input) ?? await build(input));
    const own = { ...await plan.build(job, ...inputs), isPure: plan.pure === true };
    const stage = uses.get(plan) === 1 ? own : { ...await shared(job, own), isPure: own.isPure };
    built.set(plan, stage);
    return stage;
  };
  return build(last);
}

/** Returns the items of all Bags from `from` that a Bag is made of. */
export function itemsOf(last: Plan): (readonly unknown[])[] {
  const plans = new Set([last]);
  for (const { inputs } of plans) for (const input of inputs) plans.add(input);
  return [...plans].flatMap(({ items }) => items === undefined ? [] : [items]);
}

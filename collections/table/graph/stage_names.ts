/** The names of a query's steps in `explain`, and those of its stages in the job's record. */

import type { Submitter } from "../../../client/client.ts";
import { bodyHash } from "../../../client/functions/common/body_hash.ts";
import { sessionOf } from "../../../client/submitter.ts";
import { STEPS_MAX } from "../../../protocol/messages/streams/running_tasks.ts";
import type { Step } from "../tasks/common/contract.ts";

/** For each client, the hashes of the queries that it has run, as far as its record has room for them. */
const queries = new WeakMap<object, string[]>();

/** Names the steps and stages of one query. */
export class StageNames {
  readonly #titles = new Map<Step, string>();
  readonly #submitter: Submitter;
  #suffix: string | undefined;

  constructor(submitter: Submitter, steps: readonly Step[]) {
    this.#submitter = submitter;
    let count = 0;
    for (const step of steps) {
      const name = shownName(step);
      this.#titles.set(
        step,
        name === undefined ? this.ofStep(steps[step.inputs[0] as number] as Step) : `#${++count} ${name}`,
      );
    }
  }

  /** Returns a name such as `#2 aggregate`. It has no SQL, because other users may read a job's record. */
  ofStep(step: Step): string {
    return this.#titles.get(step) as string;
  }

  /**
   * Returns a name such as `#2 aggregate: shuffle`. A record adds up stages of one name, so each further
   * query of a client gets a number, unless it repeats an earlier one.
   */
  ofStage(step: Step, action: string): string {
    if (this.#suffix === undefined) {
      const hash = bodyHash(new TextEncoder().encode(JSON.stringify([...this.#titles.keys()])));
      const session = sessionOf(this.#submitter);
      const known = queries.get(session) ?? [];
      queries.set(session, known);
      const number = known.indexOf(hash) + 1 || known.push(hash);
      known.splice(STEPS_MAX);
      this.#suffix = number === 1 ? "" : ` (query ${number})`;
    }
    return `${this.ofStep(step)}: ${action}${this.#suffix}`;
  }
}

/** Returns undefined for a step that only passes on the rows of its input, and so takes its name. */
export function shownName(step: Step): string | undefined {
  const [only] = step.kind === "block" && step.leaves.length === 1 && !step.indivisible ? step.leaves : [];
  return only === undefined ? step.name : only.isFiltered ? "filter" : undefined;
}

/** Stores the rows of a query on the workers, so that other queries can read them. */

import { wrongArgument } from "../../../internal/errors.ts";
import { lastStage } from "./build.ts";
import type { CheckedQuery, Plan } from "./plans.ts";
import type { Stored } from "../graph/stages.ts";
import type { Step } from "../tasks/common/contract.ts";

/** Rows on the workers. */
export interface StoredRows {
  /** The job owns their Futures. */
  readonly stored: readonly Stored[];
  /** Reads them. */
  readonly plan: Plan;
  /** Frees them before the job ends, or after it has disowned them. */
  release(): void;
}

/**
 * Runs a query, and keeps its rows.
 *
 * @param name What stores them, for the names of tasks.
 * @param method What reads them, in `explain`.
 * @param isPreparation Whether the job goes on afterwards.
 */
export async function storeResult(
  query: CheckedQuery,
  name: string,
  method: string,
  isPreparation: boolean,
): Promise<StoredRows> {
  // These pieces must be its own, even if it is a persisted Table already.
  const stage = { ...await lastStage(query), stored: undefined };
  const { stored } = await query.stages.measured(stage, name, isPreparation);
  const { schema, approximate, isOrdered, forms } = query.steps.at(-1) as Step;
  const { job: { history }, isImpure } = query.stages;
  let isReleased = false;
  const plan: Plan = {
    method,
    inputs: [],
    origin: () => ({ kind: "given", schema, approximate, isOrdered, forms }),
    build(stages) {
      if (isReleased) throw wrongArgument("Cannot run a Table whose persisted rows have been released");
      stages.job.inherit(history);
      stages.isImpure ||= isImpure;
      return stages.readingStored(method, stored);
    },
  };
  const release = () => {
    isReleased = true;
    for (const { piece } of stored) piece.release();
  };
  return { stored, plan, release };
}

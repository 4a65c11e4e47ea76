/** Passes rows between Tables and Bags, within one job. */

import { type Bag, newBag, recipeOf } from "../../bag/bag.ts";
import { lastStage as lastBagStage } from "../../bag/plans.ts";
import { finishedPieces } from "../../bag/results.ts";
import { inBlocks, stageOf } from "../../bag/stages.ts";
import type { Submitter } from "../../../client/client.ts";
import { BRANCHES_MAX, runsOf } from "../../common/shuffle.ts";
import type { Piece } from "../../common/tasks/contract.ts";
import type { Declared, Field } from "../../formats/common/parquet_columns.ts";
import { lastStage } from "./build.ts";
import { checkQuery, type Plan } from "./plans.ts";
import { sqlTypeOf } from "../tasks/common/sql_text.ts";

/** Returns a Bag of the rows of a Table. */
export function bagOf<T>(submitter: Submitter, plan: Plan): Bag<T> {
  return newBag(submitter, async (job) => {
    const query = await checkQuery(job, plan, "Table.toBag", { kind: "javascript" });
    const pieces = query.stages.passes<Piece>(await lastStage(query), "toBag", { kind: "bag" });
    return stageOf("toBag", pieces.map((piece) => ({ pieces: [piece] })));
  });
}

/** Returns the client and the plan of a Table that has some properties of a Bag's rows. */
export function planOfBag(
  bag: Bag<object>,
  fields: readonly Field<Declared>[],
): { submitter: Submitter; plan: Omit<Plan, "inputs"> } {
  const { submitter, plan } = recipeOf(bag);
  const schema = fields.map(({ name, type }) => ({ name, type: sqlTypeOf(type) }));
  const build: Plan["build"] = async (stages, wanted) => {
    const { job } = stages;
    const stage = await inBlocks(job, await lastBagStage(job, plan));
    const { pieces, isComplete } = await finishedPieces(job, stage);
    await job.failedRows.report();
    stages.isImpure ||= !isComplete; // a cache must not keep what lacks failed rows
    // The slices of a limited step have few rows each.
    const runs = runsOf(
      pieces,
      Math.ceil(pieces.length / (stage.slicesAtOnce === undefined ? 1 : BRANCHES_MAX)),
    );
    const format = {
      kind: "bag",
      fields: fields.filter(({ name }) => wanted.some((one) => one.name === name)),
    } as const;
    return {
      ...stages.reading("fromBag", format, runs, stage.size ?? 0),
      owned: pieces,
    };
  };
  return { submitter, plan: { method: "fromBag", origin: () => ({ kind: "given", schema }), build } };
}

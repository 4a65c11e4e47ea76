/** The graph of `sortBy`; `tasks/sorting.ts` describes the method. */

import type { Job } from "../common/job.ts";
import { MOVING, partAt, shuffleInRounds } from "../common/shuffle.ts";
import type { Parts } from "../common/tasks/parts.ts";
import { inBlocks, passes, shuffleWidth, type Stage, stageOf } from "./stages.ts";
import { taskFunction } from "./task_functions.ts";
import type { UserFunction } from "./tasks/pass.ts";

/** Number of samples for each partition. The sizes of the new ones then differ by about a tenth. */
const SAMPLES = 64;

/**
 * Returns a stage with the rows in the order of their keys.
 *
 * @param sign 1 for ascending order, and -1 for descending.
 * @param partitions Number of new partitions. Default: as for any shuffle.
 */
export async function sorted(
  job: Job,
  given: Stage,
  key: UserFunction,
  sign: number,
  partitions: number | undefined,
): Promise<Stage> {
  const stage = await inBlocks(job, given);
  const [{ length }, count] = [stage.partitions, partitions ?? shuffleWidth(job, stage)];
  const samples = SAMPLES * Math.ceil(count / length);
  const runs = passes<Parts>(job, stage, "sortBy", { kind: "run", key, sign, samples });
  const group = { name: "shuffle", options: MOVING };
  const cuts = taskFunction("chooseCuts", { ...group, shared: { sign, count } })(
    runs.map((run) => partAt(run, 0)),
  );
  const shuffled = shuffleInRounds(length, count, (bounds) => {
    const divide = taskFunction("divideRun", { ...group, shared: { sign, bounds } });
    return runs.map((run, index) => divide({ run: partAt(run, 1), cuts, index }));
  });
  job.progress.describe("shuffle", ["shuffle"]);
  return stageOf("sortBy", shuffled.map((pieces) => ({ pieces })), { kind: "sorted", sign });
}

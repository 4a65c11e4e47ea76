/** The tasks that write the rows of a Bag. */

import type { Delayed } from "../../client/graph/delayed.ts";
import type { Job } from "../common/job.ts";
import { IMPURE, type PartWriter } from "../common/output.ts";
import type { Output } from "../common/tasks/contract.ts";
import type { Destination, Part } from "../formats/common/format.ts";
import { passes, piecesInPartitions, type Stage } from "./stages.ts";
import { taskFunction } from "./task_functions.ts";

/** Returns the writer of a stage's rows. */
export function writerOf(job: Job, stage: Stage): PartWriter {
  return {
    parts: (destination) => writeTasks(job, stage, destination),
    merge: (shared, files) =>
      taskFunction("mergeOutput", { name: "writeFile", shared, options: IMPURE })(files),
  };
}

/**
 * Returns a task for each part. The user's functions run in other tasks if a cache stores their rows, or if
 * the partitions are slices, of which many make one part.
 */
function writeTasks(job: Job, stage: Stage, destination: Destination): Delayed<Output<Part>>[] {
  const end = { kind: "write", destination } as const;
  if (!job.isCached && stage.slicesAtOnce === undefined) return passes(job, stage, "write", end, IMPURE);
  const shared = { start: { kind: "rows" }, steps: [], end } as const;
  const options = { ...IMPURE, annotations: job.annotationsFor("", "written") };
  const write = taskFunction("runPass", { name: "write", shared, settings: { steps: [] }, options });
  return piecesInPartitions(job, stage, "rows").map((pieces, index) =>
    write({ pieces, index }) as Delayed<Output<Part>>
  );
}

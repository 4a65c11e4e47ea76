/** The tasks that write the rows of a Bag. */

import type { Delayed } from "../client/graph/delayed.ts";
import type { Job } from "../collection/job.ts";
import { IMPURE, type PartWriter } from "../collection/output.ts";
import type { Output, Piece } from "../collection/tasks/contract.ts";
import type { Destination, Part } from "../formats/common/format.ts";
import { passes, type Stage } from "./stages.ts";
import { taskFunction } from "./task_functions.ts";

/** Returns the writer of a stage's rows. */
export function writerOf(job: Job, stage: Stage): PartWriter {
  return {
    parts: (destination) => writeTasks(job, stage, destination),
    merge: (shared, paths) =>
      taskFunction("mergeOutput", { name: "writeFile", shared, options: IMPURE })(paths),
  };
}

/**
 * Returns a task for each part. With a cache, the user's functions run in other tasks, whose rows are stored.
 */
function writeTasks(job: Job, stage: Stage, destination: Destination): Delayed<Output<Part>>[] {
  const end = { kind: "write", destination } as const;
  if (!job.isCached) return passes(job, stage, "write", end, IMPURE);
  const shared = { start: { kind: "rows" }, steps: [], end } as const;
  const write = taskFunction("runPass", { name: "write", shared, options: IMPURE });
  return passes<Piece>(job, stage, "rows", { kind: "piece" })
    .map((piece, index) => write({ pieces: [piece], index }) as Delayed<Output<Part>>);
}

/** Runs the last stage of a Table. */

import type { Future } from "../../../client/futures/future.ts";
import type { Delayed } from "../../../client/graph/delayed.ts";
import { IMPURE, type PartWriter } from "../../common/output.ts";
import type { Output } from "../../common/tasks/contract.ts";
import type { Part } from "../../formats/common/format.ts";
import type { Stage, Stages } from "./stages.ts";
import type { Schema } from "../tasks/common/contract.ts";

/** Returns all rows of a stage. */
export async function allRows(stages: Stages, stage: Stage): Promise<unknown[]> {
  return (await outputsOf<unknown[]>(stages, stage, "rows")).flat();
}

/** Returns the rows of each partition of a stage, in the form that an end of this kind gives them. */
export async function outputsOf<T>(
  stages: Stages,
  stage: Stage,
  kind: "rows" | "columns" | "arrow",
): Promise<T[]> {
  const outputs = stages.job.run(stages.passes<Output<T>>(stage, kind, { kind }));
  stages.job.release(stage.owned);
  return (await outputs).map((output) => stages.job.valueOf(output));
}

/** Yields the rows of each partition in order, and computes up to `ahead` of them in advance. */
export async function* partitionRows(stages: Stages, stage: Stage, ahead: number): AsyncGenerator<unknown[]> {
  const { job } = stages;
  const tasks = stages.passes<Output<unknown[]>>(stages.withInputsHeld(stage), "rows", { kind: "rows" });
  const pending: Future<Output<unknown[]>>[] = job.submit(tasks.slice(0, ahead));
  for (let next = ahead; pending.length > 0; next++) {
    const [output] = await job.fetch(pending.splice(0, 1));
    for (const future of job.submit(tasks.slice(next, next + 1))) pending.push(future);
    yield job.valueOf(output as Output<unknown[]>);
  }
}

/**
 * Returns the writer of a stage's rows. With a cache, they are computed by other tasks, which it can store.
 */
export function writerOf(stages: Stages, given: Stage, schema: Schema): PartWriter {
  const pieces = () => stages.passes(given, "rows", { kind: "piece" }).map((piece) => [piece]);
  const stage = stages.job.isCached ? stages.reading("write", { kind: "pieces" }, pieces(), 0) : given;
  return {
    parts(destination) {
      return stages.passes(stage, "write", { kind: "write", destination }, IMPURE);
    },
    merge(destination, files) {
      const staged = stages.reading("write", { kind: "staged", destination, schema }, [files], 0);
      return stages.passes(staged, "file", { kind: "merge", destination }, IMPURE)[0] as Delayed<Part>;
    },
  };
}

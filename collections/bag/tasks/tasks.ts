/**
 * The functions of a Bag's tasks. A worker imports this module from its own copy of the package
 * (`docs/internals/wire.md`, "Function bodies"). Each function gets what a group of tasks shares, and then
 * the argument of one task. File formats and their libraries are loaded on first use.
 */

import { checked } from "../../common/tasks/checks.ts";
import type { Destination, Part, StagedFile } from "../../formats/common/format.ts";
import { mergeAggregates } from "./aggregates.ts";
import { endRows } from "./ends.ts";
import type { Aggregate, Pass, PassInput, PassSettings } from "./pass.ts";
import { type BagOutput, PassContext } from "./pass_context.ts";
import { RowCounter } from "../../common/tasks/row_counter.ts";
import { startRows } from "./starts.ts";
import { applySteps } from "./steps.ts";

export { slice, takeFailures } from "./slicing.ts";
export { chooseCuts, divideRun } from "./sorting.ts";

/** Runs a pass over one partition. */
export async function runPass(
  { start, steps, end }: Pass,
  input: PassInput,
  settings: PassSettings,
): Promise<unknown> {
  const context = new PassContext(input);
  using counter = new RowCounter();
  const batches = applySteps(checked(startRows(start, context)), steps, settings, context, counter);
  return context.finish(await endRows(end, batches, context));
}

/** Merges the outputs of consecutive partitions. */
export function merge(end: Aggregate, outputs: readonly BagOutput[]): BagOutput {
  const context = new PassContext();
  for (const output of outputs) context.note(output);
  return context.finish(context.output(mergeAggregates(end, outputs.map(({ value }) => value))));
}

/** Writes the staged rows of all partitions as one file. */
export async function mergeOutput(destination: Destination, files: readonly StagedFile[]): Promise<Part> {
  return await (await import("./single_file.ts")).mergeRows(destination, files);
}

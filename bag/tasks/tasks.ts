/**
 * The functions of a Bag's tasks. A worker imports this module from its own copy of the package
 * (`docs/wire.md`, "Function bodies"). Each function gets what a group of tasks shares, and then the argument
 * of one task. File formats and their libraries are loaded on first use.
 */

import { checked } from "../../collection/tasks/checks.ts";
import type { Output } from "../../collection/tasks/contract.ts";
import type { Destination, Part } from "../../formats/common/format.ts";
import { mergeAggregates } from "./aggregates.ts";
import { endRows } from "./ends.ts";
import type { Aggregate, Pass, PassInput } from "./pass.ts";
import { PassContext } from "./pass_context.ts";
import { startRows } from "./starts.ts";
import { applySteps } from "./steps.ts";

/** Runs a pass over one partition. */
export async function runPass({ start, steps, end }: Pass, input: PassInput): Promise<unknown> {
  const context = new PassContext(input);
  return await endRows(end, applySteps(checked(startRows(start, context)), steps, context), context);
}

/** Merges the outputs of consecutive partitions. */
export function merge(end: Aggregate, outputs: readonly Output[]): Output {
  return {
    value: mergeAggregates(end, outputs.map(({ value }) => value)),
    skipped: Object.assign({}, ...outputs.map(({ skipped }) => skipped)),
  };
}

/** Writes the staged rows of all partitions as one file. */
export async function mergeOutput(destination: Destination, paths: readonly string[]): Promise<Part> {
  return await (await import("./single_file.ts")).mergeRows(destination, paths);
}

/**
 * The functions of a Bag's tasks. A worker imports this module from its own copy of the package
 * (`docs/wire.md`, "Function bodies"). Each function gets what a group of tasks shares, and then the argument
 * of one task. File formats and their libraries are loaded on first use.
 *
 * @module
 */

import type { Part, Sink, SkippedRow, Source, Split } from "../formats/format.ts";
import { mergeAggregates } from "./aggregates.ts";
import { checked, endRows } from "./ends.ts";
import type { Aggregate, Hidden, Output, Pass, PassInput, Piece } from "./pass.ts";
import { PassContext } from "./pass_context.ts";
import { chunksIn, fromBytes, packPieces } from "./pieces.ts";
import { startRows } from "./starts.ts";
import { applySteps } from "./steps.ts";

/** Lists the splits of a source's files. */
export async function plan(_: undefined, source: Hidden): Promise<Split[]> {
  const { planSplits } = await import("../formats/read.ts");
  return await planSplits(fromBytes(source) as Source);
}

/** Runs a pass over one partition. */
export async function runPass({ start, steps, end }: Pass, input: PassInput): Promise<unknown> {
  const context = new PassContext(input);
  return await endRows(end, applySteps(checked(startRows(start, context)), steps, context), context);
}

/** Runs a middle stage of a shuffle: divides the chunks of some pieces by narrower ranges of targets. */
export function regroup(
  _: undefined,
  input: { pieces: readonly Piece[]; bounds: readonly number[] },
): Piece[] {
  return packPieces(chunksIn(input.pieces), input.bounds);
}

/** Merges the outputs of consecutive partitions. */
export function merge(end: Aggregate, outputs: readonly Output[]): Output {
  return {
    value: mergeAggregates(end, outputs.map(({ value }) => value)),
    skipped: Object.assign({}, ...outputs.map(({ skipped }) => skipped)),
  };
}

/** Refuses a folder whose parts are among the job's input files. */
export async function checkFolder(sink: Sink, inputs: Hidden): Promise<void> {
  const { refuseOwnInputs } = await import("../formats/write.ts");
  await refuseOwnInputs(sink.folder, fromBytes(inputs) as string[]);
}

/** Deletes the parts that an earlier job left in a folder. */
export async function cleanFolder(sink: Sink, parts: readonly Part[]): Promise<void> {
  const { removeOtherParts } = await import("../formats/write.ts");
  await removeOtherParts(sink, parts);
}

/** Returns file, line and reason of the first bad row of a split. */
export async function describeSkipped(_: undefined, split: Hidden): Promise<string | undefined> {
  const { readSplit } = await import("../formats/read.ts");
  let first: SkippedRow | undefined;
  const batches = readSplit(fromBytes(split) as Split, (row) => void (first ??= row));
  for await (const _ of checked(batches)) if (first !== undefined) break;
  return await first?.describe();
}

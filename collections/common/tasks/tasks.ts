/**
 * The functions of the tasks that all collections have: they list files, move pieces and replace outputs.
 * Each gets what a group of tasks shares, and then the argument of one task. File formats and their libraries
 * are loaded on first use.
 */

import { createHash } from "node:crypto";
import type {
  Destination,
  PartFile,
  Sink,
  SkippedRow,
  Source,
  Split,
  StagedFile,
} from "../../formats/common/format.ts";
import type { InferredColumns } from "../../formats/common/parquet_parts.ts";
import type { TextLayout } from "../../formats/common/text_file.ts";
import type { Outcome } from "../../formats/output_folder.ts";
import { displayUrl } from "../../../storage/backend.ts";
import { checked, checkTask } from "./checks.ts";
import type { Hidden, Pack, Pieces, Planned } from "./contract.ts";
import { chunksIn, fromBytes, packParts, toBytes } from "./pieces.ts";
import type { Parts, PartSize } from "./parts.ts";
import { sum } from "../../../internal/sum.ts";

/** Divides the files of a source into partitions. With `keepsFiles`, no two files share one. */
export async function plan(keepsFiles: boolean, hidden: Hidden): Promise<Planned> {
  const { columnOrderOf, isOversized, packSplits, planSplits } = await import("../../formats/read.ts");
  const source = fromBytes(hidden) as Source;
  const all = await planSplits(source, checkTask);
  const packs = (keepsFiles ? all.map((split) => [split]) : packSplits(source, all))
    .map((own): Pack => ({ ...packOf(own), ...own.some(isOversized) && { isOversized: true } }));
  return { packs, size: all.reduce((sum, { size }) => sum + size, 0), order: await columnOrderOf(all[0]) };
}

/** Divides the splits of an oversized pack into packs of about a block. */
export async function cutPack(_: undefined, splits: Hidden): Promise<Pack[]> {
  const { cutSplit } = await import("../../formats/read.ts");
  const packs: Pack[] = [];
  for (const split of fromBytes(splits) as Set<Split>) {
    for await (const block of cutSplit(split)) {
      checkTask();
      packs.push(packOf([block]));
    }
  }
  return packs;
}

/** Runs a middle stage of a shuffle: divides the chunks of some pieces by narrower ranges of targets. */
export function regroup(
  _: undefined,
  input: { pieces: readonly Pieces[]; bounds: readonly number[] },
): Parts {
  return packParts(chunksIn(input.pieces), input.bounds);
}

/** Returns the size of a result, for a client whose scheduler has not reported it. */
export function sizeOf(_: undefined, { parts }: Parts): PartSize {
  return { rows: sum(parts, ({ rows }) => rows), bytes: sum(parts, ({ bytes }) => bytes) };
}

/** Checks the place of an output, given the splits that the job reads. */
export async function beginOutput(
  sink: Sink,
  { job, inputs }: { job: string; inputs: readonly Hidden[] },
): Promise<Destination> {
  const urls = inputs.flatMap((splits) =>
    Array.from(fromBytes(splits) as Set<Split>, ({ file }) => file.url)
  );
  return await (await import("../../formats/output_folder.ts")).beginOutput(sink, job, [...new Set(urls)]);
}

/** Writes a Parquet part again with the columns of all parts. */
export async function retypeOutput(
  { destination, columns }: { destination: Destination; columns: InferredColumns },
  part: StagedFile,
): Promise<PartFile> {
  return await (await import("../../formats/write.ts")).retypeFile(destination, part, columns);
}

/** Replaces the earlier output. */
export async function commitOutput(destination: Destination, outcome: Outcome): Promise<void> {
  await (await import("../../formats/output_folder.ts")).commitOutput(destination, outcome);
}

/** Deletes the files of a job that has failed. */
export async function discardOutput(destination: Destination, _: undefined): Promise<void> {
  await (await import("../../formats/output_folder.ts")).discardOutput(destination);
}

/** Returns file, line and reason of the first bad row of some splits. */
export async function describeSkipped(_: undefined, splits: Hidden): Promise<string | undefined> {
  const { readSplit } = await import("../../formats/read.ts");
  const { narrowed } = await import("../../formats/inference.ts");
  let first: SkippedRow | undefined;
  for (const whole of fromBytes(splits) as Set<Split>) {
    // An inferred column never makes a row bad. It would fail this task, though the job may not read it.
    const split = narrowed(whole, []);
    for await (const _ of checked(readSplit(split, (row) => void (first ??= row)))) {
      if (first !== undefined) break;
    }
    if (first !== undefined) break;
  }
  return await first?.describe();
}

/** Returns the number of lines before a byte of a split's file. */
export async function countLines(
  _: undefined,
  { split, offset }: { split: Hidden; offset: number },
): Promise<number> {
  const { file, options, layout } = fromBytes(split) as Split;
  const { linesBefore } = await import("../../formats/common/text_file.ts");
  const { Storage } = await import("../../../storage/storage.ts");
  return await linesBefore(new Storage(options), file, layout as TextLayout, offset);
}

function packOf(own: readonly Split[]): Pack {
  const splits = toBytes(new Set(own), "splits");
  const [{ file, start }, hash] = [own[0] as Split, createHash("sha256").update(splits).digest("hex")];
  return { id: `${displayUrl(file.url)} from byte ${start} (${hash.slice(0, 16)})`, splits };
}

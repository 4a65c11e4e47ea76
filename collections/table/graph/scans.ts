/** Divides the files that a step reads into partitions. */

import type { Pack } from "../../common/tasks/contract.ts";
import { fromBytes } from "../../common/tasks/pieces.ts";
import type { Split } from "../../formats/common/format.ts";
import type { Detail } from "../../formats/parquet/parquet_reader.ts";
import { sum } from "../../../internal/sum.ts";
import { runsBySize, splitsMax } from "./exchanges.ts";
import type { Stage, Stages } from "./stages.ts";
import type { Step } from "../tasks/common/contract.ts";
import { folded, VALUE_BYTES } from "../tasks/common/sql_text.ts";

const MIB = 1024 * 1024;
/** Small splits share a partition of up to this size, while at least this many partitions remain. */
const PACKING = { bytes: 32 * MIB, partitions: 8 };
/** A larger split, such as a gzip file or a row group, is cut into blocks. */
const UNCUT_BYTES_MAX = 4 * PACKING.bytes;

type Reader = Step & { readonly kind: "files" };

/**
 * Returns the stage that reads files.
 *
 * @param all The packs of the source, each with one split.
 */
export async function scanOf(stages: Stages, step: Reader, all: readonly Pack[]): Promise<Stage> {
  const { job, limits } = stages;
  const packs = step.packs.map((index) => all[index] as Pack);
  const sized = (pack: Pack) => ({ pack, bytes: splitOf(pack).size * step.share });
  const whole = packs.map(sized);
  const large = whole.filter(({ pack, bytes }) => pack.isOversized && bytes > UNCUT_BYTES_MAX)
    .map(({ pack }) => pack);
  const cuts = large.length > 0 ? await job.cut(large) : [];
  const blocks = whole.flatMap((one) => cuts[large.indexOf(one.pack)]?.map(sized) ?? one);
  const blockSize = packs[0] && splitOf(packs[0]).options.blockSize;
  const runs = runsBySize(
    blocks,
    job.keepsPartitions ? 0 : blockSize ?? PACKING.bytes,
    limits.partitions ?? PACKING.partitions,
    splitsMax(step.schema),
  );
  const data = runs.length > 0 ? runs.map((run) => run.map(({ pack }) => pack)) : [[]];
  const read = data.flat();
  const stage = stages.reading(
    step.name,
    { kind: "files", schema: step.schema },
    data,
    bytesOfFiles(step, read),
  );
  const isFree = data.length > 1 && blockSize === undefined && !job.keepsPartitions;
  const threads = isFree ? limits.partitions ?? await job.threads() : undefined;
  return { ...stage, rows: rowsIn(read.map(splitOf)), threads };
}

/** Returns a guess at the bytes that a step reads from some packs, without compression. */
export function bytesOfFiles({ share, schema }: Reader, packs: readonly Pack[]): number {
  const wanted = new Set(schema.map(({ name }) => folded(name)));
  return sum(packs.map(splitOf), (split) => {
    // Parquet's own sizes are those after its encodings.
    const fixed = (rowsIn([split]) ?? 0) * Math.max(schema.length, 1) * VALUE_BYTES;
    const known = split.format === "parquet" && (split.detail as Detail).forTable?.variableBytes;
    if (!known) return Math.max(fixed, share * (split.uncutSize ?? split.size));
    return fixed + sum([...known], ([name, bytes]) => wanted.has(folded(name)) ? bytes : 0);
  });
}

function rowsIn(splits: readonly Split[]): number | undefined {
  return splits.every(({ format }) => format === "parquet")
    ? sum(splits, ({ start, end }) => end - start)
    : undefined;
}

function splitOf({ splits }: Pack): Split {
  return [...fromBytes(splits) as Set<Split>][0] as Split;
}

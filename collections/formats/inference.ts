/** Infers the types of CSV and NDJSON for a Table, from one sample of all files of a source. */

import { DistributedError } from "../../internal/errors.ts";
import { sum } from "../../internal/sum.ts";
import type { Storage } from "../../storage/storage.ts";
import { ColumnSamples } from "./common/column_sample.ts";
import { mapConcurrently } from "./common/concurrency.ts";
import type { SkippedRow, Split } from "./common/format.ts";
import { BadFileError, type Reader } from "./common/reader.ts";
import type { Shape } from "./common/shapes.ts";
import { isSeekable, type TextLayout } from "./common/text_file.ts";

const KIB = 1024;
/** The default of the option `sampleSize`. One task reads the sample, while the job waits. */
const SAMPLE_BYTES = 512 * KIB;
/** The sample has fewer files rather than less than this of each. */
const FILE_BYTES_MIN = 16 * KIB;
/** A large file is read in up to this many places, if each gets this many bytes. */
const PLACES = { count: 8, bytes: 64 * KIB };

/**
 * Returns the splits of a source, each with the same `inferred` columns.
 *
 * @param check Is called for each batch of the sample. It throws to stop.
 */
export async function withInferredTypes(
  storage: Storage,
  reader: Reader,
  splits: readonly Split[],
  check: () => void,
): Promise<Split[]> {
  const [first] = splits;
  if (first === undefined) return [];
  const samples = new ColumnSamples();
  const parts = await mapConcurrently(samplesOf(reader, splits), (one) => read(storage, reader, one, check));
  for (const [name, sample] of parts.flatMap((part) => [...part.samples])) samples.of(name).merge(sample);
  const skipped = parts[0]?.skipped;
  if (samples.size === 0 && skipped !== undefined) {
    throw new DistributedError("BAD_FILE", `No row of a sample shows columns. ${await skipped.describe()}`);
  }
  const inferred = new Map<string, Shape | undefined>();
  for (const [name, sample] of samples) inferred.set(name, sample.shape());
  for (const name of Object.keys(first.options.types ?? {})) inferred.set(name, undefined);
  return splits.map((split) => ({ ...split, inferred }));
}

/** Returns a split that neither converts nor checks its inferred columns, other than those in `names`. */
export function narrowed(split: Split, names: readonly string[]): Split {
  if (split.inferred === undefined) return split;
  const wanted = new Set(names);
  const columns = split.inferred.entries().map(([name, shape]) =>
    [name, wanted.has(name) ? shape : undefined] as const
  );
  return { ...split, inferred: new Map(columns) };
}

/** Returns the parts of the files that make up the sample, in the order of their rows. */
function samplesOf(reader: Reader, splits: readonly Split[]): Split[] {
  const files = splits.filter(({ file }, i) => file.url !== splits[i - 1]?.file.url);
  const sizeOf = (split: Split) => split.uncutSize ?? split.file.size;
  let left = files[0]?.options.sampleSize ?? SAMPLE_BYTES;
  const fileBytes = sum(files, (file) => Math.min(sizeOf(file), FILE_BYTES_MIN)) / files.length;
  const chosen = new Set(spread(files.length - 1, Math.ceil(left / fileBytes)).map((i) => files[i] as Split));
  // Each header is in the sample, because it may have a column that no other has.
  const headerOf = (split: Split) => reader.columnsOf?.(split).map(({ isInFile }) => isInFile).join();
  for (const [split] of Map.groupBy(files, headerOf).values()) chosen.add(split as Split);
  // What a small file does not need goes to the larger ones.
  const shares = new Map<Split, number>();
  for (const split of [...chosen].sort((a, b) => sizeOf(a) - sizeOf(b))) {
    const share = Math.max(left / (chosen.size - shares.size), FILE_BYTES_MIN);
    shares.set(split, share);
    if (left < Infinity) left -= Math.min(share, sizeOf(split));
  }
  return files.flatMap((split) => {
    const [share, { file, start, layout }] = [shares.get(split), split];
    if (share === undefined) return [];
    const hasPlaces = isSeekable(file, layout as TextLayout) && file.size - start > share;
    const count = hasPlaces ? Math.min(PLACES.count, Math.ceil(share / PLACES.bytes)) : 1;
    const options = { ...split.options, badRows: "skip" } as const;
    const sampleSize = Math.ceil(share / count);
    return (count === 1 ? [0] : spread(file.size - start - sampleSize, count))
      .map((offset) => ({ ...split, options, start: start + offset, end: Infinity, sampleSize }));
  });
}

/** Returns up to `count` evenly spaced integers from 0 to `last`. */
function spread(last: number, count: number): number[] {
  const length = Math.min(count, last + 1);
  return Array.from({ length }, (_, i) => Math.round(i * last / Math.max(length - 1, 1)));
}

/** Returns the columns of a part of the sample, and the first bad row. */
async function read(
  storage: Storage,
  reader: Reader,
  split: Split,
  check: () => void,
): Promise<{ samples: ColumnSamples; skipped: SkippedRow | undefined }> {
  const samples = new ColumnSamples();
  for (const { name } of reader.columnsOf?.(split) ?? []) samples.of(name);
  const add = reader.samplerOf?.(split, samples);
  // Within a file, the start of a record is a guess. A fault suggests that it was wrong.
  const isGuess = split.start !== (split.layout as TextLayout).dataStart;
  let skipped: SkippedRow | undefined;
  try {
    for await (const rows of reader.read(storage, split, (row) => skipped ??= row)) {
      check();
      if (isGuess && skipped !== undefined) break;
      add?.(rows as Record<string, unknown>[]);
    }
  } catch (error) {
    if (!(isGuess && error instanceof BadFileError)) throw error;
  }
  return { samples, skipped };
}

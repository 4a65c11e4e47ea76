/**
 * Writes the partitions of a Bag as the files `part-00000.EXT`, `part-00001.EXT` and so on.
 *
 * @module
 */

import { wrongArgument } from "../../internal/errors.ts";
import { absoluteUrl, displayUrl, joinUrl, realUrl, Storage } from "../../storage/storage.ts";
import { compress } from "./compression.ts";
import type { Part, Sink } from "./format.ts";
import { BadRowError, type Encoder } from "./writer.ts";

const ENCODERS: Record<Sink["format"], () => Promise<Encoder>> = {
  ndjson: async () => (await import("./text_writers.ts")).encodeNdjson,
  csv: async () => (await import("./text_writers.ts")).encodeCsv,
  parquet: async () => (await import("./parquet_writer.ts")).encodeParquet,
};
const SUFFIXES = { gzip: ".gz", zstd: ".zst" };

/**
 * Writes one partition as a file that appears atomically, and replaces an earlier one. A partition without
 * rows gets no file, because its columns may be unknown.
 *
 * @throws {TypeError} If a row can't be written without loss. No file is written then.
 */
export async function writePart(
  { format, folder, options }: Sink,
  index: number,
  batches: AsyncIterable<readonly unknown[]> | Iterable<readonly unknown[]>,
): Promise<Part> {
  const { compression } = options;
  const name = `part-${String(index).padStart(5, "0")}.${format}${compression ? SUFFIXES[compression] : ""}`;
  const url = joinUrl(absoluteUrl(folder), name);
  const encode = await ENCODERS[format]();
  let rows = 0;
  const filled = async function* () {
    for await (const batch of batches) {
      rows += batch.length;
      if (batch.length > 0) yield batch;
    }
  }();
  try {
    const first = await filled.next();
    if (first.done) return { url: undefined, rows };
    const bytes = encode(
      async function* () {
        yield first.value;
        yield* filled;
      }(),
      options,
    );
    await new Storage(options).write(url, compression ? compress(bytes, compression) : bytes);
    return { url, rows };
  } catch (error) {
    if (!(error instanceof BadRowError)) throw error;
    throw wrongArgument(`Cannot write ${displayUrl(url)}: ${error.message}`, { cause: error });
  } finally {
    await filled.return();
  }
}

/**
 * Checks that writing to a folder replaces or deletes none of the files `inputs`.
 *
 * @throws {TypeError} If one of them is a part in that folder, also through a symbolic link.
 */
export async function refuseOwnInputs(folder: string, inputs: readonly string[]): Promise<void> {
  const [given, real] = [joinUrl(absoluteUrl(folder), "part-"), joinUrl(await realUrl(folder), "part-")];
  for (const url of inputs) {
    if (!url.startsWith(given) && !(await realUrl(url)).startsWith(real)) continue;
    throw wrongArgument(
      `Cannot write to ${displayUrl(folder)}: that would replace ${displayUrl(url)}, which this Bag reads. ` +
        "Write to another folder",
    );
  }
}

/**
 * Deletes the parts of this format that an earlier job left in the folder, so that reading the folder gives
 * only the rows of `parts`. Files with other names stay.
 */
export async function removeOtherParts(
  { format, folder, options }: Sink,
  parts: readonly Part[],
): Promise<void> {
  const storage = new Storage(options);
  const pattern = new RegExp(`(?<=[/\\\\])part-\\d{5,}\\.${format}(\\.gz|\\.zst)?$`);
  const current = new Set(parts.map(({ url }) => pattern.exec(url ?? "")?.[0]));
  for (const { url } of await Array.fromAsync(storage.list(folder, 1))) {
    const name = pattern.exec(url)?.[0];
    if (name !== undefined && !current.has(name)) await storage.remove(url);
  }
}

/** Temporary folders, and reading a source without a cluster, for the tests of storage and file formats. */

import type {
  SinkOptions,
  SkippedRow,
  SourceOptions,
  Split,
} from "../../../collections/formats/common/format.ts";
import { sinkOf, sourceOf } from "../../../collections/formats/options.ts";
import { cutSplit, planSplits, readSplit } from "../../../collections/formats/read.ts";
import { stagedUrl, writePart } from "../../../collections/formats/write.ts";

/** A temporary folder that is deleted when it is disposed. */
export class Folder implements Disposable {
  readonly path: string = Deno.makeTempDirSync({ prefix: "dask-files-" });

  /** Writes a file, and returns its path. */
  file(name: string, content: string | Uint8Array): string {
    const path = `${this.path}/${name}`;
    Deno.mkdirSync(path.slice(0, path.lastIndexOf("/")), { recursive: true });
    Deno.writeFileSync(path, typeof content === "string" ? new TextEncoder().encode(content) : content);
    return path;
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.path, { recursive: true });
  }
}

/** Reads every split of a source in order. Returns the rows of each, and a message for each skipped row. */
export async function readSplits<F extends keyof SourceOptions>(
  format: F,
  path: string,
  options?: SourceOptions[F],
): Promise<{ splits: unknown[][]; skipped: string[] }> {
  const splits: unknown[][] = [];
  const skipped: SkippedRow[] = [];
  for (const split of await planSplits(sourceOf(format, path, options))) {
    splits.push(
      (await Array.fromAsync(readSplit(structuredClone(split), (row) => skipped.push(row)))).flat(),
    );
  }
  return { splits, skipped: await Promise.all(skipped.map((row) => row.describe())) };
}

/** Returns the splits of a source, cut as before a shuffle. */
export async function cutSplits<F extends keyof SourceOptions>(
  format: F,
  path: string,
  options?: SourceOptions[F],
): Promise<Split[]> {
  const blocks: Split[][] = [];
  for (const split of await planSplits(sourceOf(format, path, options))) {
    blocks.push(await Array.fromAsync(cutSplit(split)));
  }
  return structuredClone(blocks.flat());
}

/** Returns the rows of some splits, which it reads in order. */
export async function rowsOfSplits(splits: readonly Split[]): Promise<unknown[]> {
  const batches: unknown[][] = [];
  for (const split of splits) for await (const batch of readSplit(split)) batches.push(batch);
  return batches.flat();
}

/** Returns all rows of a source. */
export async function readRows<F extends keyof SourceOptions>(
  format: F,
  path: string,
  options?: SourceOptions[F],
): Promise<unknown[]> {
  return (await readSplits(format, path, options)).splits.flat();
}

/**
 * Writes batches of rows as the first part of a folder, in place and without a manifest. Returns its path.
 */
export async function writeRows<F extends keyof SinkOptions>(
  format: F,
  folder: string,
  batches: Iterable<readonly unknown[]>,
  options?: SinkOptions[F],
): Promise<string> {
  const destination = { sink: sinkOf(format, folder, options), job: "", owner: "", staging: folder };
  const { files } = await writePart(destination, 0, batches);
  for (const file of files) Deno.renameSync(stagedUrl(destination, file), `${folder}/${file.path}`);
  return `${folder}/${files[0]?.path}`;
}

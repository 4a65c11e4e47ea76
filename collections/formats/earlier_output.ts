/**
 * Finds what is at the place of an output, and decides which of those files a job may replace.
 *
 * A partition here is a folder such as `year=2024/`. Without `partitionBy`, the whole output is one.
 */

import { wrongArgument } from "../../internal/errors.ts";
import { displayUrl, joinUrl, realUrl, schemeOf, type Storage } from "../../storage/storage.ts";
import { mapConcurrently } from "./common/concurrency.ts";
import type { Sink } from "./common/format.ts";
import { HIVE_FOLDER, textsIn } from "./hive.ts";
import { isEmptyPart, MANIFEST, type Manifest, manifestOfFile, readManifest, splitUrl } from "./manifest.ts";
import { extensionOf } from "./write.ts";

/** Matches the paths that `write.ts` gives to parts. */
const OWN_PART = /(?:^|\/)part-\d{5,}(?:-\d+)?\.(?:txt|ndjson|csv|parquet)(?:\.gz|\.zst)?$/;
const OVERWRITE = "Write to another folder, or pass { overwrite: true } to replace all part-* files";

/** What is at the place of an output. Paths are relative to its folder. */
export interface EarlierOutput {
  readonly manifest: Manifest | undefined;
  /** The `part-*` files, whether the manifest lists them or not. */
  readonly parts: readonly string[];
  /**
   * Files that go with their partition: what a failed job has left, the manifests of sub-folders, and the
   * part of an output without rows.
   */
  readonly extras: readonly string[];
}

/** Returns where the manifest of an output is. */
export function manifestUrl({ path, options }: Sink): string {
  return options.singleFile ? manifestOfFile(path) : joinUrl(path, MANIFEST);
}

/**
 * Returns what is at the place of an output.
 *
 * @throws {TypeError} If the job may not replace that, whatever rows it has.
 */
export async function findEarlierOutput(storage: Storage, sink: Sink): Promise<EarlierOutput> {
  const { path, options } = sink;
  const read = async () => {
    const file = await storage.stat(manifestUrl(sink));
    return file && await readManifest(storage, file);
  };
  const isLocal = schemeOf(path) === undefined;
  if (options.singleFile) {
    if (isLocal && await storage.isFolder(path)) {
      throw refusal(sink, "it is a folder, and singleFile needs the path of a file");
    }
    return { manifest: await read(), parts: [], extras: [] };
  }
  if (isLocal && await storage.stat(path)) {
    throw refusal(sink, "it is a file. To write one file, pass { singleFile: true }");
  }
  const files = await filesIn(storage, path, (name) => HIVE_FOLDER.test(name));
  const manifest = files.includes(MANIFEST) ? await read() : undefined;
  const listed = new Set(manifest?.parts);
  // In S3, the tasks of release 0.3 wrote to their final names, below such a manifest.
  const isInPlace = manifest?.isComplete === false && manifest.kept === undefined;
  const { parts = [], extras = [] } = Object.groupBy(files, (file) => {
    if (file.endsWith(`/${MANIFEST}`)) return "extras";
    if (listed.has(file) ? isEmptyPart(file) : isInPlace && OWN_PART.test(file)) return "extras";
    return splitUrl(file)[1].startsWith("part-") ? "parts" : "others";
  });
  const unlisted = parts.filter((part) => !listed.has(part));
  await refuseLinks(sink, unlisted);
  if (unlisted.length > 0 && !options.overwrite) {
    throw refusal(sink, `it has ${unlisted[0]}, which no Bag has listed there. ${OVERWRITE}`);
  }
  if (options.overwrite !== true) refuseOtherLayouts(sink, parts);
  return { manifest, parts, extras };
}

/**
 * Divides an earlier output into the files that a job replaces, and the listed parts that stay.
 *
 * @param written The job's parts.
 * @throws {TypeError} If that would delete another partition without `overwrite`, or keep a damaged one.
 */
export function planReplacement(
  sink: Sink,
  { manifest, parts, extras }: EarlierOutput,
  written: readonly string[],
): { replaced: string[]; kept: string[] } {
  const { overwrite, partitionBy } = sink.options;
  const own = new Set(written.map(partitionOf));
  const isOwn = (path: string) =>
    overwrite === true || partitionBy === undefined || own.has(partitionOf(path));
  const others = parts.filter((part) => !isOwn(part));
  if (others[0] !== undefined && overwrite !== "partitions") {
    throw refusal(
      sink,
      `that would delete ${splitUrl(others[0])[0]}, for which this job has no rows. Pass ` +
        '{ overwrite: "partitions" } to keep such partitions, or { overwrite: true } to delete them',
    );
  }
  // A partition that the user has deleted as a whole leaves the manifest.
  const staying = new Set(others.map(partitionOf));
  const stays = (path: string) => staying.has(partitionOf(path));
  const kept = manifest?.parts.filter(stays) ?? [];
  const [damaged] = manifest?.isComplete === false ? new Set(kept).difference(new Set(manifest.kept)) : [];
  if (damaged !== undefined) {
    throw refusal(
      sink,
      `a job is replacing or has failed to replace ${splitUrl(damaged)[0]}. Wait for that job, run it ` +
        "again, or delete that partition",
    );
  }
  const isNeeded = (extra: string) => extra.endsWith(MANIFEST) && stays(extra);
  return { replaced: [...parts.filter(isOwn), ...extras.filter((extra) => !isNeeded(extra))], kept };
}

/** Returns a key that is equal for the files of one partition, however its folders' names are escaped. */
function partitionOf(path: string): string {
  return JSON.stringify([...textsIn(path)]);
}

/** Refuses parts that could not be in one output with the job's. */
function refuseOtherLayouts(sink: Sink, parts: readonly string[]): void {
  const names = JSON.stringify([...new Set(sink.options.partitionBy)]);
  for (const part of parts) {
    if (!part.replace(/\.(?:gz|zst)$/, "").endsWith(extensionOf(sink))) {
      throw refusal(sink, `it has ${part}, which is in another format. ${OVERWRITE}`);
    }
    if (JSON.stringify([...textsIn(part).keys()]) !== names) {
      throw refusal(sink, `it has ${part}, which is partitioned differently. ${OVERWRITE}`);
    }
  }
}

/** Refuses parts that are outside the output's folder. */
async function refuseLinks(sink: Sink, parts: readonly string[]): Promise<void> {
  const real = joinUrl(await realUrl(sink.path), "");
  for (const folder of new Set(parts.map((part) => splitUrl(part)[0]))) {
    if (joinUrl(await realUrl(joinUrl(sink.path, folder)), "").startsWith(real)) continue;
    throw refusal(
      sink,
      `${folder} is a link to a folder with other parts. Remove the link, or write to another folder`,
    );
  }
}

/** Returns the paths of the files below a folder, in the sub-folders that `isEntered` accepts. */
async function filesIn(
  storage: Storage,
  folder: string,
  isEntered: (name: string) => boolean,
): Promise<string[]> {
  const { files, folders } = await storage.entries(folder);
  const below = await mapConcurrently(
    folders.filter(isEntered),
    async (name) =>
      (await filesIn(storage, joinUrl(folder, name), isEntered)).map((path) => `${name}/${path}`),
  );
  return [...files, ...below.flat()];
}

/** Refuses an output that would replace one of the files `inputs`, also through a symbolic link. */
export async function refuseOwnInputs(sink: Sink, inputs: readonly string[]): Promise<void> {
  const targets = [sink.path, await realUrl(sink.path)];
  const isReplaced = (url: string) =>
    targets.some((target) => {
      if (sink.options.singleFile) return url === target;
      const parts = url.startsWith(joinUrl(target, ""))
        ? url.slice(joinUrl(target, "").length).split("/")
        : [];
      return parts.pop()?.startsWith("part-") && parts.every((name) => HIVE_FOLDER.test(name));
    });
  await mapConcurrently(inputs, async (url) => {
    if (!isReplaced(url) && !isReplaced(await realUrl(url))) return;
    throw refusal(
      sink,
      `that would replace ${displayUrl(url)}, which this job reads. Write to another place`,
    );
  });
}

/** Returns the error of a job that may not write its output. */
export function refusal({ path }: Sink, reason: string): Error {
  return wrongArgument(`Cannot write to ${displayUrl(path)}: ${reason}`);
}

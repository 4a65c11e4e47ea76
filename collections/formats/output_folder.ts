/**
 * Makes a folder, or a single file, hold the rows of a job.
 *
 * Tasks write their files into a hidden staging folder, so a job that fails leaves any other output as it
 * was. That holds for a new folder too, to which the late task of an aborted job may still write. At the end,
 * the manifest is marked as incomplete, the files are moved, and the manifest lists them.
 */

import { joinUrl, schemeOf, Storage } from "../../storage/storage.ts";
import { mapConcurrently } from "./common/concurrency.ts";
import type { Destination, Sink, StagedFile } from "./common/format.ts";
import {
  findEarlierOutput,
  manifestUrl,
  planReplacement,
  refusal,
  refuseOwnInputs,
} from "./earlier_output.ts";
import { commonFolderTypes, type Manifest, splitUrl, writeManifest } from "./manifest.ts";
import { Staging } from "./staging.ts";
import { hasBytesOf, lostPart, stagedUrl } from "./write.ts";

const NOT_OWNER = "another job has begun to write there, or the workers don't share it";

/** The output of a job, as its manifest will describe it. */
export interface Outcome extends Pick<Manifest, "escaped" | "folderTypes"> {
  readonly files: readonly StagedFile[];
  /** Whether a single file needs a manifest to be read back. Default: false. */
  readonly needsManifest?: boolean;
}

/**
 * Checks that a job may write its output, and deletes what failed jobs have staged.
 *
 * @param inputs The files that the job reads.
 * @throws {TypeError} If that would replace one of these, or parts that the option `overwrite` protects.
 */
export async function beginOutput(sink: Sink, job: string, inputs: readonly string[]): Promise<Destination> {
  const storage = new Storage(sink.options);
  await refuseOwnInputs(sink, inputs);
  const { parts } = await findEarlierOutput(storage, sink);
  const staging = new Staging(storage, { sink, job });
  await staging.begin();
  const { overwrite, partitionBy } = sink.options;
  const isAdding = overwrite === "partitions" && partitionBy !== undefined && parts.length > 0;
  return { ...staging.destination, isAdding };
}

/** Throws before a task writes to a local folder that is not the job's, as on a worker with its own disk. */
export async function checkOwner(destination: Destination): Promise<void> {
  if (schemeOf(destination.owner) !== undefined) return;
  if (!await new Staging(new Storage(), destination).isOwner()) throw refusal(destination.sink, NOT_OWNER);
}

/**
 * Replaces the earlier output. It may be called again after it was interrupted.
 *
 * @throws {TypeError} If a later job has begun, or the option `overwrite` protects a partition.
 */
export async function commitOutput(
  destination: Destination,
  { files, needsManifest, ...outcome }: Outcome,
): Promise<void> {
  const { sink, job } = destination;
  const written = files.map(({ path }) => path);
  const storage = new Storage(sink.options);
  const staging = new Staging(storage, destination);
  let earlier = await findEarlierOutput(storage, sink);
  const hasBegun = earlier.manifest?.job === job;
  // One file is replaced atomically, so it needs no manifest for that.
  const isListed = !sink.options.singleFile || needsManifest === true;
  const isDone = isListed
    ? hasBegun && earlier.manifest?.isComplete
    : earlier.manifest === undefined && await isInPlace(storage, staging, files[0] as StagedFile);
  if (isDone) return await staging.end();
  const checkNotStopped = async () => {
    if (!await staging.isCommitting(job)) throw refusal(sink, NOT_OWNER);
  };
  const rivals = hasBegun ? [] : await staging.beginCommit();
  if (rivals === undefined) throw refusal(sink, NOT_OWNER);

  const staged = await mapConcurrently(files, async (file) => {
    if (await storage.stat(stagedUrl(destination, file)) !== undefined) return [file];
    if (hasBegun) return [];
    throw lostPart(stagedUrl(destination, file));
  });
  if (rivals.length > 0) {
    planReplacement(sink, earlier, written); // a job that is refused must stop no other
    await mapConcurrently(rivals, (rival) => staging.remove(rival));
  }
  earlier = await findEarlierOutput(storage, sink); // no other job changes it any more
  const { replaced, kept } = planReplacement(sink, earlier, written);
  const rest = restOf(earlier.manifest, kept);
  await checkNotStopped();

  const [folder, url] = [sink.options.singleFile ? splitUrl(sink.path)[0] : sink.path, manifestUrl(sink)];
  if (!hasBegun && (isListed || earlier.manifest !== undefined)) {
    const parts = [...new Set([...kept, ...replaced, ...written])];
    const like = written[0] === undefined ? url : joinUrl(folder, written[0]);
    await writeManifest(storage, url, { job, isComplete: false, parts, kept, ...rest }, like);
  }
  await mapConcurrently(
    staged.flat(),
    (file) => storage.move(stagedUrl(destination, file), joinUrl(folder, file.path)),
  ).finally(checkNotStopped);
  const current = new Set(written);
  await removeFiles(storage, folder, replaced.filter((path) => !current.has(path)));
  await checkNotStopped();
  if (isListed) {
    await writeManifest(storage, url, {
      job,
      isComplete: true,
      parts: [...kept, ...written],
      escaped: [...rest.escaped, ...outcome.escaped],
      folderTypes: commonFolderTypes(
        [rest, outcome].flatMap(({ folderTypes = {} }) => Object.entries(folderTypes)),
      ),
    });
  } else if (earlier.manifest !== undefined) await storage.remove(url);
  await staging.end();
}

/** Deletes what a job has staged. */
export function discardOutput(destination: Destination): Promise<void> {
  return new Staging(new Storage(destination.sink.options), destination).end();
}

/**
 * Whether an earlier attempt has moved a single file. No manifest says so, and the staging folder may be
 * gone, so the file's bytes must. They are read only if the job could not move the file now.
 */
async function isInPlace(storage: Storage, staging: Staging, file: StagedFile): Promise<boolean> {
  const { destination } = staging;
  const canMove = await staging.isOwner() && await storage.stat(stagedUrl(destination, file)) !== undefined;
  return !canMove && await hasBytesOf(storage, destination.sink.path, file);
}

/** Returns what a manifest says about the parts that stay. */
function restOf(
  manifest: Manifest | undefined,
  kept: readonly string[],
): Pick<Manifest, "escaped" | "folderTypes"> {
  if (manifest === undefined || kept.length === 0) return { escaped: [] };
  const escaped = [...new Set(manifest.escaped).intersection(new Set(kept))];
  return { escaped, folderTypes: manifest.folderTypes ?? {} };
}

/** Deletes files, and the sub-folders that this leaves empty. */
async function removeFiles(storage: Storage, folder: string, paths: readonly string[]): Promise<void> {
  await mapConcurrently(paths, (path) => storage.remove(joinUrl(folder, path)));
  const above = paths.flatMap((path) =>
    Array.from(path.matchAll(/\//g), ({ index }) => path.slice(0, index))
  );
  for (const path of new Set(above.sort().reverse())) await storage.removeFolder(joinUrl(folder, path));
}

/**
 * Makes a folder, or a single file, hold the rows of one job.
 *
 * Tasks write their files into a hidden staging folder, so a job that fails leaves the earlier output as it
 * was. At the end, the manifest is marked as incomplete, the files are moved, and the manifest lists them.
 * Moving an object in S3 copies it. So if there is no earlier output to keep, tasks write directly into such
 * a folder, and its manifest is incomplete from the start.
 */

import { wrongArgument } from "../internal/errors.ts";
import { displayUrl, joinUrl, realUrl, schemeOf, Storage } from "../storage/storage.ts";
import { mapConcurrently } from "./common/concurrency.ts";
import type { Destination, Sink } from "./common/format.ts";
import { HIVE_FOLDER } from "./hive.ts";
import {
  MANIFEST,
  type Manifest,
  manifestOfFile,
  readManifest,
  splitUrl,
  writeManifest,
} from "./manifest.ts";
import { lostPart, stagedUrl } from "./write.ts";

const STAGING = ".dask-staging";
/** The file in the staging folder that has the id of the job that began last. Only that job may commit. */
const OWNER = "owner";
const NOT_OWNER = "another job has begun to write there, or the workers don't share it";
/** Matches the paths that `write.ts` gives to parts. */
const OWN_PART = /(?:^|\/)part-\d{5,}(?:-\d+)?\.(?:txt|ndjson|csv|parquet)(?:\.gz|\.zst)?$/;

/** The output of a job, as its manifest will describe it. */
export interface Outcome extends Pick<Manifest, "parts" | "escaped" | "folderTypes"> {
  /** Whether a single file needs a manifest to be read back. Default: false. */
  readonly needsManifest?: boolean;
}

/**
 * Checks that a job may write its output, and deletes what failed jobs have staged.
 *
 * @param inputs The files that the job reads.
 * @throws {TypeError} If that would replace one of these, or parts that no Bag has written.
 */
export async function beginOutput(sink: Sink, job: string, inputs: readonly string[]): Promise<Destination> {
  const storage = new Storage(sink.options);
  await refuseOwnInputs(sink, inputs);
  const { manifest, parts } = await survey(storage, sink);
  await removeTree(storage, stagingOf(sink));
  const isWorthKeeping = parts.length > 0 && manifest?.isComplete !== false;
  if (schemeOf(sink.path) === undefined || sink.options.singleFile || isWorthKeeping) {
    const owner = joinUrl(stagingOf(sink), OWNER);
    await storage.write(owner, [new TextEncoder().encode(job)]);
    return { sink, job, owner, staging: joinUrl(stagingOf(sink), job) };
  }
  await writeManifest(storage, manifestUrl(sink), { job, isComplete: false, parts, escaped: [] });
  return { sink, job, staging: undefined };
}

/** Throws before a task writes to a local folder that is not the job's, as on a worker with its own disk. */
export async function checkOwner(destination: Destination): Promise<void> {
  const { sink, owner } = destination;
  if (owner === undefined || schemeOf(owner) !== undefined) return;
  if (!await isOwner(new Storage(), destination)) throw refusal(sink, NOT_OWNER);
}

/** Replaces the earlier output. It may be called again after it was interrupted. */
export async function commitOutput(
  destination: Destination,
  { needsManifest, ...outcome }: Outcome,
): Promise<void> {
  const { sink, job, staging } = destination;
  const storage = new Storage(sink.options);
  const { manifest, parts: earlier } = await survey(storage, sink);
  const [folder, url] = [sink.options.singleFile ? splitUrl(sink.path)[0] : sink.path, manifestUrl(sink)];
  const hasBegun = manifest?.job === job;
  if (!hasBegun && (staging === undefined ? manifest !== undefined : !await isOwner(storage, destination))) {
    throw refusal(sink, NOT_OWNER);
  }

  const staged = staging === undefined ? [] : await mapConcurrently(outcome.parts, async (path) => {
    if (await storage.stat(stagedUrl(destination, path)) !== undefined) return [path];
    if (hasBegun) return [];
    throw lostPart(stagedUrl(destination, path));
  });
  // One file is replaced atomically, so it needs no manifest for that.
  const isListed = !sink.options.singleFile || needsManifest === true;
  const like = staging && outcome.parts[0] && joinUrl(folder, outcome.parts[0]);
  if (staging !== undefined && !hasBegun && (isListed || manifest !== undefined)) {
    const parts = [...new Set([...earlier, ...outcome.parts])];
    await writeManifest(storage, url, { job, isComplete: false, parts, escaped: [] }, like || url);
  }
  await mapConcurrently(
    staged.flat(),
    (path) => storage.move(stagedUrl(destination, path), joinUrl(folder, path)),
  );
  const current = new Set(outcome.parts);
  await removeFiles(storage, folder, earlier.filter((path) => !current.has(path)));
  if (isListed) await writeManifest(storage, url, { job, isComplete: true, ...outcome });
  else if (manifest !== undefined) await storage.remove(url);
  await discardOutput(destination);
}

/** Deletes what a job has staged. */
export async function discardOutput(destination: Destination): Promise<void> {
  const { sink, staging } = destination;
  if (staging === undefined) return;
  const storage = new Storage(sink.options);
  await removeTree(storage, staging);
  if (await isOwner(storage, destination)) await storage.remove(joinUrl(stagingOf(sink), OWNER));
  await storage.removeFolder(stagingOf(sink));
}

async function isOwner(storage: Storage, { sink, job }: Destination): Promise<boolean> {
  const file = await storage.stat(joinUrl(stagingOf(sink), OWNER));
  return file !== undefined && new TextDecoder().decode(await storage.readBytes(file)) === job;
}

function manifestUrl({ path, options }: Sink): string {
  return options.singleFile ? manifestOfFile(path) : joinUrl(path, MANIFEST);
}

function stagingOf({ path, options }: Sink): string {
  const [folder, name] = splitUrl(path);
  return options.singleFile ? `${folder}.${name}${STAGING}` : joinUrl(path, STAGING);
}

/**
 * Returns the manifest of an output, and the parts that a new job replaces.
 *
 * @throws {TypeError} If there are other parts, and the job may not overwrite them.
 */
async function survey(
  storage: Storage,
  sink: Sink,
): Promise<{ manifest: Manifest | undefined; parts: string[] }> {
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
    return { manifest: await read(), parts: [] };
  }
  if (isLocal && await storage.stat(path)) {
    throw refusal(sink, "it is a file. To write one file, pass { singleFile: true }");
  }
  const files = await filesIn(storage, path, (name) => HIVE_FOLDER.test(name));
  const manifest = files.includes(MANIFEST) ? await read() : undefined;
  const parts = files.filter((file) => splitUrl(file)[1].startsWith("part-"));
  const listed = new Set(manifest?.parts);
  const others = parts.filter((part) =>
    !listed.has(part) && !(manifest?.isComplete === false && OWN_PART.test(part))
  );
  const [[other], real] = [others, joinUrl(await realUrl(path), "")];
  for (const folder of new Set(others.map((part) => splitUrl(part)[0]))) {
    if (joinUrl(await realUrl(joinUrl(path, folder)), "").startsWith(real)) continue;
    throw refusal(
      sink,
      `${folder} is a link to a folder with other parts. Remove the link, or write to another folder`,
    );
  }
  // A job that has written into a sub-folder has left its own manifest there.
  const inner = files.filter((file) => file.endsWith(`/${MANIFEST}`));
  if (other === undefined || options.overwrite === true) return { manifest, parts: [...parts, ...inner] };
  throw refusal(
    sink,
    `it has ${other}, which no Bag has listed there. Write to another folder, or pass { overwrite: true } to ` +
      "replace all part-* files",
  );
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

/** Deletes files, and the sub-folders that this leaves empty. */
async function removeFiles(storage: Storage, folder: string, paths: readonly string[]): Promise<void> {
  await mapConcurrently(paths, (path) => storage.remove(joinUrl(folder, path)));
  const above = paths.flatMap((path) =>
    Array.from(path.matchAll(/\//g), ({ index }) => path.slice(0, index))
  );
  for (const path of new Set(above.sort().reverse())) await storage.removeFolder(joinUrl(folder, path));
}

async function removeTree(storage: Storage, folder: string): Promise<void> {
  const { files, folders } = await storage.entries(folder);
  await mapConcurrently(files, (name) => storage.remove(joinUrl(folder, name)));
  await mapConcurrently(folders, (name) => removeTree(storage, joinUrl(folder, name)));
  await storage.removeFolder(folder);
}

/** Refuses an output that would replace one of the files `inputs`, also through a symbolic link. */
async function refuseOwnInputs(sink: Sink, inputs: readonly string[]): Promise<void> {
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
      `that would replace ${displayUrl(url)}, which this Bag reads. Write to another place`,
    );
  });
}

function refusal({ path }: Sink, reason: string): Error {
  return wrongArgument(`Cannot write to ${displayUrl(path)}: ${reason}`);
}

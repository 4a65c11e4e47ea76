/**
 * Finds the files of a source, and what their folders say about them: manifests of Bags, and the logs of
 * table formats.
 */

import { runtime } from "../../internal/js_runtime_compat.ts";
import { findFiles, withSlashes } from "../../storage/glob.ts";
import { Pattern } from "../../storage/pattern.ts";
import {
  absoluteUrl,
  displayUrl,
  type FileInfo,
  joinUrl,
  schemeOf,
  type Storage,
  StorageError,
} from "../../storage/storage.ts";
import { mapConcurrently } from "./common/concurrency.ts";
import type { Source } from "./common/format.ts";
import { HIVE_FOLDER, type HiveFile, textsIn } from "./hive.ts";
import { isEmptyPart, MANIFEST, type Manifest, manifestOfFile, readManifest, splitUrl } from "./manifest.ts";

/** A file of a source. */
export interface SourceFile extends HiveFile {
  /** Whether a manifest lists it, and whether as one with escaped formulas. */
  readonly isOwn: boolean;
  readonly isEscaped: boolean;
}

/** The folders that mark a table whose data files include deleted and overwritten rows. */
const TABLE_MARKS = [["_delta_log", "a Delta Lake"], [".hoodie", "an Apache Hudi"]] as const;

/**
 * Returns the files of a source, in the order of its paths, and each once.
 *
 * @throws {StorageError} If a path matches nothing, or names an unfinished output or a table format.
 */
export async function sourceFiles(
  storage: Storage,
  { format, paths, directory, copies }: Source,
): Promise<SourceFile[]> {
  const manifests = new Manifests(storage);
  const matches = await mapConcurrently(paths, async (path) => {
    const { files: found, root } = await findFiles(storage, path, directory);
    const files = found.length > 0
      ? found
      : await emptyOutput(storage, manifests, absoluteUrl(path, directory));
    if (root !== undefined && format === "parquet") await refuseTables(storage, files, root);
    if (root === joinUrl(absoluteUrl(path, directory), "")) await checkComplete(manifests, root, files);
    return files.map((file) => ({
      file,
      isRelative: absoluteUrl(path, directory) !== path && schemeOf(path) === undefined,
    }));
  });
  const unique = [...new Map(matches.flat().map((match) => [match.file.url, match])).values()];
  const stored = unique.filter(({ file }) => !/^https?:/i.test(file.url));
  const byFolder = Map.groupBy(stored, ({ file }) => splitUrl(file.url)[0]);
  const listed = new Map<string, Listing>();
  await mapConcurrently([...byFolder], async ([folder, files]) => {
    const sidecars = format === "csv"
      ? await sidecarsIn(storage, folder, files.map(({ file }) => file.url))
      : [];
    const urls = [...sidecars, ...foldersOfTable(folder).map((one) => one + MANIFEST)]; // the nearest counts
    for (const url of urls) {
      const listing = await manifests.at(url);
      for (const { file } of listing ? files : []) {
        const path = withSlashes(file.url.slice(listing?.folder.length));
        if (listing?.parts.has(path) && !listed.has(file.url)) listed.set(file.url, listing);
        if (
          listing?.manifest.isComplete === false &&
          (listing.parts.has(path) || /(?:^|\/)part-[^/]*$/.test(path) && url.endsWith(`/${MANIFEST}`))
        ) {
          throw unfinished(listing.folder);
        }
      }
    }
  });
  return unique.map(({ file, isRelative }) => {
    const listing = listed.get(file.url);
    // The working directory is not part of what the user has named.
    const named = isRelative && file.url.startsWith(directory ?? "")
      ? file.url.slice(directory?.length)
      : file.url;
    const otherVersions = copies?.[file.url];
    return {
      file: otherVersions?.includes(file.version) ? { ...file, otherVersions } : file,
      texts: textsIn(format === "text" ? "" : withSlashes(displayUrl(named))),
      types: listing?.manifest.folderTypes,
      isOwn: listing !== undefined,
      isEscaped: listing?.escaped.has(withSlashes(file.url.slice(listing.folder.length))) === true,
    };
  });
}

/** A manifest, prepared for look-ups. */
interface Listing {
  readonly folder: string;
  readonly manifest: Manifest;
  readonly parts: ReadonlySet<string>;
  readonly escaped: ReadonlySet<string>;
}

/** Reads each manifest once. */
class Manifests {
  readonly #storage: Storage;
  readonly #known = new Map<string, Promise<Listing | undefined>>();

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  at(url: string): Promise<Listing | undefined> {
    if (!this.#known.has(url)) this.#known.set(url, this.#read(url));
    return this.#known.get(url) as Promise<Listing | undefined>;
  }

  async #read(url: string): Promise<Listing | undefined> {
    const file = await ifPermitted(url, () => this.#storage.stat(url));
    if (file === undefined) return undefined;
    const manifest = await readManifest(this.#storage, file);
    return {
      folder: splitUrl(url)[0],
      manifest,
      parts: new Set(manifest.parts),
      escaped: new Set(manifest.escaped),
    };
  }
}

/** Returns the result of a look beside the user's files, for which there may be no permission. */
async function ifPermitted<T>(url: string, look: () => Promise<T>): Promise<T | undefined> {
  if (schemeOf(url) === undefined && !runtime.may({ name: "read", path: url })) return undefined;
  try {
    return await look();
  } catch (error) {
    const isRefused = error instanceof StorageError
      ? error.status === 403
      : (error as { code?: unknown }).code === "EACCES";
    if (isRefused) return undefined;
    throw error;
  }
}

/** Returns where the manifests of single files in a folder may be. Many files are served by one listing. */
async function sidecarsIn(storage: Storage, folder: string, urls: readonly string[]): Promise<string[]> {
  const search = () =>
    Array.fromAsync(storage.search(folder, Pattern.of([`.*${MANIFEST}`]), "."), ({ url }) => url);
  return (urls.length > 1 ? await ifPermitted(folder, search) : undefined) ?? urls.map(manifestOfFile);
}

/** Returns a folder, and those above it up to the first that is not named like `year=2024`. */
function foldersOfTable(folder: string): string[] {
  const [above, name] = splitUrl(folder.slice(0, -1));
  return HIVE_FOLDER.test(name) ? [folder, ...foldersOfTable(above)] : [folder];
}

/**
 * Throws unless a path that matches no file names the output of a job without rows. Returns the file that has
 * its columns, if there is one: a glob for the folders of `partitionBy` misses it.
 */
async function emptyOutput(storage: Storage, manifests: Manifests, url: string): Promise<FileInfo[]> {
  const folder = url.includes("*") ? splitUrl(url.slice(0, url.indexOf("*")))[0] : url;
  const listing = /^https?:/i.test(url) ? undefined : await manifests.at(joinUrl(folder, MANIFEST));
  if (listing?.manifest.isComplete === false) throw unfinished(listing.folder);
  if (listing?.manifest.parts.every(isEmptyPart)) {
    const files = await mapConcurrently([...listing.parts], (path) => storage.stat(listing.folder + path));
    return files.filter((file) => file !== undefined);
  }
  throw new StorageError(
    `No file matches ${displayUrl(url)}. Workers open the files, so the path must exist there.`,
  );
}

/** Throws if a folder that is read as a whole lacks a part that its manifest lists. */
async function checkComplete(manifests: Manifests, root: string, files: readonly FileInfo[]): Promise<void> {
  const listing = await manifests.at(root + MANIFEST);
  if (listing?.manifest.isComplete !== true) return;
  const [missing] = listing.parts.difference(
    new Set(files.map(({ url }) => withSlashes(url.slice(root.length)))),
  );
  if (missing === undefined) return;
  throw new StorageError(
    `Cannot read ${
      displayUrl(root)
    }: it lacks ${missing}, which its manifest lists. Workers must share the ` +
      `folder. If you have deleted parts on purpose, read the rest as ${displayUrl(root)}**.`,
  );
}

function unfinished(folder: string): StorageError {
  return new StorageError(
    `Cannot read ${
      displayUrl(folder)
    }: a job is writing to it, or has failed to finish, so it does not hold ` +
      "one job's rows. Wait for that job, or run it again.",
  );
}

async function refuseTables(storage: Storage, files: readonly FileInfo[], searched: string): Promise<void> {
  const folders = new Set(files.map(({ url }) => splitUrl(url)[0]));
  const roots = new Set(Array.from(folders, (folder) => foldersOfTable(folder).at(-1) as string));
  for (const root of roots) { // also visits the folders that it adds
    if (root.length > searched.length) {
      roots.add(foldersOfTable(splitUrl(root.slice(0, -1))[0]).at(-1) as string);
    }
  }
  await mapConcurrently([...roots], async (root) => {
    const has = (folder: string) => ifPermitted(folder, () => storage.isFolder(folder));
    const [above, name] = splitUrl(root.slice(0, -1));
    let kind: string | undefined;
    for (const [mark, what] of TABLE_MARKS) if (await has(root + mark)) kind = what;
    if (name === "data" || name === "metadata") {
      const search = () =>
        Array.fromAsync(storage.search(`${above}metadata`, Pattern.of(["*.metadata.json"])));
      if ((await ifPermitted(`${above}metadata`, search))?.length) kind = "an Apache Iceberg";
    }
    if (kind === undefined) return;
    throw new StorageError(
      `Cannot read ${displayUrl(root)}: it belongs to ${kind} table, whose files also hold deleted and ` +
        "overwritten rows. Export the table to plain Parquet, or pass the list of its current files.",
    );
  });
}

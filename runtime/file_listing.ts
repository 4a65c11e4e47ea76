/**
 * Lists local files for the request `list_files`. Workers and the client use the same code, so that their
 * listings can be compared.
 */

import { createHash } from "node:crypto";
import { opendir, stat } from "node:fs/promises";
import { dirname, join, resolve, sep } from "node:path";
import { runtime } from "../internal/js_runtime_compat.ts";
import type { ListedFile, ListFiles, Listing } from "../protocol/messages/requests/list_files.ts";
import { findFiles } from "../storage/glob.ts";
import { unlessMissing } from "../storage/local_info.ts";
import { type FileInfo, schemeOf, Storage } from "../storage/storage.ts";

/** Tells the workers that run in this thread from all others, whatever their addresses. */
export const PROCESS_ID: string = crypto.randomUUID();

/**
 * Returns what this process sees. It never rejects.
 *
 * @param limits Lists of the files and folders that the asker may learn of. All of them apply.
 */
export async function listFiles(
  { paths, directory, detail }: Pick<ListFiles, "paths" | "directory" | "detail">,
  signal: AbortSignal | undefined,
  limits: readonly (readonly string[] | undefined)[] = [],
): Promise<Listing> {
  const isAllowed = (path: string) => limits.every((list) => list?.some((one) => isBelow(path, one)) ?? true);
  const storage = new Storage();
  const files: ListedFile[] = [];
  try {
    for (const path of paths) {
      const absolute = resolve(directory, path);
      if (schemeOf(path) !== undefined || !isAllowed(absolute) || !mayRead(absolute)) return {};
      if (detail !== "contents") await refresh(dirname(absolute));
      if (detail === "folders") {
        const stats = await unlessMissing(stat(absolute));
        if (stats !== undefined) files.push([absolute, 0, String(stats.ino)]);
        continue;
      }
      for (const file of (await findFiles(storage, path, directory)).files) {
        if (!isAllowed(file.url)) return {};
        const { url, size, version } = file;
        files.push(
          detail === "contents"
            ? [url, size, version, await hashOf(storage, file, signal)]
            : [url, size, version],
        );
      }
    }
  } catch (cause) {
    const error = String((cause as { code?: unknown }).code ?? (cause as Error).name);
    return { digest: error, error };
  }
  const digest = createHash("sha256").update(JSON.stringify(files)).digest("hex");
  return detail === "digest" ? { digest } : { digest, files };
}

/** Whether an absolute path is `folder`, or inside it. */
function isBelow(path: string, folder: string): boolean {
  return join(path, sep).startsWith(join(resolve(folder), sep));
}

function mayRead(path: string): boolean {
  return runtime.may({ name: "read", path });
}

/** Opens a folder and those above it. An NFS client remembers that a name was missing until that happens. */
async function refresh(folder: string): Promise<void> {
  if (!mayRead(folder)) return;
  if (dirname(folder) !== folder) await refresh(dirname(folder));
  await opendir(folder).then((opened) => opened.close(), () => {});
}

async function hashOf(storage: Storage, file: FileInfo, signal: AbortSignal | undefined): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of storage.read(file, 0, file.size)) {
    signal?.throwIfAborted();
    hash.update(chunk);
  }
  return hash.digest("hex");
}

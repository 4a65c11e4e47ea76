/**
 * Where the workers of a machine have their folders, and whose they are (`WorkSpace` in
 * `distributed/diskutils.py`). Whoever owns the shared folder can replace what is in it, so its owner is
 * checked at each use: it may have been planted or replaced since the last one.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/runtime.ts";

const logger = getLogger("distributed.worker.memory");

/** Folder of all workers' folders, within the given one. Dask calls it the same. */
const SHARED = "dask-scratch-space";

/** A folder of one worker alone. Disposing removes it, with all that is in it. */
export interface WorkFolder extends AsyncDisposable {
  /** Its path. */
  readonly path: string;
}

/**
 * Makes a folder for a worker within `parent`.
 *
 * @throws {Deno.errors.NotCapable} Without permission to write there.
 */
export async function makeWorkFolder(parent: string): Promise<WorkFolder> {
  const path = `${await makeShared(parent)}/worker-${crypto.randomUUID()}`;
  const lock = await Deno.open(lockOf(path), { createNew: true, write: true, mode: 0o600 });
  const remove = () => removeFolder(path).finally(() => lock.close());
  try {
    await hold(lock, path);
    await Deno.mkdir(path, { mode: 0o700 });
    return { path, [Symbol.asyncDispose]: remove };
  } catch (error) {
    await remove().catch(() => {}); // what matters is why it could not be made
    throw error;
  }
}

/** Makes `parent` now, so that a wrong path fails the start, and not the first result that goes to disk. */
export async function makeParent(parent: string): Promise<void> {
  try {
    await Deno.mkdir(parent, { recursive: true });
    await userIn(parent); // it may be there, and belong to somebody else
  } catch (cause) {
    throw new Error(`Results can't be written to "${parent}": ${messageOf(cause)}`, { cause });
  }
}

/** Removes the folders of workers within `parent` that were killed: nobody holds their locks. */
export async function removeLeftOvers(parent: string): Promise<void> {
  const shared = await sharedToClean(parent);
  if (shared === undefined) return;
  for (const name of await namesIn(shared)) {
    if (!/^worker-.*\.lock$/.test(name)) continue;
    const path = `${shared}/${name.slice(0, -".lock".length)}`;
    try {
      using lock = await Deno.open(lockOf(path), { write: true });
      if (!await lock.tryLock(true)) continue;
      logger.info(`Removing "${path}", which a worker left behind`);
      await removeFolder(path);
    } catch (error) {
      // Another worker was faster, or it is another user's.
      logger.debug(`Cannot remove "${path}": ${messageOf(error)}`);
    }
  }
}

/** Returns the shared folder, unless it is absent or another's, who could have us wait at a pipe for ever. */
async function sharedToClean(parent: string): Promise<string | undefined> {
  const mayLook = (folder: string) =>
    isUsable(folder).catch((error) => {
      if (runtime.faultOf(error) === "passing") return true; // as on a disk that left-overs fill
      throw error;
    });
  try {
    const shared = `${parent}/${SHARED}`;
    if (await mayLook(shared)) return shared;
    const own = await fallbackIn(parent);
    return await mayLook(own) ? own : undefined;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined; // its owner may have taken the probe away
    throw error;
  }
}

/** Returns the shared folder, which is there and usable then. */
async function makeShared(parent: string): Promise<string> {
  await Deno.mkdir(parent, { recursive: true });
  const shared = `${parent}/${SHARED}`;
  if (await claim(shared)) return shared;
  const own = await fallbackIn(parent);
  if (await claim(own)) return own;
  throw new Error(`"${own}" belongs to another user, or is read-only: give another --local-directory`);
}

/** The first user has the shared folder alone, so others take one with their id in its name, as in Dask. */
async function fallbackIn(parent: string): Promise<string> {
  return `${parent}/${SHARED}-${await userIn(parent)}`;
}

/** Makes a folder for this user alone, unless it is there. Returns whether it is usable. */
async function claim(folder: string): Promise<boolean> {
  try {
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) throw error; // such as another user's link
  }
  return await isUsable(folder);
}

/** Whether we may write to a folder, and it, or the link to it, is ours or root's. */
async function isUsable(folder: string): Promise<boolean> {
  try {
    const owner = (await Deno.lstat(folder)).uid ?? 0;
    return [await userIn(folder), 0].includes(owner);
  } catch (error) {
    if (error instanceof Deno.errors.PermissionDenied) return false;
    throw error;
  }
}

/** Writes a file to a folder, and returns its owner: `Deno.uid` would need another permission. */
async function userIn(folder: string): Promise<number> {
  const probe = `${folder}/probe-${crypto.randomUUID()}`;
  const file = await Deno.open(probe, { createNew: true, write: true, mode: 0o600 });
  try {
    return (await file.stat()).uid ?? 0; // not by its path, where the folder's owner could put another file
  } finally {
    file.close();
    await Deno.remove(probe);
  }
}

function lockOf(path: string): string {
  return `${path}.lock`;
}

/** Shows others that the worker of a folder lives. Lustre and NFS can be mounted without locks. */
async function hold(lock: Deno.FsFile, path: string): Promise<void> {
  try {
    await lock.lock(true);
  } catch (error) {
    logger.warning(`Cannot lock "${path}", so it stays if this worker is killed: ${messageOf(error)}`);
    await Deno.remove(lockOf(path)); // else a worker that can lock it would remove the folder
  }
}

async function namesIn(path: string): Promise<string[]> {
  try {
    return await Array.fromAsync(Deno.readDir(path), ({ name }) => name);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return [];
    throw error;
  }
}

async function removeFolder(path: string): Promise<void> {
  for (const one of [path, lockOf(path)]) {
    try {
      await Deno.remove(one, { recursive: true });
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
  }
}

/**
 * Creates, locks and cleans up workers' directories inside the shared scratch directory (`WorkSpace` in
 * `distributed/diskutils.py`). Whoever owns the shared directory can replace its contents. Another user may
 * create or replace that directory at any time, so its owner is checked on every use.
 *
 * A lock marks a directory as in use. A process id would not do, because containers reuse them.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { messageOf } from "../../internal/errors.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";

const logger = getLogger("distributed.worker.memory");

/** Name of the directory that contains all workers' directories; the same as in Dask. */
const SHARED = "dask-scratch-space";

/** A worker's private directory. Disposing of it deletes it with its contents. */
export interface WorkFolder extends AsyncDisposable {
  /** Path of the directory. */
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
    await remove().catch(() => {}); // the original error is the one to report
    throw error;
  }
}

/** Creates `parent` eagerly, so that a bad path fails at start-up rather than at the first spill. */
export async function makeParent(parent: string): Promise<void> {
  try {
    await Deno.mkdir(parent, { recursive: true });
    await probeUid(parent); // it may exist already and not be writable
  } catch (cause) {
    throw new Error(`Results can't be written to "${parent}": ${messageOf(cause)}`, { cause });
  }
}

/**
 * Deletes the directories that killed workers left in `parent`. A directory is stale if no process holds its
 * lock.
 */
export async function removeStaleDirectories(parent: string): Promise<void> {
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
      // Skip this directory: another worker removed it first, or it belongs to another user.
      logger.debug(`Cannot remove "${path}": ${messageOf(error)}`);
    }
  }
}

/**
 * Returns the path of the shared scratch directory; undefined if it is missing or belongs to another user.
 * Another user's directory is not cleaned, because it could contain a named pipe that blocks forever when
 * opened.
 */
async function sharedToClean(parent: string): Promise<string | undefined> {
  const mayScan = (folder: string) =>
    isUsable(folder).catch((error) => {
      if (systemFaultOf(error) === "transient") return true; // e.g. a disk full of leftovers
      throw error;
    });
  try {
    const shared = `${parent}/${SHARED}`;
    if (await mayScan(shared)) return shared;
    const own = await fallbackIn(parent);
    return await mayScan(own) ? own : undefined;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined; // missing, or the probe file was deleted
    throw error;
  }
}

/** Creates the shared directory if necessary, and returns its path. */
async function makeShared(parent: string): Promise<string> {
  await Deno.mkdir(parent, { recursive: true });
  const shared = `${parent}/${SHARED}`;
  if (await claim(shared)) return shared;
  const own = await fallbackIn(parent);
  if (await claim(own)) return own;
  throw new Error(`"${own}" belongs to another user, or is read-only: give another --local-directory`);
}

/**
 * Returns the path to use if the shared directory belongs to another user. As in Dask, it has this user's uid
 * appended.
 */
async function fallbackIn(parent: string): Promise<string> {
  return `${parent}/${SHARED}-${await probeUid(parent)}`;
}

/** Creates a directory private to this user, unless it exists. Returns whether it is usable. */
async function claim(folder: string): Promise<boolean> {
  try {
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) throw error; // e.g. another user's symlink
  }
  return await isUsable(folder);
}

/** Whether a directory is writable, and it (or the symlink to it) is owned by this user or root. */
async function isUsable(folder: string): Promise<boolean> {
  try {
    const owner = (await Deno.lstat(folder)).uid ?? 0;
    return [await probeUid(folder), 0].includes(owner);
  } catch (error) {
    if (error instanceof Deno.errors.PermissionDenied) return false;
    throw error;
  }
}

/** Returns this process's uid by writing a probe file, because `Deno.uid` needs another permission. */
async function probeUid(folder: string): Promise<number> {
  const probe = `${folder}/probe-${crypto.randomUUID()}`;
  const file = await Deno.open(probe, { createNew: true, write: true, mode: 0o600 });
  try {
    return (await file.stat()).uid ?? 0; // by handle: the directory's owner could swap the path
  } finally {
    file.close();
    await Deno.remove(probe);
  }
}

function lockOf(path: string): string {
  return `${path}.lock`;
}

/**
 * Takes the lock that marks a worker's directory as in use. A failure is only a warning, because Lustre and
 * NFS may be mounted without support for locks.
 */
async function hold(lock: Deno.FsFile, path: string): Promise<void> {
  try {
    await lock.lock(true);
  } catch (error) {
    logger.warning(
      `Cannot lock "${path}", so it will not be cleaned up if this worker is killed: ${messageOf(error)}`,
    );
    await Deno.remove(lockOf(path)); // otherwise another worker would see the directory as stale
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

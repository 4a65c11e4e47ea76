/**
 * Creates, locks and cleans up workers' directories inside the shared scratch directory (`WorkSpace` in
 * `distributed/diskutils.py`). Whoever owns the shared directory can replace its contents. Another user may
 * create or replace that directory at any time, so its owner is checked on every use.
 *
 * A lock marks a directory as in use. A process id would not do, because containers reuse them.
 */

import { getLogger } from "../config/logging.ts";
import { messageOf } from "../../internal/errors.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";

const logger = getLogger("distributed.worker.memory");

/** Name of the directory that contains all workers' directories; the same as in Dask. */
const SHARED = "dask-scratch-space";

/** A worker's private directory. Disposing of it deletes it with its contents. */
export interface WorkFolder extends Disposable {
  /** Path of the directory. */
  readonly path: string;
}

/** Returns a name for a folder that no other has. */
export function newFolderName(): string {
  return `worker-${crypto.randomUUID()}`;
}

/**
 * Makes a folder for a worker, or for one of its threads, within `parent`.
 *
 * @throws {Deno.errors.NotCapable} Without permission to write there.
 */
export function makeWorkFolder(parent: string, name: string = newFolderName()): WorkFolder {
  const path = `${makeShared(parent)}/${name}`;
  using stack = new DisposableStack();
  const lock = stack.use(Deno.openSync(lockOf(path), { create: true, write: true, mode: 0o600 }));
  stack.defer(() => removeWorkFolder(path));
  hold(lock, path);
  Deno.mkdirSync(path, { mode: 0o700 });
  const made = stack.move();
  return { path, [Symbol.dispose]: () => made.dispose() };
}

/**
 * A work folder that exists only while it has files. It is made again when it is next needed, also if a
 * cleaner of temporary files has deleted it.
 */
export class OnDemandFolder implements Disposable {
  readonly #parent: string;
  readonly #name: string;
  #folder: WorkFolder | undefined = undefined;
  #count = 0;

  constructor(parent: string, name: string = newFolderName()) {
    this.#parent = parent;
    this.#name = name;
  }

  /** Undefined while there is no folder. */
  get path(): string | undefined {
    return this.#folder?.path;
  }

  /** Returns a number that no file has had, and its path. The caller must create the file in this turn. */
  newFile(): { readonly number: number; readonly path: string } {
    if (this.#folder !== undefined && !isFolder(this.#folder.path)) this[Symbol.dispose]();
    this.#folder ??= makeWorkFolder(this.#parent, this.#name);
    const number = this.#count++;
    return { number, path: `${this.#folder.path}/${number}` };
  }

  /** Deletes the folder unless it has files. */
  removeIfEmpty(): void {
    if (this.#folder === undefined) return;
    try {
      if (isFolder(this.#folder.path)) Deno.removeSync(this.#folder.path);
      this[Symbol.dispose]();
    } catch {
      // It has files.
    }
  }

  /** Deletes the folder with its files. */
  [Symbol.dispose](): void {
    using _folder = this.#folder;
    this.#folder = undefined;
  }
}

/** Returns the path of the folder that {@linkcode makeWorkFolder} made; undefined if there is none. */
export function findWorkFolder(parent: string, name: string): string | undefined {
  const shared = findShared(parent);
  return shared !== undefined && isFolder(`${shared}/${name}`) ? `${shared}/${name}` : undefined;
}

/** Whether there is a folder at `path`, and not a link to one. */
function isFolder(path: string): boolean {
  try {
    return Deno.lstatSync(path).isDirectory;
  } catch (error) {
    unlessMissing(error);
    return false;
  }
}

/** Creates `parent` eagerly, so that a bad path fails at start-up rather than at the first spill. */
export function makeParent(parent: string): void {
  try {
    Deno.mkdirSync(parent, { recursive: true });
    probeUid(parent); // it may exist already and not be writable
  } catch (cause) {
    throw new Error(`Results can't be written to "${parent}": ${messageOf(cause)}`, { cause });
  }
}

/**
 * Deletes the directories that killed workers left in `parent`. A directory is stale if no process holds its
 * lock.
 */
export async function removeStaleDirectories(parent: string): Promise<void> {
  const shared = findShared(parent);
  if (shared === undefined) return;
  for (const name of namesIn(shared)) {
    if (!/^worker-.*\.lock$/.test(name)) continue;
    const path = `${shared}/${name.slice(0, -".lock".length)}`;
    try {
      using lock = await Deno.open(lockOf(path), { write: true });
      if (!await lock.tryLock(true)) continue;
      // Its owner may have deleted this lock since it was opened, and made the folder again with a new one.
      if ((await lock.stat()).ino !== (await Deno.stat(lockOf(path))).ino) continue;
      logger.info(`Removing "${path}", which a worker left behind`);
      await Deno.remove(path, { recursive: true }).catch(unlessMissing); // it may be large
      removeWorkFolder(path);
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
function findShared(parent: string): string | undefined {
  const mayScan = (folder: string) => {
    try {
      return isUsable(folder);
    } catch (error) {
      if (systemFaultOf(error) === "transient") return true; // e.g. a disk full of leftovers
      throw error;
    }
  };
  try {
    const shared = `${parent}/${SHARED}`;
    if (mayScan(shared)) return shared;
    const own = fallbackIn(parent);
    return mayScan(own) ? own : undefined;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined; // missing, or the probe file was deleted
    throw error;
  }
}

/** Creates the shared directory if necessary, and returns its path. */
function makeShared(parent: string): string {
  Deno.mkdirSync(parent, { recursive: true });
  const shared = `${parent}/${SHARED}`;
  if (claim(shared)) return shared;
  const own = fallbackIn(parent);
  if (claim(own)) return own;
  throw new Error(`"${own}" belongs to another user, or is read-only: give another --local-directory`);
}

/**
 * Returns the path to use if the shared directory belongs to another user. As in Dask, it has this user's uid
 * appended.
 */
function fallbackIn(parent: string): string {
  return `${parent}/${SHARED}-${probeUid(parent)}`;
}

/** Creates a directory private to this user, unless it exists. Returns whether it is usable. */
function claim(folder: string): boolean {
  try {
    Deno.mkdirSync(folder, { recursive: true, mode: 0o700 });
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) throw error; // e.g. another user's symlink
  }
  return isUsable(folder);
}

/** Whether a directory is writable, and it (or the symlink to it) is owned by this user or root. */
function isUsable(folder: string): boolean {
  try {
    const owner = (Deno.lstatSync(folder)).uid ?? 0;
    return [probeUid(folder), 0].includes(owner);
  } catch (error) {
    if (error instanceof Deno.errors.PermissionDenied) return false;
    throw error;
  }
}

/** Returns this process's uid by writing a probe file, because `Deno.uid` needs another permission. */
function probeUid(folder: string): number {
  const probe = `${folder}/probe-${crypto.randomUUID()}`;
  const file = Deno.openSync(probe, { createNew: true, write: true, mode: 0o600 });
  try {
    return (file.statSync()).uid ?? 0; // by handle: the directory's owner could swap the path
  } finally {
    file.close();
    Deno.removeSync(probe);
  }
}

function lockOf(path: string): string {
  return `${path}.lock`;
}

/**
 * Takes the lock that marks a worker's directory as in use. A failure is only a warning, because Lustre and
 * NFS may be mounted without support for locks.
 */
function hold(lock: Deno.FsFile, path: string): void {
  try {
    lock.lockSync(true);
  } catch (error) {
    logger.warning(
      `Cannot lock "${path}", so it will not be cleaned up if this worker is killed: ${messageOf(error)}`,
    );
    Deno.removeSync(lockOf(path)); // otherwise another worker would see the directory as stale
  }
}

function namesIn(path: string): string[] {
  try {
    return Array.from(Deno.readDirSync(path), ({ name }) => name);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return [];
    throw error;
  }
}

/** Deletes a folder with its contents and its lock, if they exist. */
export function removeWorkFolder(path: string): void {
  for (const one of [path, lockOf(path)]) {
    try {
      Deno.removeSync(one, { recursive: true });
    } catch (error) {
      unlessMissing(error);
    }
  }
}

function unlessMissing(error: unknown): void {
  if (!(error instanceof Deno.errors.NotFound)) throw error;
}

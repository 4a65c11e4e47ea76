/**
 * The files of a journal, apart from their contents: permissions, modes, the lock and the reserved space.
 *
 * Beside `FILE` are `FILE-lock`, which is empty, and `FILE-journal`, SQLite's rollback file, whose contents
 * matter only during a commit.
 */

import { dirname, resolve } from "node:path";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { journalDamaged, journalForbidden, journalInUse, journalUnusable } from "./errors.ts";
import { APPLICATION_ID } from "./sqlite_format.ts";

/** Bytes that the rollback file keeps between commits, so that rows can be deleted on a full disk. */
export const RESERVE_BYTES = 4 * 2 ** 20;

const MODE = 0o600;

/** A journal file that no other scheduler can claim. */
export interface Claim {
  /** The absolute path, without symbolic links. */
  readonly file: string;
  /** Holds the lock until it is closed, or the process ends. */
  readonly lock: Deno.FsFile;
}

/**
 * Locks a journal, creates its file if it is missing, and restricts its files to their owner.
 *
 * @throws {DistributedError} With code `JOURNAL_IN_USE`, `JOURNAL_DAMAGED`, `JOURNAL_PERMISSION` or
 * `JOURNAL_FILE`.
 */
export function claimFile(path: string): Claim {
  let lock: Deno.FsFile | undefined;
  try {
    needFolder(path, resolve(path));
    if (!exists(path)) Deno.openSync(path, { write: true, create: true, mode: MODE }).close();
    const file = Deno.realPathSync(path);
    needFolder(path, file);
    checkHeader(path, file);
    // The lock has its own file, because on NFS, macOS and Windows it would conflict with SQLite's locks.
    // That file is never removed: two schedulers could then lock two files of the same name.
    lock = Deno.openSync(`${file}-lock`, { write: true, create: true, mode: MODE });
    if (!lock.tryLockSync(true)) throw journalInUse(path);
    // SQLite would silently open a write-protected file for reading only.
    Deno.openSync(file, { write: true }).close();
    // SQLite gives a new rollback file the mode of the database.
    for (const one of [file, `${file}-lock`, `${file}-journal`]) {
      if (Deno.build.os !== "windows" && exists(one)) Deno.chmodSync(one, MODE);
    }
    return { file, lock };
  } catch (error) {
    lock?.close();
    throw explain(path, "open", error);
  }
}

/**
 * Returns the real path and the size in bytes of an existing journal.
 *
 * @throws {DistributedError} With code `JOURNAL_DAMAGED`, `JOURNAL_PERMISSION` or `JOURNAL_FILE`.
 */
export function findFile(path: string): { file: string; bytes: number } {
  try {
    if (!runtime.may({ name: "read", path })) {
      throw journalForbidden(path, "read", `--allow-read=${dirname(path)}`);
    }
    if (!exists(path)) throw journalUnusable(path, "read", "the file does not exist. Check the path");
    const file = Deno.realPathSync(path);
    if (!runtime.may({ name: "read", path: file })) {
      throw journalForbidden(path, "read", `--allow-read=${dirname(file)}`);
    }
    checkHeader(path, file);
    return { file, bytes: Deno.statSync(file).size };
  } catch (error) {
    throw explain(path, "read", error);
  }
}

/** Extends the rollback file to {@linkcode RESERVE_BYTES}, if there is room. Call it between commits. */
export function reserveSpace(file: string): void {
  try {
    using rollback = Deno.openSync(`${file}-journal`, { append: true, create: true, mode: MODE });
    let missing = RESERVE_BYTES - rollback.statSync().size;
    while (missing > 0) missing -= rollback.writeSync(new Uint8Array(missing));
  } catch {
    // The journal works without the reserve, and a commit reports a fault of the disk.
  }
}

function needFolder(name: string, file: string): void {
  const folder = dirname(file);
  const paths = [file, `${file}-lock`, `${file}-journal`];
  const flags = (["read", "write"] as const)
    .filter((name) => !paths.every((path) => runtime.may({ name, path })))
    .map((name) => `--allow-${name}=${folder}`);
  if (flags.length === 0) return;
  throw journalForbidden(name, "open", flags.join(" "));
}

function exists(path: string): boolean {
  try {
    Deno.statSync(path);
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

/** Throws unless the file is empty or a journal. SQLite itself may change a database as it opens it. */
function checkHeader(name: string, file: string): void {
  const { isFile, isDirectory } = Deno.statSync(file);
  if (!isFile) {
    const what = isDirectory ? "a folder" : "not a regular file";
    throw journalUnusable(name, "open", `the path is ${what}. Give the path of a file`);
  }
  using opened = Deno.openSync(file);
  const header = new Uint8Array(72);
  if (opened.readSync(header) === null) return;
  const isSqlite = new TextDecoder().decode(header.subarray(0, 16)) === "SQLite format 3\0";
  const field = (offset: number) => new DataView(header.buffer).getUint32(offset);
  if (isSqlite && field(68) === APPLICATION_ID) return;
  // A crash during the creation may leave the first commit: one page, incremental vacuum, and nothing else.
  const isBegun = field(24) === 1 && field(28) === 1 && field(64) === 1 &&
    field(40) + field(60) + field(68) === 0;
  if (isSqlite && isBegun) return;
  const what = isSqlite ? "another program's SQLite database" : "another kind of file";
  throw journalDamaged(name, `its header is not that of a journal. If it is ${what}, choose another path`);
}

function explain(name: string, action: "open" | "read", cause: unknown): DistributedError {
  if (cause instanceof DistributedError) return cause;
  const fault = systemFaultOf(cause);
  const why = fault === "absent" && name.startsWith("~")
    ? "only a shell replaces ~ by the home folder, and not after = or in quotes. Give the full path"
    : fault === "absent"
    ? `the folder ${dirname(name)} does not exist. Create it, or choose another path`
    : fault === "denied"
    ? `${messageOf(cause)}. Check the owner and the mode of the file and its folder`
    : `${messageOf(cause)}. Check the path and its disk`;
  return journalUnusable(name, action, why, { cause });
}

/** A journal in a SQLite file. A thread does the writing, so that a commit never blocks the event loop. */

import { fileURLToPath } from "node:url";
import { DistributedError } from "../../internal/errors.ts";
import {
  mayLoadPackage,
  needsPackageFiles,
  PACKAGE,
  packageModule,
} from "../../runtime/modules/package_files.ts";
import { journalForbidden, journalUnusable } from "./errors.ts";
import { type JournalContents, readDatabase } from "./sqlite_database.ts";
import { claimFile, findFile } from "./sqlite_files.ts";
import { MAX_VALUE_BYTES } from "./sqlite_format.ts";
import type { ThreadReply, ThreadRequest } from "./sqlite_thread.ts";
import type { JournalRow, JournalStore, RowChange } from "./store.ts";

/**
 * Opens a journal for a scheduler, and creates it if the file is missing or empty. It needs read and write
 * permission for the file's folder. `read` checks the rows for damage.
 *
 * @throws {DistributedError} With code `JOURNAL_IN_USE`, `JOURNAL_DAMAGED` (also for a file that is no
 * journal), `JOURNAL_VERSION`, `JOURNAL_PERMISSION`, or `JOURNAL_FILE` for a fault of the path or the disk.
 */
export async function openJournalFile(path: string): Promise<JournalStore> {
  needsPackageFiles("A scheduler with a journal");
  if (!mayLoadPackage()) {
    throw journalForbidden(path, "open", `--allow-read=${fileURLToPath(PACKAGE)}`);
  }
  const { file, lock } = claimFile(path);
  const store = new SqliteStore(path, lock);
  try {
    await store.call({ op: "open", name: path, file });
    return store;
  } catch (error) {
    await store.close();
    throw error;
  }
}

/**
 * Reads a journal, which a scheduler may have open, and returns its contents and its size in bytes. It blocks
 * the calling thread, and that scheduler's commits wait for it. It needs only read permission, unless the
 * scheduler died during a commit: then it needs write permission to undo that commit.
 *
 * @throws {DistributedError} With code `JOURNAL_DAMAGED`, `JOURNAL_VERSION`, `JOURNAL_PERMISSION` or
 * `JOURNAL_FILE`.
 */
export function readJournalFile(path: string): Promise<JournalContents & { bytes: number }> {
  return Promise.try(() => {
    const { file, bytes } = findFile(path);
    return { ...readDatabase(path, file), bytes };
  });
}

class SqliteStore implements JournalStore {
  readonly name: string;
  readonly #lock: Deno.FsFile;
  readonly #thread = new Worker(packageModule("scheduler/journal/sqlite_thread.ts"), { type: "module" });
  /** The unanswered calls, oldest first. `close` may be called while another call is pending. */
  readonly #pending: PromiseWithResolvers<JournalRow[]>[] = [];
  /** Why no more calls are accepted. */
  #ended: DistributedError | undefined;
  #closing: Promise<void> | undefined;

  constructor(name: string, lock: Deno.FsFile) {
    this.name = name;
    this.#lock = lock;
    this.#thread.addEventListener("message", ({ data }: MessageEvent<ThreadReply>) => {
      const call = this.#pending.shift();
      if ("rows" in data) call?.resolve(data.rows);
      else call?.reject(new DistributedError(data.code, data.message, { cause: data.cause }));
    });
    this.#thread.addEventListener("error", (event) => {
      event.preventDefault(); // otherwise the error would end the process
      this.#fail(event.message);
    });
    this.#thread.addEventListener("messageerror", () => this.#fail("its answer could not be received"));
  }

  read(): Promise<JournalRow[]> {
    return this.call({ op: "read" });
  }

  async commit(changes: readonly RowChange[]): Promise<void> {
    const buffers: ArrayBuffer[] = [];
    const copies = changes.map(({ kind, key, value }): RowChange => {
      if (value === null) return { kind, key, value };
      if (value.length > MAX_VALUE_BYTES) {
        const why = `the ${kind} ${key} has ${value.length} bytes, and the limit is ${MAX_VALUE_BYTES}. ` +
          `Store large data elsewhere`;
        throw journalUnusable(this.name, "write", why);
      }
      // Posting the value itself would copy the whole buffer of which it may be a small part.
      const copy = new Uint8Array(value);
      buffers.push(copy.buffer);
      return { kind, key, value: copy };
    });
    await this.call({ op: "commit", changes: copies }, buffers);
  }

  close(): Promise<void> {
    // A thread that has failed can't answer, but terminating it closes its files too.
    this.#closing ??= this.call({ op: "close" }).catch(() => {}).then(() => {
      this.#thread.terminate();
      this.#lock.close();
    });
    this.#ended ??= journalUnusable(this.name, "write", "it is closed");
    return this.#closing;
  }

  /** Sends a request to the thread, and waits for the answer. */
  call(request: ThreadRequest, transfer: ArrayBuffer[] = []): Promise<JournalRow[]> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    this.#thread.postMessage(request, transfer);
    const call = Promise.withResolvers<JournalRow[]>();
    this.#pending.push(call);
    return call.promise;
  }

  #fail(reason: string): void {
    this.#ended = journalUnusable(this.name, "write", `its thread failed (${reason}). Restart the scheduler`);
    for (const call of this.#pending.splice(0)) call.reject(this.#ended);
  }
}

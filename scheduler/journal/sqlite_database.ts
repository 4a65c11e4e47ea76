/**
 * Reads and writes the rows of a journal with SQLite, synchronously.
 *
 * The database uses a rollback file, not a write-ahead log. So every finished commit is in the one file that
 * users copy, whereas SQLite would silently drop the commits in a damaged or missing log.
 */

import { dirname } from "node:path";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { journalDamaged, journalTooNew, journalUnusable } from "./errors.ts";
import { SqliteEraser } from "./sqlite_eraser.ts";
import { RESERVE_BYTES, reserveSpace } from "./sqlite_files.ts";
import { checksum, CREATE_TABLES, PAYLOAD_VERSION, SCHEMA_VERSION } from "./sqlite_format.ts";
import type { JournalRow, RowChange } from "./store.ts";

/** Milliseconds that a commit waits for a reader of the file, and a reader for a commit. */
const BUSY_MS = 30_000;

/** Number of free 4 kB pages that the file may always keep. The reserved space is enough to move them. */
const SPARE_PAGES = 128;

/** The rows and versions of a journal. */
export interface JournalContents {
  /** All rows, in no particular order. */
  readonly rows: JournalRow[];
  /** Version of the tables and facts. */
  readonly schemaVersion: number;
  /** Version of the serialized functions, arguments and values. */
  readonly payloadVersion: number;
}

/** A connection to a journal that the caller has claimed. Its methods throw the errors of `errors.ts`. */
export class SqliteDatabase {
  readonly #name: string;
  readonly #db: DatabaseSync;
  readonly #eraser: SqliteEraser;

  /** Opens `file`, and creates the tables if it is empty. `name` names the journal in errors. */
  constructor(name: string, file: string) {
    this.#name = name;
    let db: DatabaseSync | undefined;
    try {
      this.#db = db = connect(file, false);
      if (isBlank(db)) db.exec(`PRAGMA auto_vacuum = INCREMENTAL; BEGIN; ${CREATE_TABLES} COMMIT`);
      versionsOf(name, db);
      db.exec(`
        PRAGMA journal_mode = PERSIST; PRAGMA journal_size_limit = ${RESERVE_BYTES};
        PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON; PRAGMA cache_size = -16000`);
      reserveSpace(file);
      this.#eraser = new SqliteEraser(file);
    } catch (error) {
      db?.close();
      throw explain(name, "open", error);
    }
  }

  /** Checks the whole file, and returns its rows. */
  read(): JournalRow[] {
    this.#eraser.stop();
    try {
      const { rows } = contentsOf(this.#name, this.#db);
      this.#eraser.start(); // only now, so that a damaged file stays as it is
      return rows;
    } catch (error) {
      throw explain(this.#name, "read", error);
    }
  }

  /** Applies all changes or none, and syncs them to the disk. */
  commit(changes: readonly RowChange[]): void {
    const db = this.#db;
    try {
      transaction(db, "IMMEDIATE", () => {
        if (pragma(db, "user_version") < SCHEMA_VERSION) db.exec(`PRAGMA user_version = ${SCHEMA_VERSION}`);
        const remove = prepared(db, "DELETE FROM facts WHERE kind = ? AND key = ? RETURNING crc");
        const insert = prepared(db, "INSERT INTO facts VALUES (?, ?, ?, ?)");
        let count = 0, sum = 0;
        for (const { kind, key: plainKey, value } of changes) {
          const key = JSON.stringify(plainKey);
          for (const old of remove.all(kind, key)) {
            count--;
            sum = (sum - Number(old["crc"])) >>> 0;
          }
          if (value === null) continue;
          const crc = checksum(kind, key, value);
          insert.run(kind, key, crc, value);
          count++;
          sum = (sum + crc) >>> 0;
        }
        prepared(db, "UPDATE summary SET count = count + ?, crc_sum = (crc_sum + ?) % 4294967296")
          .run(count, sum);
      });
    } catch (error) {
      throw explain(this.#name, "write", error);
    }
    this.#shrink();
    this.#eraser.start();
  }

  /** Whether the files may still hold parts of deleted rows. */
  get isErasing(): boolean {
    return this.#eraser.isPending;
  }

  /** Erases some remains of deleted rows, which takes milliseconds. Call it while `isErasing`. */
  eraseSome(): void {
    const db = this.#db;
    try {
      db.exec("BEGIN IMMEDIATE"); // also undoes an interrupted commit, which needs the rollback file
      try {
        // SQLite's cache would write the erased bytes again.
        if (this.#eraser.step()) db.exec("PRAGMA shrink_memory");
      } finally {
        db.exec("ROLLBACK");
      }
    } catch {
      // The next commit reports a fault of the disk, or starts another round.
      this.#eraser.stop();
    }
  }

  /** Finishes erasing, and closes the connection. */
  close(): void {
    while (this.isErasing) this.eraseSome();
    this.#db.close();
    this.#eraser[Symbol.dispose]();
  }

  /** Truncates the file once a quarter of it is free. A separate transaction, as it needs more room. */
  #shrink(): void {
    const db = this.#db;
    try {
      const free = pragma(db, "freelist_count");
      if (free <= Math.max(SPARE_PAGES, pragma(db, "page_count") / 4)) return;
      try {
        prepared(db, "PRAGMA incremental_vacuum").all(); // `exec` would stop after one page
      } catch (error) {
        if (!/disk is full/.test(messageOf(error))) throw error;
        for (let left = free; left > 0; left -= SPARE_PAGES) {
          prepared(db, `PRAGMA incremental_vacuum(${SPARE_PAGES})`).all();
        }
      }
    } catch {
      // The commit has succeeded. Later commits reuse the free pages, and try again.
    }
  }
}

/** Checks and reads a journal that a scheduler may have open. Throws the errors of `errors.ts`. */
export function readDatabase(name: string, file: string): JournalContents {
  const read = (readOnly: boolean): JournalContents => {
    const db = connect(file, readOnly);
    try {
      if (!isBlank(db)) return contentsOf(name, db);
      return { rows: [], schemaVersion: SCHEMA_VERSION, payloadVersion: PAYLOAD_VERSION };
    } finally {
      db.close();
    }
  };
  try {
    try {
      return read(true);
    } catch (cause) {
      if (!/readonly database/.test(messageOf(cause))) throw cause;
      // SQLite must undo an interrupted commit before it reads, as it would at the scheduler's next start.
      if (runtime.may({ name: "write", path: file })) return read(false);
      const why = "its scheduler stopped during a commit, which must be undone first. " +
        `Start the scheduler, or run with --allow-write=${dirname(file)}`;
      throw journalUnusable(name, "read", why, { cause });
    }
  } catch (error) {
    throw explain(name, "read", error);
  }
}

function connect(file: string, readOnly: boolean): DatabaseSync {
  const db = new DatabaseSync(file, { readOnly });
  db.exec(`PRAGMA busy_timeout = ${BUSY_MS}; PRAGMA temp_store = MEMORY; PRAGMA cell_size_check = ON`);
  return db;
}

/** The statements of each connection, by their SQL. */
const statements = new WeakMap<DatabaseSync, Map<string, StatementSync>>();

/**
 * Prepares a statement once for each connection. Only a full garbage collection frees a statement, and V8
 * does not count its native memory. The journal's thread has so little other garbage that they would pile up.
 */
function prepared(db: DatabaseSync, sql: string): StatementSync {
  return statements.getOrInsertComputed(db, () => new Map()).getOrInsertComputed(sql, () => db.prepare(sql));
}

/** Whether the file is empty, or has only the header that setting `auto_vacuum` commits. */
function isBlank(db: DatabaseSync): boolean {
  return pragma(db, "page_count") <= 1 && pragma(db, "schema_version") === 0;
}

function pragma(db: DatabaseSync, name: string): number {
  return Number(prepared(db, `PRAGMA ${name}`).get()?.[name]);
}

function transaction<T>(db: DatabaseSync, mode: "DEFERRED" | "IMMEDIATE", body: () => T): T {
  db.exec(`BEGIN ${mode}`);
  try {
    const result = body();
    db.exec("COMMIT");
    return result;
  } finally {
    if (db.isTransaction) db.exec("ROLLBACK");
  }
}

function versionsOf(name: string, db: DatabaseSync): Omit<JournalContents, "rows"> {
  const checked = (part: string, found: number, known: number): number => {
    if (found > known) {
      throw journalTooNew(name, `its ${part} version is ${found}, and this release reads up to ${known}`);
    }
    if (!(found >= 1)) throw journalDamaged(name, `its ${part} version is missing`);
    return found;
  };
  const schemaVersion = checked("schema", pragma(db, "user_version"), SCHEMA_VERSION);
  const stored = prepared(db, "SELECT payload_version FROM summary").get()?.["payload_version"];
  return { schemaVersion, payloadVersion: checked("payload", Number(stored), PAYLOAD_VERSION) };
}

function contentsOf(name: string, db: DatabaseSync): JournalContents {
  return transaction(db, "DEFERRED", () => {
    const versions = versionsOf(name, db);
    const verdict = String(prepared(db, "PRAGMA integrity_check(1)").get()?.["integrity_check"]);
    if (verdict !== "ok") throw journalDamaged(name, `SQLite reports "${verdict.split("\n").at(-1)}"`);
    const rows: JournalRow[] = [];
    let sum = 0;
    for (const { kind, key, crc, value } of prepared(db, "SELECT kind, key, crc, value FROM facts").all()) {
      const bytes = value ?? new Uint8Array(); // `node:sqlite` may store an empty array as NULL
      const isTyped = typeof kind === "string" && typeof key === "string" && bytes instanceof Uint8Array;
      if (!isTyped || checksum(kind, key, bytes) !== crc) {
        throw journalDamaged(name, `the row ${`${kind} ${key}`.slice(0, 100)} has a wrong checksum`);
      }
      rows.push({ kind, key: JSON.parse(key), value: bytes });
      sum = (sum + crc) >>> 0;
    }
    const summary = prepared(db, "SELECT count, crc_sum FROM summary").get();
    if (summary?.["count"] !== rows.length) {
      throw journalDamaged(name, `it has ${rows.length} rows, but should have ${summary?.["count"]}`);
    }
    if (summary["crc_sum"] !== sum) throw journalDamaged(name, "its rows are not those of the last commit");
    return { rows, ...versions };
  });
}

/** Causes other than damage, by SQLite's message, because `node:sqlite` gives its errors no result code. */
const FAULTS: readonly (readonly [RegExp, string])[] = [
  [/disk is full/, "the disk is full. Free some space on it, or release work"],
  [
    /disk I\/O error/,
    "the disk reported an I/O error. Check the disk, its quota and the limit of file sizes",
  ],
  [/is locked/, `another program has locked the file for ${BUSY_MS / 1000} s. Close that program`],
  [/readonly database/, "the file was moved, deleted or write-protected. Put it back, and check its mode"],
  [/unable to open/, "a file can't be opened. Check the folder's mode, its disk and the limit of open files"],
  [/too big/, "a row is larger than SQLite's limit of 1 GB. Store large data elsewhere"],
  [/out of memory|allocation failed/, "the process is out of memory. Give it more memory"],
];

function explain(name: string, action: "open" | "read" | "write", cause: unknown): DistributedError {
  if (cause instanceof DistributedError) return cause;
  const message = messageOf(cause);
  const why = FAULTS.find(([pattern]) => pattern.test(message))?.[1];
  if (why !== undefined) return journalUnusable(name, action, why, { cause });
  return journalDamaged(name, `SQLite reports "${message}"`, { cause });
}

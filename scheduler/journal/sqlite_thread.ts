/**
 * The entry point of the journal's thread, which `sqlite_store.ts` starts. It answers each request in order,
 * and erases deleted rows in between.
 */

import { DistributedError } from "../../internal/errors.ts";
import { SqliteDatabase } from "./sqlite_database.ts";
import type { JournalRow, RowChange } from "./store.ts";

/** A message to the journal's thread. The first one is `open`. */
export type ThreadRequest =
  | { readonly op: "open"; readonly name: string; readonly file: string }
  | { readonly op: "commit"; readonly changes: readonly RowChange[] }
  | { readonly op: "read" | "close" };

/** The answer to a request. Only `read` returns any rows. */
export type ThreadReply =
  | { readonly rows: JournalRow[] }
  | { readonly code: string; readonly message: string; readonly cause: unknown };

/** Milliseconds before each step of erasing, so that commits get nearly all of the thread's time. */
const ERASE_PAUSE_MS = 100;

const port = globalThis as unknown as MessagePort;
let database: SqliteDatabase | undefined;
let timer: ReturnType<typeof setTimeout> | undefined;

function planErasing(): void {
  if (timer !== undefined || database?.isErasing !== true) return;
  timer = setTimeout(() => {
    timer = undefined;
    if (database?.isErasing === true) database.eraseSome();
    planErasing();
  }, ERASE_PAUSE_MS);
}

function handle(request: ThreadRequest): JournalRow[] {
  if (request.op === "open") database = new SqliteDatabase(request.name, request.file);
  else if (request.op === "close") database?.close();
  else if (database === undefined) throw new Error("The journal is not open");
  else if (request.op === "commit") database.commit(request.changes);
  else return database.read();
  return [];
}

port.addEventListener("message", ({ data }) => {
  try {
    const rows = handle(data);
    port.postMessage({ rows } satisfies ThreadReply, rows.map(({ value }) => value.buffer as ArrayBuffer));
  } catch (error) {
    if (!(error instanceof DistributedError)) throw error;
    port.postMessage({ code: error.code, message: error.message, cause: error.cause } satisfies ThreadReply);
  }
  planErasing();
});

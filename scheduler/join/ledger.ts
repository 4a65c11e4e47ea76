/**
 * The file `dask-tokens.jsonl`, which has a cluster's tokens, their uses and its revocations, and no secret.
 * Lines are only ever added, and their order has no meaning. So copies can be joined, and `dask token` and a
 * scheduler can write to the same file.
 */

import { dirname } from "node:path";
import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { isRecord, isString } from "../../protocol/messages/types/field_validators.ts";
import { joinIdKind } from "../../security/join_ids.ts";
import { SecurityError } from "../../security/material/errors.ts";

/** A token that was made. `expires` is an ISO date, and `uses` is null if there is no limit. */
export interface TokenEntry {
  readonly kind: "token";
  readonly id: string;
  readonly issuer: string;
  readonly expires: string;
  readonly uses: number | null;
  readonly allowSubmit: boolean;
}

/** One line. `joined` has the id of a worker that has taken one of the uses of its token. */
export type LedgerEntry =
  | TokenEntry
  | { readonly kind: "joined"; readonly id: string }
  | { readonly kind: "revoked"; readonly id: string; readonly at?: string; readonly by?: string };

/** Returns a text that is equal for two entries about the same event. */
export function keyOf({ kind, id }: LedgerEntry): string {
  return `${kind} ${id}`;
}

/**
 * Returns the entries of a copy; none if it does not exist.
 *
 * @throws {SecurityError} If it can't be read, or is damaged.
 */
export async function readLedger(path: string): Promise<LedgerEntry[]> {
  try {
    return parse(await Deno.readFile(path)).entries;
  } catch (cause) {
    if (systemFaultOf(cause) === "absent") return [];
    throw new SecurityError(`Cannot read the revocations in "${path}": ${messageOf(cause)}`, { cause });
  }
}

/**
 * Adds those of `entries` that a copy lacks, and waits until they are on the disk.
 *
 * @throws {Error} If that fails. The message is a clause that says why.
 */
export async function addToLedger(path: string, entries: readonly LedgerEntry[]): Promise<void> {
  try {
    for (const name of ["read", "write"] as const) {
      if (!runtime.may({ name, path })) throw new Error(`add --allow-${name}=${dirname(path)}`);
    }
    using file = await Deno.open(path, { read: true, write: true, create: true, mode: 0o644 });
    await file.lock(true);
    const bytes = await readAll(file);
    if (bytes.length === 0) await giveToFolderOwner(path);
    const { entries: stored, length } = parse(bytes);
    const keys = new Set(stored.map(keyOf));
    const lines = entries.filter((entry) => !keys.has(keyOf(entry))).map((one) => `${JSON.stringify(one)}\n`);
    if (lines.length === 0) return;
    if (length > 0 && bytes[length - 1] !== NEWLINE) lines.unshift("\n");
    await file.truncate(length);
    await file.seek(length, Deno.SeekMode.Start);
    let rest = new TextEncoder().encode(lines.join(""));
    while (rest.length > 0) rest = rest.subarray(await file.write(rest));
    await file.sync();
  } catch (cause) {
    throw new Error(`"${path}" can't be written (${messageOf(cause)})`, { cause });
  }
}

/** Reads through the handle that has the lock, because Windows lets no other read. */
async function readAll(file: Deno.FsFile): Promise<Uint8Array> {
  const bytes = new Uint8Array((await file.stat()).size);
  for (let at = 0; at < bytes.length;) at += await file.read(bytes.subarray(at)) ?? Infinity;
  return bytes;
}

/** Keeps the file writable for the scheduler's account after `sudo dask token`. Only root may do this. */
async function giveToFolderOwner(path: string): Promise<void> {
  if (!runtime.may({ name: "read", path: dirname(path) })) return;
  const { uid, gid } = await Deno.stat(dirname(path));
  await Deno.chown(path, uid, gid).catch(() => {});
}

const NEWLINE = 0x0a;

/** Returns the entries, and the number of bytes before a last line that a crash has cut off. */
function parse(bytes: Uint8Array): { entries: LedgerEntry[]; length: number } {
  const lines = new TextDecoder().decode(bytes).split("\n");
  const entries: LedgerEntry[] = [];
  for (const [at, line] of lines.entries()) {
    if (line.trim() === "") continue;
    const entry = entryIn(line);
    if (entry !== undefined) entries.push(entry);
    else if (at === lines.length - 1) return { entries, length: bytes.lastIndexOf(NEWLINE) + 1 };
    else throw new SyntaxError(`line ${at + 1} is damaged; repair it, or delete it and revoke its id again`);
  }
  return { entries, length: bytes.length };
}

function entryIn(line: string): LedgerEntry | undefined {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    return undefined;
  }
  if (!isRecord(value)) return undefined;
  const { kind, id, issuer, expires, uses, allowSubmit, at = "", by = "" } = value;
  const isWhole = kind === "token"
    ? isString(issuer) && isString(expires) && (uses === null || Number.isInteger(uses)) &&
      typeof allowSubmit === "boolean"
    : (kind === "joined" || kind === "revoked") && isString(at) && isString(by);
  return isWhole && isString(id) && joinIdKind(id) !== undefined ? value as LedgerEntry : undefined;
}

/** What a scheduler knows of tokens, their uses and revocations, and keeps apart from the state of jobs. */

import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import type { JoinedPeer } from "../../protocol/messages/types/access_grant.ts";
import { addToLedger, keyOf, type LedgerEntry, readLedger, type TokenEntry } from "./ledger.ts";
import { tokenIdOf } from "../../security/join_ids.ts";
import { SecurityError } from "../../security/material/errors.ts";

/** The outcome of saving. */
export interface Saved {
  /** The files that have all entries. */
  readonly paths: readonly string[];
  /** Why there is none, as a clause; null if there is one. */
  readonly fault: string | null;
}

/** The joined contents of all copies of a ledger. */
export class TokenRecords {
  readonly #paths: readonly string[];
  readonly #entries = new Map<string, LedgerEntry>();
  /** The tokens that workers have shown. Those without a limit need no file. */
  readonly #shown = new Map<string, TokenEntry>();
  /** The latest write. Writes must not overlap. */
  #writing: Promise<unknown> = Promise.resolve();
  /** The write that waits for it, which all callers until then share. */
  #next: Promise<Saved> | undefined;

  private constructor(paths: readonly string[]) {
    this.#paths = paths;
  }

  /**
   * Reads the copies at `paths`, and completes each with the entries of the others.
   *
   * @param revoked More revoked ids, from a journal of 0.3.
   * @throws {SecurityError} If a copy is damaged, or the system refuses to read it.
   */
  static async open(paths: readonly string[], revoked: readonly string[]): Promise<TokenRecords> {
    const records = new TokenRecords(paths);
    await records.read();
    for (const id of revoked) records.add({ kind: "revoked", id });
    if (records.#entries.size > 0) await records.save();
    return records;
  }

  /**
   * Checks that no copy was skipped. Without Deno's permission, it is unknown even whether one exists.
   *
   * @throws {SecurityError} If the scheduler lacks the permission to read one.
   */
  checkAllRead(): void {
    const unread = this.#paths.filter((path) => !mayRead(path));
    if (unread.length === 0) return;
    throw new SecurityError(
      `Cannot tell which tokens and workers are revoked: add --allow-read=${unread.join()}, even if there ` +
        "is no such file yet",
    );
  }

  /** Reads the entries that others have added, such as `dask token`. Throws as `open` does. */
  async read(): Promise<void> {
    for (const path of this.#paths.filter(mayRead)) {
      for (const entry of await readLedger(path)) this.add(entry);
    }
  }

  /** Adds an entry in memory, unless it is there. */
  add(entry: LedgerEntry): void {
    this.#entries.getOrInsert(keyOf(entry), entry);
  }

  /** Returns the entries of one kind, the oldest first. */
  of<Kind extends LedgerEntry["kind"]>(kind: Kind): Extract<LedgerEntry, { kind: Kind }>[] {
    return this.#entries.values()
      .filter((entry): entry is Extract<LedgerEntry, { kind: Kind }> => entry.kind === kind).toArray();
  }

  /** The known tokens, by id. */
  get tokens(): ReadonlyMap<string, TokenEntry> {
    return new Map([...this.of("token").map((entry) => [entry.id, entry] as const), ...this.#shown]);
  }

  /** Returns how many workers have joined by a token with a limit. */
  usesOf(token: string): number {
    return this.of("joined").filter(({ id }) => tokenIdOf(id) === token).length;
  }

  /**
   * Lets `worker` join by `token`, which expires at the ISO date `expires`. If the token has a limit, this
   * takes one use, and resolves when that is saved. Returns why the worker is refused, if it is.
   */
  async use(token: JoinedPeer, expires: string, worker: string): Promise<string | undefined> {
    const { id, issuer, allowSubmit, uses = null } = token;
    const entry = { kind: "token", id, issuer, expires, uses, allowSubmit } as const;
    this.#shown.set(id, entry);
    if (uses === null) return undefined;
    if (this.usesOf(id) >= uses) return `${id} is used up (--uses ${uses}); make a new token`;
    const use = { kind: "joined", id: worker } as const;
    this.add(entry);
    this.add(use);
    const { fault } = await this.save();
    if (fault === null) return undefined;
    this.#entries.delete(keyOf(use));
    return `${id} has a limit (--uses ${uses}), but the scheduler can't save the count, because ${fault}`;
  }

  /** Writes all entries to each copy that can be written. Never rejects. */
  save(): Promise<Saved> {
    this.#next ??= this.#writing.then(() => {
      this.#next = undefined;
      return this.#write([...this.#entries.values()]);
    });
    this.#writing = this.#next;
    return this.#next;
  }

  async #write(entries: readonly LedgerEntry[]): Promise<Saved> {
    const [paths, faults]: [string[], string[]] = [[], []];
    for (const path of this.#paths) {
      await addToLedger(path, entries).then(() => paths.push(path), (error) => faults.push(messageOf(error)));
    }
    if (paths.length > 0) return { paths, fault: null };
    const nowhere =
      "it has neither a journal nor a configuration file with TLS settings, beside which to save it";
    return { paths, fault: faults.join(", and ") || nowhere };
  }
}

function mayRead(path: string): boolean {
  return runtime.may({ name: "read", path });
}

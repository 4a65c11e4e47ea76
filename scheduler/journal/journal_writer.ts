/** A scheduler's open journal: reads its facts at start-up, and commits changes in order. */

import { messageOf } from "../../internal/errors.ts";
import type { Fact, FactChange } from "../state/model/journal_facts.ts";
import { decodeRows, encodeChange } from "./rows.ts";
import type { JournalStore, RowChange } from "./store.ts";

/** Writes the facts of one scheduler to a store, which it owns. */
export class JournalWriter {
  readonly #store: JournalStore;
  /** The changes that are not committed yet, by kind and key. They include those of failed commits. */
  readonly #unwritten = new Map<string, RowChange>();
  #lastCommit: Promise<string | undefined> = Promise.resolve(undefined);

  constructor(store: JournalStore) {
    this.#store = store;
  }

  /** Names the journal in messages. */
  get name(): string {
    return this.#store.name;
  }

  /**
   * Returns the stored facts.
   *
   * @throws {DistributedError} With code `JOURNAL_DAMAGED`, if they can't be read, or `JOURNAL_VERSION`.
   */
  async read(): Promise<Fact[]> {
    return decodeRows(this.name, await this.#store.read());
  }

  /**
   * Commits changes, after any commit in progress. Resolves to the cause if that fails; the changes are then
   * part of the next commit.
   *
   * @throws {Error} Synchronously, if a fact can't be encoded.
   */
  commit(changes: readonly FactChange[]): Promise<string | undefined> {
    const rows = changes.map(encodeChange);
    return this.#lastCommit = this.#lastCommit.then(() => this.#write(rows));
  }

  async #write(rows: readonly RowChange[]): Promise<string | undefined> {
    for (const row of rows) this.#unwritten.set(row.kind + row.key, row);
    try {
      await this.#store.commit([...this.#unwritten.values()]);
    } catch (error) {
      return messageOf(error);
    }
    this.#unwritten.clear();
    return undefined;
  }

  /** Closes the store, after the commits in progress. */
  async close(): Promise<void> {
    await this.#lastCommit;
    await this.#store.close();
  }
}

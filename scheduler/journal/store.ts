/**
 * The storage interface of a scheduler's journal: a table of rows that changes in atomic commits. The store
 * does not interpret the rows.
 */

/** One row. No two rows have the same `kind` and `key`. */
export interface JournalRow {
  /** The kind of fact, such as `variable`. */
  readonly kind: string;
  /** Identifies the fact among those of its kind. */
  readonly key: string;
  /** The encoded fact. */
  readonly value: Uint8Array;
}

/** A row to write or to delete. */
export interface RowChange extends Omit<JournalRow, "value"> {
  /** The new value; null to delete the row, which need not exist. */
  readonly value: Uint8Array | null;
}

/** An open journal, which no other scheduler can open. Only one call may be pending at a time. */
export interface JournalStore {
  /** Names the journal in messages, such as the path of its file. */
  readonly name: string;

  /**
   * Returns all rows, in no particular order.
   *
   * @throws {DistributedError} With code `JOURNAL_DAMAGED`, if a row can't be read.
   */
  read(): Promise<JournalRow[]>;

  /**
   * Applies all changes or, if it fails or the process dies, none. Resolves when they would survive a power
   * loss. The caller keeps the ownership of the values. A later commit may succeed after a failed one.
   *
   * @throws {Error} If the changes can't be written, as on a full disk. The message names the cause.
   */
  commit(changes: readonly RowChange[]): Promise<void>;

  /** Closes the journal, so that another scheduler can open it. Idempotent. */
  close(): Promise<void>;
}

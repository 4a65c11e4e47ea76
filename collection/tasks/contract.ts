/** What the jobs of all collections and their tasks exchange. */

/** Serialized rows, as tasks pass them on; see `pieces.ts`. */
export type Piece = Uint8Array;

/**
 * A source or its splits, serialized by `toBytes`. Workers log the arguments of failed tasks, but
 * not bytes, and a URL may have a token in its query.
 */
export type Hidden = Uint8Array;

/** With `badRows: "skip"`: the numbers of bad and good rows, by the id of their pack. */
export type Skipped = Readonly<Record<string, readonly [bad: number, good: number]>>;

/** The splits that one task reads. */
export interface Pack {
  readonly id: string;
  /** A `Set` of them, which keeps what they share from being repeated. */
  readonly splits: Hidden;
  /** Set if its rows may be far more than a block, so that it should be cut before a task holds them. */
  readonly isOversized?: true;
}

/** The partitions of a source. */
export interface Planned {
  readonly packs: readonly Pack[];
  /** About how many bytes the rows have. */
  readonly size: number;
  readonly order: readonly string[] | undefined;
}

/** A result for the client. */
export interface Output<V = unknown> {
  readonly value: V;
  readonly skipped: Skipped;
}

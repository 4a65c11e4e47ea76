/** What the jobs of all collections and their tasks exchange. */

import type { Place } from "../../formats/common/row_places.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Parts, RangeOf } from "./parts.ts";

/** Serialized rows, as tasks pass them on; see `pieces.ts`. */
export type Piece = Uint8Array;

/** Rows that a task takes: a piece, or a result whose parts are pieces, or a range of such a result. */
export type Pieces = Piece | Parts | RangeOf<Parts>;

/**
 * A source or its splits, serialized by `toBytes`. Workers log the arguments of failed tasks, but
 * not bytes, and a URL may have a token in its query.
 */
export type Hidden = Uint8Array;

/** With `badRows: "skip"`: the numbers of bad and good rows, by the id of their pack. */
export type Skipped = Readonly<Record<string, readonly [bad: number, good: number]>>;

/** The rows that steps have left out because their functions failed, by an id that is unique in the job. */
export type Failures = Readonly<
  Record<string, {
    /** Id of the function in the program that gets it. */
    readonly handler: string;
    /** Key of the task. */
    readonly key: Key;
    readonly row: Hidden;
    /** The error, from `pickleError`. */
    readonly error: Uint8Array;
    readonly place: Place | undefined;
  }>
>;

/** The fields in which the error of a task carries the row that has failed it, as bytes, and its place. */
export const ROW_FIELDS = { row: "failedRowBytes", place: "failedRowPlace" } as const;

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
  readonly failures?: Failures;
}

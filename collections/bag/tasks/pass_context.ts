/** What the parts of one running pass share. */

import { checkTask } from "../../common/tasks/checks.ts";
import type { Failures, Output, Pieces, Skipped } from "../../common/tasks/contract.ts";
import {
  type Batch,
  type Chunk,
  chunkOf,
  chunksIn,
  fromBytes,
  type Notes,
} from "../../common/tasks/pieces.ts";
import { located, unpackPlaces } from "../../formats/common/row_places.ts";
import { markIncomplete } from "../../../protocol/values/serialize.ts";
import type { PassInput } from "./pass.ts";

/** A decoded chunk. */
type ReadBatch = Required<Pick<Batch, "rows" | "keys" | "isSuspect">>;

/** The input of a running pass, and the notes that it passes on with its rows. */
export class PassContext {
  /** Rows so far, by pack. Counts of one pack replace each other, so none is counted twice. */
  readonly skipped: Record<string, Skipped[string]> = {};
  readonly failures: Record<string, Failures[string]> = {};
  readonly input: PassInput;
  #omissions: number | undefined = undefined;
  readonly #keepsFailures: boolean;

  /** @param keepsFailures Whether the result passes on that its input lacks failed rows. */
  constructor(input: PassInput = {}, keepsFailures = true) {
    this.input = input;
    this.#keepsFailures = keepsFailures;
  }

  /** A checksum of the failed rows that the result may lack; undefined if it is complete. */
  get omissions(): number | undefined {
    return this.#omissions;
  }

  /** Decodes the batches in `pieces`, one at a time. */
  *read(pieces: readonly Pieces[] = []): Generator<ReadBatch> {
    for (const { bytes } of chunksIn(pieces)) yield this.decode(bytes);
  }

  /** Decodes the bytes of a chunk, and takes over its notes. */
  decode(bytes: Uint8Array): ReadBatch {
    checkTask();
    const { rows, keys = [], isSuspect = false, places, ...notes } = fromBytes(bytes) as Batch;
    this.note(notes);
    return { rows: places === undefined ? rows : located(rows, unpackPlaces(places)), keys, isSuspect };
  }

  /** Adds notes to those of the result. */
  note({ skipped, failures, omissions }: Notes): void {
    Object.assign(this.skipped, skipped);
    if (!this.#keepsFailures) return;
    Object.assign(this.failures, failures);
    if (omissions !== undefined) this.#omissions = ((this.#omissions ?? 0) + omissions) | 0;
  }

  /**
   * Returns the chunks that carry the notes to the partition `target`. The first partition gets all. The
   * others only learn that rows are missing, so that nothing that is computed from them is cached.
   */
  notesFor(target: number): Chunk[] {
    const { skipped, failures, omissions } = this;
    const notes: Notes = {
      ...target === 0 && Object.keys(skipped).length > 0 && { skipped },
      ...target === 0 && Object.keys(failures).length > 0 && { failures },
      ...omissions !== undefined && { omissions },
    };
    return Object.keys(notes).length === 0 ? [] : [chunkOf({ rows: [], ...notes }, target)];
  }

  /** Like `notesFor`, for all of `count` partitions. */
  notesForAll(count: number): Chunk[] {
    const length = this.#omissions === undefined ? 1 : count;
    return Array.from({ length }, (_, target) => this.notesFor(target)).flat();
  }

  /** Returns a result for the client, with the notes. */
  output<V>(value: V): BagOutput<V> {
    const { skipped, failures, omissions } = this;
    return { value, skipped, ...omissions !== undefined && { failures, omissions } };
  }

  /** Marks the task's result as incomplete, if it is, and returns it. */
  finish<Result extends object>(result: Result): Result {
    return this.#omissions === undefined ? result : markIncomplete(this.#omissions, result);
  }
}

/** The output of a Bag's task. */
export type BagOutput<V = unknown> = Output<V> & Notes;

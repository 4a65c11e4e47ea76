/** What the parts of one running pass share. */

import { checkTask } from "../../collection/tasks/checks.ts";
import type { Piece, Skipped } from "../../collection/tasks/contract.ts";
import type { PassInput } from "./pass.ts";
import { type Batch, chunksIn, fromBytes } from "../../collection/tasks/pieces.ts";

/** The state of a running pass. */
export class PassContext {
  /** Rows so far, by pack. Counts of one pack replace each other, so none is counted twice. */
  readonly skipped: Record<string, Skipped[string]> = {};
  readonly input: PassInput;

  constructor(input: PassInput) {
    this.input = input;
  }

  /** Decodes the batches in `pieces`, one at a time. */
  *read(pieces: readonly Piece[] = []): Generator<Required<Omit<Batch, "skipped">>> {
    for (const { bytes } of chunksIn(pieces)) {
      checkTask();
      const { rows, keys = [], isSuspect = false, skipped } = fromBytes(bytes) as Batch;
      Object.assign(this.skipped, skipped);
      yield { rows, keys, isSuspect };
    }
  }
}

/** What the parts of one running pass share. */

import { currentTask } from "../../worker/executor/current_task.ts";
import type { PassInput, Piece, Skipped } from "./pass.ts";
import { type Batch, checkMemory, chunksIn, fromBytes } from "./pieces.ts";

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

/**
 * Throws if the running task was cancelled, has timed out, or is about to exhaust its worker's memory. This
 * package's loops have no stop checks.
 */
export function checkTask(): void {
  currentTask().signal.throwIfAborted();
  checkMemory(0);
}

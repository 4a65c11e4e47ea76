/**
 * Frees operands that were piped to this process. V8 knows nothing of its memory limit, and would let several
 * large ones pile up.
 *
 * @module
 */

import { setImmediate } from "node:timers";
import { collectGarbage, collectIfQuick } from "../../../internal/v8/garbage.ts";
import type { Parcel } from "./parcel.ts";

/** Part of the memory limit that the operands of earlier tasks may take. */
const MEMORY_PART = 1 / 4;

/** Counts what was piped since its last collection. */
export class PipedGarbage {
  readonly #most: number;
  #bytes = 0;

  /** @param memoryBytes Bytes that the process may use; 0 for no limit. */
  constructor(memoryBytes: number) {
    this.#most = memoryBytes * MEMORY_PART || Infinity;
  }

  /** A parcel has come. */
  add({ buffers }: Parcel): void { // hot: per batch
    for (let i = 0; i < buffers.length; i++) this.#bytes += (buffers[i] as ArrayBuffer).byteLength;
  }

  /** Tasks have ended. If there is much, it is freed after their turn, while the next operands are piped. */
  afterTasks(): void { // hot: per batch
    if (this.#bytes < this.#most) return;
    this.#bytes = 0;
    setImmediate(() => collectIfQuick() || collectGarbage());
  }
}

/**
 * Triggers garbage collection of the inputs that were piped to a task process. V8 does not know the process's
 * memory limit, and would let several large inputs pile up.
 *
 * @module
 */

import { setImmediate } from "node:timers";
import { collectGarbage, collectIfQuick } from "../../../internal/v8/garbage_collection.ts";
import type { IpcMessage } from "./ipc_framing.ts";

/** Fraction of the memory limit that the inputs of earlier tasks may take. */
const MEMORY_PART = 1 / 4;

/** Counts the bytes piped since the last collection. */
export class PipedInputGc {
  readonly #most: number;
  #bytes = 0;

  /** @param memoryBytes Bytes that the process may use; 0 for no limit. */
  constructor(memoryBytes: number) {
    this.#most = memoryBytes * MEMORY_PART || Infinity;
  }

  /** Counts the buffers of a received message. */
  add({ buffers }: IpcMessage): void { // hot: per batch
    for (let i = 0; i < buffers.length; i++) this.#bytes += (buffers[i] as ArrayBuffer).byteLength;
  }

  /**
   * Call this after reporting outcomes. If enough input has been piped since the last collection, it
   * schedules a garbage collection, which runs while the next inputs are being piped.
   */
  afterTasks(): void { // hot: per batch
    if (this.#bytes < this.#most) return;
    this.#bytes = 0;
    setImmediate(() => collectIfQuick() || collectGarbage());
  }
}

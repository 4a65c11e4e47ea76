/**
 * Passes what a peer sends on to the thread or process of a task.
 *
 * @module
 */

import type { ByteStream } from "../../comm/transport/byte_stream.ts";
import { Receipts } from "../executor/links.ts";

/** Bytes that may wait for the task. Then no more are read. */
const WAITING_BYTES = 512 * 1024;

/**
 * What comes while a receipt is awaited is joined to the next piece: a socket gives some 50 kB at once, and a
 * message for each would cost more than their bytes.
 */
export class LinkRelay {
  readonly #send: (bytes: ArrayBuffer) => void;
  readonly #receipts = new Receipts();
  #memory = new Uint8Array(0);
  /** Bytes that wait at its beginning. */
  #waiting = 0;
  /** Resolved when the receipt comes that is due. */
  #taken: PromiseWithResolvers<void> | undefined = undefined;
  #isStopped = false;

  /** @param send Sends a piece. {@linkcode LinkRelay.onTaken} follows if a receipt is due. */
  constructor(send: (bytes: ArrayBuffer) => void) {
    this.#send = send;
  }

  /** Passes on all of a stream. Its end, or its error, comes when the bytes before were sent. */
  async run(stream: Pick<ByteStream, "read">): Promise<void> {
    try {
      for (let chunk = await stream.read(); chunk !== null && !this.#isStopped; chunk = await stream.read()) {
        if (this.#taken === undefined) this.#sendCopy(chunk);
        else this.#keep(chunk);
        if (this.#waiting >= WAITING_BYTES) await this.#taken?.promise;
      }
    } finally {
      while (this.#taken !== undefined) await this.#taken.promise;
    }
  }

  /** The task has taken the last piece. */
  onTaken(): void {
    this.#taken?.resolve();
    this.#taken = undefined;
    if (this.#waiting > 0) this.#sendCopy(this.#memory.subarray(0, this.#waiting));
    this.#waiting = 0;
  }

  /** Sends no more. */
  stop(): void {
    this.#isStopped = true;
    this.#waiting = 0;
    this.onTaken();
  }

  #sendCopy(bytes: Uint8Array): void {
    if (this.#receipts.count(bytes.length)) this.#taken = Promise.withResolvers();
    this.#send(new Uint8Array(bytes).buffer);
  }

  #keep(chunk: Uint8Array): void {
    const needed = this.#waiting + chunk.length;
    if (needed > this.#memory.length) this.#memory = new Uint8Array(this.#memory.buffer.transfer(2 * needed));
    this.#memory.set(chunk, this.#waiting);
    this.#waiting = needed;
  }
}

/** Relays bytes from a peer's socket to a task's thread or process, with flow control. */

import type { ByteStream } from "../../comm/transport/byte_stream.ts";
import { Receipts } from "../executor/connection_proxy.ts";

/** Maximum bytes buffered for the task before reading from the socket pauses. */
const WAITING_BYTES = 512 * 1024;

/**
 * Relays one stream. Chunks that arrive while an acknowledgement is pending are coalesced: a socket delivers
 * about 50 kB at a time, and one message per chunk would cost more than the copy.
 */
export class ConnectionRelay {
  readonly #send: (bytes: ArrayBuffer) => void;
  readonly #receipts = new Receipts();
  #memory = new Uint8Array(0);
  /** Number of buffered bytes at the start of `#memory`. */
  #waiting = 0;
  /** Resolved when the pending acknowledgement arrives; undefined if none is pending. */
  #taken: PromiseWithResolvers<void> | undefined = undefined;
  #isStopped = false;

  /**
   * @param send Sends a chunk to the task. The task acknowledges some of the chunks, which must be reported
   * by calling {@linkcode ConnectionRelay.onTaken}.
   */
  constructor(send: (bytes: ArrayBuffer) => void) {
    this.#send = send;
  }

  /** Relays a stream until it ends. Settles only after all bytes read so far have been sent. */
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

  /** Called when the task acknowledges the last chunk. */
  onTaken(): void {
    this.#taken?.resolve();
    this.#taken = undefined;
    if (this.#waiting > 0) this.#sendCopy(this.#memory.subarray(0, this.#waiting));
    this.#waiting = 0;
  }

  /** Stops relaying, and discards buffered bytes. */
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

/**
 * A connection of a pool. It always has a read pending, so that the disconnect of an idle connection is
 * noticed immediately rather than at the next request.
 */

import type { Comm } from "../core/comm.ts";

/** A comm, with the read that will return its next reply. */
export class PooledConnection {
  readonly comm: Comm;
  /** The pending read: the reply to the next request. */
  next: Promise<unknown>;
  isIdle = false;
  /** Stops the liveness monitoring of this connection. */
  unwatch: () => void = () => {};
  /** Returns the reply to a request. */
  readonly answer = (): Promise<unknown> => this.next;
  readonly #onGone: (connection: PooledConnection) => void;

  constructor(comm: Comm, onGone: (connection: PooledConnection) => void) {
    this.comm = comm;
    this.#onGone = onGone;
    this.next = this.#read();
  }

  /** Starts the next pending read, after a reply. */
  readNext(): void {
    this.next = this.#read();
  }

  #read(): Promise<unknown> {
    const next = this.comm.read();
    // No request is outstanding on an idle connection, so drop it if the read settles, even with a message.
    const settled = () => {
      if (this.isIdle && this.next === next) this.#onGone(this);
    };
    next.then(settled, settled);
    return next;
  }
}

/**
 * Spreads a large broadcast scatter as a tree, in which Python workers fetch the values from each other.
 *
 * The scheduler plans the tree itself, because a Python worker can lose a value, or die, if it is given one
 * that it is already fetching for `replicate`.
 */

import { Fifo } from "../../internal/collections/fifo.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { COPIES_SENT } from "../../comm/rpc/scatter_to_workers.ts";

/** A worker that holds the values; null for the scheduler. */
export type Source = Address | null;

/**
 * The pool of senders for one broadcast. Each worker that already has the values sends them to one other
 * worker at a time, and the scheduler sends to a few at a time. The copies therefore spread as a tree, and
 * fast workers send more of them.
 */
export class BroadcastTree {
  readonly #free: Source[] = new Array(COPIES_SENT).fill(null);
  readonly #waiting = new Fifo<(source: Source) => void>();
  #hasFailed = false;

  /**
   * Waits until a sender is free, then calls `give` with it to copy the values to `worker`. `give` resolves
   * to whether `worker` has stored them.
   */
  async inTurn(worker: Address, give: (source: Source) => Promise<boolean>): Promise<boolean> {
    const free = this.#hasFailed ? null : this.#free.pop();
    const source = free !== undefined ? free : await new Promise<Source>((go) => this.#waiting.push(go));
    try {
      const isTaken = await give(source);
      if (isTaken) this.#offer(worker);
      return isTaken;
    } finally {
      this.#offer(source);
    }
  }

  /**
   * Gives up on transfers between workers after one has failed, because each further failure may cost a
   * connect timeout. The scheduler sends all remaining copies itself.
   */
  giveUp(): void {
    this.#hasFailed = true;
    while (this.#waiting.size > 0) this.#offer(null);
  }

  #offer(source: Source): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#free.push(source);
    else next(source);
  }
}

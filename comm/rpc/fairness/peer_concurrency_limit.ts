/**
 * Limits the number of concurrent large responses per peer. A request holds a slot until the peer has read
 * the response, so a peer that sends requests on many connections without reading blocks only itself.
 */

interface Slots {
  active: number;
  readonly waiting: (() => void)[];
}

/** One semaphore per peer. */
export class PeerConcurrencyLimit {
  readonly #width: number;
  readonly #slots = new Map<string, Slots>();

  /** @param width Maximum number of concurrent requests of a peer. */
  constructor(width: number) {
    this.#width = width;
  }

  /**
   * Waits for a free slot for a request of `peer`; disposing of the result releases the slot. Resolves to
   * undefined if `signal` is aborted first.
   */
  async enter(peer: string, signal?: AbortSignal): Promise<Disposable | undefined> {
    const free = this.tryEnter(peer);
    if (free !== undefined || signal?.aborted === true) return free;
    const { waiting } = this.#slot(peer);
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const next = () => resolve(true);
    const onAbort = () => {
      const place = waiting.indexOf(next);
      if (place >= 0) waiting.splice(place, 1);
      resolve(false);
    };
    waiting.push(next);
    signal?.addEventListener("abort", onAbort, { once: true });
    const isMine = await promise;
    signal?.removeEventListener("abort", onAbort);
    return isMine ? this.#turn(peer) : undefined;
  }

  /** Whether a request of `peer` would have to wait. */
  isFull(peer: string): boolean { // hot: per request
    return (this.#slots.get(peer)?.active ?? 0) >= this.#width;
  }

  /** Takes a slot for a request of `peer`; returns undefined if none is free. */
  tryEnter(peer: string): Disposable | undefined {
    const slot = this.#slot(peer);
    if (slot.active >= this.#width) return undefined;
    slot.active++;
    return this.#turn(peer);
  }

  #slot(peer: string): Slots {
    let slot = this.#slots.get(peer);
    if (slot === undefined) this.#slots.set(peer, slot = { active: 0, waiting: [] });
    return slot;
  }

  #turn(peer: string): Disposable {
    let isOver = false;
    return {
      [Symbol.dispose]: () => {
        if (!isOver) this.#leave(peer, this.#slot(peer));
        isOver = true;
      },
    };
  }

  #leave(peer: string, slot: Slots): void {
    const next = slot.waiting.shift();
    if (next !== undefined) return next(); // hand the slot to the next waiting request
    if (--slot.active === 0) this.#slots.delete(peer);
  }
}

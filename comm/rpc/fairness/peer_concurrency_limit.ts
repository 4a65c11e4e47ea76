/**
 * Limits the concurrent large responses per peer, by number or by size. A request holds its slots until the
 * peer has read the response, so a peer that sends requests on many connections without reading blocks only
 * itself.
 */

interface Waiter {
  readonly weight: number;
  admit(): void;
}

interface Slots {
  active: number;
  readonly waiting: Waiter[];
}

/** One semaphore per peer. */
export class PeerConcurrencyLimit {
  readonly #width: number;
  readonly #slots = new Map<string, Slots>();

  /** @param width Number of slots of a peer. */
  constructor(width: number) {
    this.#width = width;
  }

  /**
   * Waits for free slots for a request of `peer`; disposing of the result releases them. Resolves to
   * undefined if `signal` is aborted first.
   *
   * @param weight Number of slots, a positive integer. A request for more than all of them runs alone.
   */
  async enter(peer: string, signal?: AbortSignal, weight = 1): Promise<Disposable | undefined> {
    const free = this.tryEnter(peer, weight);
    if (free !== undefined || signal?.aborted === true) return free;
    const { waiting } = this.#slot(peer);
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const waiter = { weight, admit: () => resolve(true) };
    const onAbort = () => {
      const place = waiting.indexOf(waiter);
      if (place < 0) return;
      waiting.splice(place, 1);
      resolve(false);
      this.#release(peer, 0); // a smaller request behind it may fit
    };
    waiting.push(waiter);
    signal?.addEventListener("abort", onAbort, { once: true });
    const isMine = await promise;
    signal?.removeEventListener("abort", onAbort);
    return isMine ? this.#turn(peer, weight) : undefined;
  }

  /** Whether a request of `peer` would have to wait. */
  isFull(peer: string): boolean { // hot: per request
    return (this.#slots.get(peer)?.active ?? 0) >= this.#width;
  }

  /** Takes slots for a request of `peer`; returns undefined if too few are free. */
  tryEnter(peer: string, weight = 1): Disposable | undefined {
    const slot = this.#slot(peer);
    if (slot.waiting.length > 0 || !this.#fits(slot, weight)) return undefined;
    slot.active += weight;
    return this.#turn(peer, weight);
  }

  #fits({ active }: Slots, weight: number): boolean {
    return active === 0 || active + weight <= this.#width;
  }

  #slot(peer: string): Slots {
    let slot = this.#slots.get(peer);
    if (slot === undefined) this.#slots.set(peer, slot = { active: 0, waiting: [] });
    return slot;
  }

  #turn(peer: string, weight: number): Disposable {
    let isOver = false;
    return {
      [Symbol.dispose]: () => {
        if (!isOver) this.#release(peer, weight);
        isOver = true;
      },
    };
  }

  /** Frees slots, and hands them to the waiting requests in order. */
  #release(peer: string, weight: number): void {
    const slot = this.#slot(peer);
    slot.active -= weight;
    for (let [next] = slot.waiting; next && this.#fits(slot, next.weight); [next] = slot.waiting) {
      slot.waiting.shift();
      slot.active += next.weight;
      next.admit();
    }
    if (slot.active === 0) this.#slots.delete(peer);
  }
}

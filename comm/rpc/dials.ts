/**
 * The links that a pool is opening, by peer.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { Address } from "../../protocol/messages/types/common.ts";

/** Milliseconds without a new link after which the dials to a peer only wait: they hold nothing else up. */
export const HANGS_MS = 1000;

/** A dial that is under way. */
export interface Dial {
  /** Aborted by {@linkcode Dials.abort}. */
  readonly signal: AbortSignal;
  /** Notes that it has brought a link. */
  succeeded(): void;
  /** Notes that it is over, with or without a link. */
  end(): void;
}

/** The dials to one peer, and when the first began or the last succeeded, in milliseconds. */
interface ToPeer {
  readonly controllers: Set<AbortController>;
  movedAt: number;
}

/** The dials of one pool. */
export class Dials {
  readonly #clock: Pick<Clock, "now">;
  readonly #peers = new Map<Address, ToPeer>();
  /** For each dial, a promise of its end. */
  readonly #ends = new Set<Promise<void>>();

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Number of dials that are under way. */
  get size(): number {
    return this.#ends.size;
  }

  /** Notes a new dial. */
  begin(address: Address): Dial {
    const controller = new AbortController();
    const peer = this.#peers.get(address) ?? { controllers: new Set(), movedAt: this.#clock.now() };
    this.#peers.set(address, peer);
    peer.controllers.add(controller);
    const end = Promise.withResolvers<void>();
    this.#ends.add(end.promise);
    return {
      signal: controller.signal,
      succeeded: () => void (peer.movedAt = this.#clock.now()),
      end: () => {
        peer.controllers.delete(controller);
        if (peer.controllers.size === 0) this.#peers.delete(address);
        this.#ends.delete(end.promise);
        end.resolve();
      },
    };
  }

  /** Resolves when the dials that are under way have ended. */
  async ended(): Promise<void> {
    await Promise.all(this.#ends);
  }

  /** Aborts the dials to a peer. */
  abort(address: Address, reason: unknown): void {
    for (const controller of this.#peers.get(address)?.controllers ?? []) controller.abort(reason);
  }

  /** Counts the dials to a peer, and those to others that do not hang. It stops when there are `enough`. */
  beside(address: Address, enough: number): number {
    if (this.#peers.size === 0) return 0;
    const since = this.#clock.now() - HANGS_MS;
    let count = 0;
    for (const [other, { controllers, movedAt }] of this.#peers) {
      if (other === address || movedAt > since) count += controllers.size;
      if (count >= enough) break;
    }
    return count;
  }
}

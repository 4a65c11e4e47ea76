/** Tracks a connection pool's dials in progress, by peer. */

import type { Clock } from "../../internal/async/clock.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";

/**
 * If no dial to a peer has succeeded for this many milliseconds, the dials to that peer count as hung. Hung
 * dials do not count against the limit on concurrent dials to other peers.
 */
export const HANGS_MS = 1000;

/** A dial in progress. */
export interface Dial {
  /** Aborted by {@linkcode PendingDials.abort}. */
  readonly signal: AbortSignal;
  /** Records that the dial produced a connection. */
  succeeded(): void;
  /** Records that the dial has finished, successfully or not. */
  end(): void;
}

/** The dials to one peer, and the time (ms) at which the first one started or the last one succeeded. */
interface ToPeer {
  readonly controllers: Set<AbortController>;
  movedAt: number;
}

/** The dials in progress of one pool. */
export class PendingDials {
  readonly #clock: Pick<Clock, "now">;
  readonly #peers = new Map<Address, ToPeer>();
  /** One promise per dial, which resolves when the dial finishes. */
  readonly #ends = new Set<Promise<void>>();

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Number of dials in progress. */
  get size(): number {
    return this.#ends.size;
  }

  /** Registers a new dial. */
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

  /** Resolves when all current dials have finished. */
  async ended(): Promise<void> {
    await Promise.all(this.#ends);
  }

  /** Aborts the dials to a peer. */
  abort(address: Address, reason: unknown): void {
    for (const controller of this.#peers.get(address)?.controllers ?? []) controller.abort(reason);
  }

  /**
   * Returns the number of dials to `address`, plus the dials to other peers that are not hung. Stops counting
   * once the count reaches `enough`.
   */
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

/**
 * Estimates the network latency between a client and its cluster. At high latency, round trips dominate all
 * other costs, so the client uses more connections.
 */

/**
 * Minimum round-trip time in ms at which a peer counts as distant. For comparison, the first request on a
 * local network takes about 5 ms.
 */
const FAR_MS = 10;

/** Tracks the minimum round-trip time to a peer; longer samples include processing or queueing time. */
export class Latency {
  #roundTripMs: number;

  /** @param roundTripMs Duration of the first request, in milliseconds. */
  constructor(roundTripMs: number) {
    this.#roundTripMs = roundTripMs;
  }

  /** Milliseconds of the shortest round trip. */
  get roundTripMs(): number {
    return this.#roundTripMs;
  }

  /** Whether the peer has high latency. Once false, this stays false. */
  get isFar(): boolean {
    return this.#roundTripMs >= FAR_MS;
  }

  /** Records the duration of a request, in milliseconds. */
  note(milliseconds: number): void {
    this.#roundTripMs = Math.min(this.#roundTripMs, milliseconds);
  }
}

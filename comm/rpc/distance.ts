/**
 * How far a client is from its cluster. From far away, round trips cost more than anything else
 * (`docs/decisions/0118-distant-clients.md`).
 *
 * @module
 */

/** Milliseconds of a round trip from which on a peer is far. A first request nearby takes half of that. */
const FAR_MS = 10;

/** The shortest round trip to a peer so far: longer ones also had work or waiting in them. */
export class Distance {
  #roundTripMs: number;

  /** @param roundTripMs What the first request took. */
  constructor(roundTripMs: number) {
    this.#roundTripMs = roundTripMs;
  }

  /** Milliseconds of the shortest round trip. */
  get roundTripMs(): number {
    return this.#roundTripMs;
  }

  /** Whether the peer is far. Once this is false, it stays so. */
  get isFar(): boolean {
    return this.#roundTripMs >= FAR_MS;
  }

  /** Notes the milliseconds that a request took. */
  note(milliseconds: number): void {
    this.#roundTripMs = Math.min(this.#roundTripMs, milliseconds);
  }
}

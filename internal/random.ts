/** Seeded pseudo-random numbers: a seed gives the same sequence on every machine. */

import { fnv1a } from "./hash.ts";

/** A generator of pseudo-random numbers (mulberry32). */
export class Random {
  #state: number;

  /** Starts the sequence for `seed`. */
  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** Returns a number in [0, 1). */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = this.#state;
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  }

  /** Returns an integer in [0, `limit`). */
  below(limit: number): number {
    return Math.floor(this.next() * limit);
  }

  /** Returns a random element of `items`. */
  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }

  /** Returns true with probability `share`. */
  chance(share: number): boolean {
    return this.next() < share;
  }
}

/** Derives a seed from a name, so that each scheduler, worker or client makes its own repeatable choices. */
export function seedOf(name: string): number {
  return fnv1a(name) >>> 0;
}

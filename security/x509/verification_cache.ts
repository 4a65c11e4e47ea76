/**
 * Caches the successes of slow, deterministic checks such as signature verification, because a peer presents
 * the same certificates on each of its connections.
 */

import { createHash } from "node:crypto";

/** Maximum number of entries per cache: a few for each peer of a large cluster. */
const REMEMBERED_MAX = 10_000;

/** The inputs that have passed one check. Failures are not cached. */
export class VerificationCache {
  readonly #most: number;
  /** SHA-256 of each input, the oldest first. */
  readonly #passed = new Set<string>();

  constructor(most: number = REMEMBERED_MAX) {
    this.#most = most;
  }

  /** Returns the result of `check`, or true without calling it if the same `inputs` have passed before. */
  passes(inputs: readonly Uint8Array[], check: () => boolean): boolean {
    const digest = inputs.map((bytes) => createHash("sha256").update(bytes).digest("base64")).join(" ");
    if (this.#passed.has(digest)) return true;
    if (!check()) return false;
    const [oldest] = this.#passed.add(digest);
    if (oldest !== undefined && this.#passed.size > this.#most) this.#passed.delete(oldest);
    return true;
  }
}

/**
 * Remembers which bytes have passed a slow check that depends on nothing else. A peer shows the same
 * certificates on each of its links (`docs/decisions/0119-signatures-are-checked-once.md`).
 *
 * @module
 */

import { createHash } from "node:crypto";

/** Entries of one check: some for each peer of a large cluster. */
const REMEMBERED_MAX = 10_000;

/** The inputs that have passed one check. Failures are not kept. */
export class PassedChecks {
  readonly #most: number;
  /** SHA-256 of each input, the oldest first. */
  readonly #passed = new Set<string>();

  constructor(most: number = REMEMBERED_MAX) {
    this.#most = most;
  }

  /** Returns what `check` says of `inputs`. It is not called if they have passed before. */
  passes(inputs: readonly Uint8Array[], check: () => boolean): boolean {
    const digest = inputs.map((bytes) => createHash("sha256").update(bytes).digest("base64")).join(" ");
    if (this.#passed.has(digest)) return true;
    if (!check()) return false;
    const [oldest] = this.#passed.add(digest);
    if (oldest !== undefined && this.#passed.size > this.#most) this.#passed.delete(oldest);
    return true;
  }
}

/**
 * Keys of values that are scattered to Dask's own scheduler. It frees a value by other links than it stores
 * one, so a late release would take away a value that has come again under the same key. There, equal values
 * share a key only while the client holds it.
 *
 * @module
 */

import { TextMap } from "../../internal/text_map.ts";
import type { Key } from "../../messages/common.ts";

/** Number of entries up to which none are dropped. */
const FEW = 100;

/** The keys under which a client has stored values, each by the key that was made from the value. */
export class ScatteredKeys {
  readonly #keys = new TextMap<Key, Key>();
  readonly #isHeld: (key: Key) => boolean;
  #limit = FEW;

  /** @param isHeld Whether the client has a Future of a key, and the cluster its value. */
  constructor(isHeld: (key: Key) => boolean) {
    this.#isHeld = isHeld;
  }

  /** Returns the key under which a value is stored, if that is still held. */
  get(hashed: Key): Key | undefined {
    const key = this.#keys.get(hashed);
    return key !== undefined && this.#isHeld(key) ? key : undefined;
  }

  /** Notes under which key a value was stored. */
  set(hashed: Key, key: Key): void {
    this.#keys.set(hashed, key);
    if (this.#keys.size <= this.#limit) return;
    for (const [one, stored] of this.#keys) if (!this.#isHeld(stored)) this.#keys.delete(one);
    this.#limit = Math.max(FEW, 2 * this.#keys.size);
  }
}

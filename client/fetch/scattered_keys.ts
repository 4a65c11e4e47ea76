/**
 * Keys of values that are scattered to Dask's own scheduler. It frees a value by other links than it stores
 * one, so a late release would take away a value that has come again under the same key. Hence a value that
 * the client has released gets a new key there.
 *
 * @module
 */

import { TextMap } from "../../internal/text_map.ts";
import type { Key } from "../../messages/common.ts";

/** Values that are remembered. Earlier ones were most likely released long ago, or are kept to the end. */
const REMEMBERED = 10_000;

/** The keys under which a client has stored values, each by the key that was made from the value. */
export class ScatteredKeys {
  readonly #keys = new TextMap<Key, Key>();

  /** Returns the key under which a value was stored last, if it was. */
  get(hashed: Key): Key | undefined {
    return this.#keys.get(hashed);
  }

  /** Notes under which key a value was stored, or may have been. */
  set(hashed: Key, key: Key): void {
    this.#keys.delete(hashed);
    this.#keys.set(hashed, key);
    if (this.#keys.size > REMEMBERED) this.#keys.delete(this.#keys.keys().next().value as Key);
  }
}

/**
 * Keys in answers to programs. Python's tuples and numbers look as they do there: `('x', 0)`.
 *
 * @module
 */

import type { Address, Key } from "../protocol/messages/types/common.ts";
import { keyText } from "../protocol/msgpack/keys.ts";

/** Returns a key as programs see it. */
export function shownKey(key: Key): Key {
  return keyText(key) as Key;
}

/** Returns what is known by key under the keys that programs see; mostly they are the same. */
export function byShownKey<T>(byKey: Record<Key, T>): Record<Key, T> {
  let isShown = true;
  for (const key in byKey) if (shownKey(key as Key) !== key) isShown = false;
  if (isShown) return byKey;
  return Object.fromEntries(Object.entries(byKey).map(([key, value]) => [keyText(key), value]));
}

/** The same for the keys of each worker. */
export function shownKeys(byWorker: Readonly<Record<Address, readonly Key[]>>): Record<Address, Key[]> {
  return Object.fromEntries(Object.entries(byWorker).map(([address, keys]) => [address, keys.map(shownKey)]));
}

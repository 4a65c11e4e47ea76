/**
 * Converts keys from their wire form to the form that user code sees. Python's tuple and number keys are
 * shown in Python's syntax: `('x', 0)`.
 */

import type { Address, Key } from "../protocol/messages/types/field_validators.ts";
import { keyText } from "../protocol/msgpack/canonical_keys.ts";

/** Returns a key in the form that user code sees. */
export function shownKey(key: Key): Key {
  return keyText(key) as Key;
}

/** Converts the keys of a record for user code. Returns the record itself if none changes, as is usual. */
export function byShownKey<T>(byKey: Record<Key, T>): Record<Key, T> {
  let isShown = true;
  for (const key in byKey) if (shownKey(key as Key) !== key) isShown = false;
  if (isShown) return byKey;
  return Object.fromEntries(Object.entries(byKey).map(([key, value]) => [keyText(key), value]));
}

/** Converts each worker's list of keys for user code. */
export function shownKeys(byWorker: Readonly<Record<Address, readonly Key[]>>): Record<Address, Key[]> {
  return Object.fromEntries(Object.entries(byWorker).map(([address, keys]) => [address, keys.map(shownKey)]));
}

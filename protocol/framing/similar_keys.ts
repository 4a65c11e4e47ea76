/**
 * Finds the keys that somebody means who typed only a part of one: most end with a long random part.
 *
 * @module
 */

import { keyText } from "../msgpack/keys.ts";

/** Number of keys that are returned. */
const FOUND_MAX = 10;
/** Number of keys that are looked at: a scheduler has other work. */
const LOOKED_AT = 100_000;

/** Returns the first keys that begin with `text`; if there are none, the first that contain it. */
export function similarKeys<Key extends string>(keys: Iterable<Key>, text: string): Key[] {
  const [beginning, containing]: [Key[], Key[]] = [[], []];
  let looked = 0;
  for (const key of keys) {
    if (beginning.length === FOUND_MAX || looked++ === LOOKED_AT) break;
    const shown = keyText(key);
    if (shown.startsWith(text)) beginning.push(key);
    else if (containing.length < FOUND_MAX && shown.includes(text)) containing.push(key);
  }
  return beginning.length > 0 ? beginning : containing;
}

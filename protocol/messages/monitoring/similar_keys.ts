/** Finds task keys from a partial key that a user typed. Most keys end in a long random token. */

import { keyText } from "../../msgpack/canonical_keys.ts";

/** Maximum number of keys returned. */
const FOUND_MAX = 10;
/** Maximum number of keys scanned, so that the search doesn't block the scheduler. */
const SCANNED_MAX = 100_000;

/** Returns the first keys that start with `text`; if there are none, the first that contain it. */
export function similarKeys<Key extends string>(keys: Iterable<Key>, text: string): Key[] {
  const [beginning, containing]: [Key[], Key[]] = [[], []];
  let looked = 0;
  for (const key of keys) {
    if (beginning.length === FOUND_MAX || looked++ === SCANNED_MAX) break;
    const shown = keyText(key);
    if (shown.startsWith(text)) beginning.push(key);
    else if (containing.length < FOUND_MAX && shown.includes(text)) containing.push(key);
  }
  return beginning.length > 0 ? beginning : containing;
}

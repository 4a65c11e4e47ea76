/** A fast hash of strings, for spreading keys and for seeds. It is the same in every process. */

/** Returns the FNV-1a hash of a string's UTF-16 code units, as a signed 32-bit integer. */
export function fnv1a(text: string): number { // hot: per row
  let hash = 0x811c9dc5 | 0;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash;
}

/** Limits that bound the time and memory spent on decoding untrusted MessagePack. */

import { DEPTH_MAX } from "./encode.ts";
import type { CompactForms } from "./compact_forms.ts";

/** Limits on a decoded value. Payload headers count towards the limits of their message. */
export interface DecodeLimits {
  /** Maximum nesting of arrays and maps, at most {@linkcode DEPTH_MAX}. */
  readonly depth: number;
  /** Maximum number of values in arrays and maps, including map keys. */
  readonly values: number;
  /** Maximum bytes of one string, because a string is decoded without yielding. */
  readonly stringBytes: number;
  /**
   * Maximum number of numeric keys in one map or set. V8 does not seed the hashes of numbers, so a peer could
   * choose numbers that all collide and make insertion quadratic.
   */
  readonly numericKeys: number;
  /**
   * Maximum number of very long string keys in all maps and sets together. V8 hashes such strings by their
   * length only, so they collide easily.
   */
  readonly longKeys: number;
  /**
   * Maximum number of entries of one map or set. When a map or set grows, V8 copies all of its entries at
   * once, which blocks the event loop.
   */
  readonly mapEntries: number;
  /** Compact forms that the sender may use. Default: none. */
  readonly forms?: CompactForms | undefined;
  /**
   * Whether `decodeInSlices` keeps what JavaScript's types would lose, so that the message encoder writes the
   * same values again: a whole float becomes a `Float`, a map with a key such as `"7"` a `Map`, which keeps
   * its order, and a string its canonical form (`canonical_keys.ts`). Default: false.
   */
  readonly isLossless?: boolean;
  /** Whether the payloads of a message are marked as untrusted. Default: false. */
  readonly isUntrusted?: boolean;
}

/** No limits except on nesting. */
export const NO_LIMITS: DecodeLimits = {
  depth: DEPTH_MAX,
  values: Infinity,
  stringBytes: Infinity,
  numericKeys: Infinity,
  longKeys: Infinity,
  mapEntries: Infinity,
};

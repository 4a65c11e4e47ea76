/**
 * What a value in MessagePack may decode to.
 *
 * @module
 */

import { DEPTH_MAX } from "./msgpack_encode.ts";
import type { ShortForms } from "./short_forms.ts";

/** Limits on a decoded value. Headers of payloads count together with the message that they are in. */
export interface DecodeLimits {
  /** Nesting of arrays and maps, at most {@linkcode DEPTH_MAX}. */
  readonly depth: number;
  /** Number of values in arrays and maps, including keys of maps. */
  readonly values: number;
  /** Bytes of one string. It is decoded in one go. */
  readonly textBytes: number;
  /**
   * Number of numbers in one set, or as keys of one map. V8 does not seed their hashes, so a peer can choose
   * numbers that all collide, and each takes the time of all before it.
   */
  readonly numericKeys: number;
  /** Number of texts in all sets and among all keys that are so long that V8 hashes only their length. */
  readonly longKeys: number;
  /** Number of entries of one map or set. It grows by copying all of them in one go. */
  readonly mapEntries: number;
  /** Length of all texts that are repeated by their numbers. They take this much when they are passed on. */
  readonly repeatedBytes: number;
  /** Short forms that the sender may use. Default: none. */
  readonly forms?: ShortForms | undefined;
}

/** No limits but that of nesting. */
export const NO_LIMITS: DecodeLimits = {
  depth: DEPTH_MAX,
  values: Infinity,
  textBytes: Infinity,
  numericKeys: Infinity,
  longKeys: Infinity,
  mapEntries: Infinity,
  repeatedBytes: Infinity,
};

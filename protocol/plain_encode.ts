/**
 * Writes plain data as MessagePack, so that it is decoded as the same value.
 *
 * @module
 */

import { Slab } from "../internal/slab.ts";
import { Encoder } from "./msgpack_encode.ts";
import { NOT_PLAIN } from "./plain_data.ts";

const plain = new Encoder(true);
/** Its blocks are small, as arguments and results may be kept for long. */
const slab = new Slab(1024);

/**
 * Writes plain data that {@linkcode decodeMsgpack} decodes as the same value. Returns undefined if it is not
 * plain.
 *
 * @param isOwn Whether it is an array that only the caller knows, which needs no check itself.
 */
// hot: per task
export function encodePlain(value: unknown, isOwn = false): Uint8Array<ArrayBuffer> | undefined {
  plain.begin();
  try {
    if (isOwn) plain.items(value as readonly unknown[]);
    else plain.value(value);
  } catch (error) {
    plain.begin(); // forgets the value
    if (error === NOT_PLAIN) return undefined;
    throw error;
  }
  return plain.end(slab);
}

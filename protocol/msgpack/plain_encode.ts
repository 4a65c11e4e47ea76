/**
 * Writes plain data as MessagePack, so that it is decoded as the same value.
 *
 * @module
 */

import { Slab } from "../../internal/v8/slab.ts";
import { Encoder } from "./msgpack_encode.ts";
import { NOT_PLAIN } from "./plain_data.ts";
import { HAS_TABLE, hasTableAtTop } from "./tables.ts";

/** A table may follow what is not plain, such as a date. It is looked for among so many values. */
const LOOKED_VALUES_MAX = 256;

const plain = new Encoder(true);
/** Its blocks are small, as arguments and results may be kept for long. */
const slab = new Slab(1024);

/**
 * Writes plain data that {@linkcode decodeMsgpack} decodes as the same value. Returns undefined if it is not
 * plain.
 *
 * @param isOwn Whether it is an array that only the caller knows, which needs no check itself.
 */
export function encodePlain(value: unknown, isOwn = false): Uint8Array<ArrayBuffer> | undefined {
  return encode(value, isOwn, false) as Uint8Array<ArrayBuffer> | undefined;
}

/** As {@linkcode encodePlain}, but gives up at a list that is better written by columns. */
export function encodeUnlessTable(value: unknown, isOwn = false): Encoded { // hot: per task
  return encode(value, isOwn, true);
}

type Encoded = Uint8Array<ArrayBuffer> | "has table" | undefined;

function encode(value: unknown, isOwn: boolean, stopsAtTables: boolean): Encoded { // hot: per task
  if (stopsAtTables) plain.beginUnlessTable();
  else plain.begin();
  try {
    if (isOwn) plain.items(value as readonly unknown[]);
    else plain.value(value);
  } catch (error) {
    const mayLook = stopsAtTables && plain.values <= LOOKED_VALUES_MAX;
    plain.abandon();
    if (error !== NOT_PLAIN && error !== HAS_TABLE) throw error;
    return error === HAS_TABLE || (mayLook && hasTableAtTop(value)) ? "has table" : undefined;
  }
  return plain.end(slab);
}

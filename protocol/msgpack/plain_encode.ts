/**
 * Encodes plain data (values that round-trip without loss) as MessagePack, and detects values that aren't
 * plain.
 */

import { Slab } from "../../internal/v8/slab.ts";
import { Encoder } from "./encode.ts";
import { NOT_PLAIN } from "./plain_data.ts";
import { HAS_TABLE, hasTableAtTop } from "./columnar_heuristics.ts";

/**
 * If the encoder meets a non-plain value, such as a date, after at most this many values, it checks whether
 * the input contains a table (a long array of similar items) that suits the columnar format.
 */
const SCANNED_VALUES_MAX = 256;

const plain = new Encoder(true);
/**
 * Pooled memory for encoded values. Its blocks are small, because one long-lived argument or result keeps its
 * whole block alive.
 */
const slab = new Slab(1024);

/**
 * Encodes a value so that {@linkcode decodeMsgpack} restores it exactly. Returns undefined if it is not plain
 * data.
 *
 * @param isOwn If true, the value is an array that this package created, so only its items are checked.
 */
export function encodePlain(value: unknown, isOwn = false): Uint8Array<ArrayBuffer> | undefined {
  return encode(value, isOwn, false) as Uint8Array<ArrayBuffer> | undefined;
}

/** Like {@linkcode encodePlain}, but returns `"has table"` at an array that suits the columnar format. */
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
    const mayScan = stopsAtTables && plain.values <= SCANNED_VALUES_MAX;
    plain.abandon();
    if (error !== NOT_PLAIN && error !== HAS_TABLE) throw error;
    return error === HAS_TABLE || (mayScan && hasTableAtTop(value)) ? "has table" : undefined;
  }
  return plain.end(slab);
}

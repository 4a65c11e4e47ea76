/**
 * Encodes facts as the rows of a journal. The key of a row is the fact's id as JSON. Its value is:
 *
 * `u32le length of the JSON | the fact's value as tagged JSON in UTF-8 | the byte arrays in that value`
 *
 * In the JSON, a byte array is its offset after the JSON and its length.
 */

import { messageOf } from "../../internal/errors.ts";
import { type BytesCodec, fromTagged, toTagged } from "../../protocol/values/tagged_json.ts";
import { type Fact, FACT_KINDS, type FactChange } from "../state/model/journal_facts.ts";
import { journalDamaged, journalTooNew } from "./errors.ts";
import type { JournalRow, RowChange } from "./store.ts";

const HEADER_BYTES = 4;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Returns the row that stores or deletes a fact. */
export function encodeChange({ kind, id, value }: FactChange): RowChange {
  return { kind, key: JSON.stringify(id), value: value === null ? null : encodeValue(value) };
}

function encodeValue(value: object): Uint8Array {
  const arrays: Uint8Array[] = [];
  let length = 0;
  const write = (bytes: Uint8Array) => {
    arrays.push(bytes);
    length += bytes.length;
    return [length - bytes.length, bytes.length];
  };
  const json = encoder.encode(JSON.stringify(toTagged(value, { write })));
  const encoded = new Uint8Array(HEADER_BYTES + json.length + length);
  new DataView(encoded.buffer).setUint32(0, json.length, true);
  let offset = HEADER_BYTES;
  for (const bytes of [json, ...arrays]) {
    encoded.set(bytes, offset);
    offset += bytes.length;
  }
  return encoded;
}

/**
 * Returns the facts in the rows of the journal `name`. Their byte arrays are views of the rows.
 *
 * @throws {DistributedError} With code `JOURNAL_DAMAGED`, if a row is no fact, or `JOURNAL_VERSION`, if its
 * kind is unknown: to skip it would lose what a newer release has acknowledged.
 */
export function decodeRows(name: string, rows: readonly JournalRow[]): Fact[] {
  return rows.map(({ kind, key, value }) => {
    if (!FACT_KINDS.has(kind)) {
      throw journalTooNew(name, `it has facts of the kind "${kind}", which this release does not know`);
    }
    try {
      return { kind, id: JSON.parse(key), value: decodeValue(value) } as Fact;
    } catch (cause) {
      throw journalDamaged(name, `its ${kind} ${key} can't be read (${messageOf(cause)})`, { cause });
    }
  });
}

function decodeValue(encoded: Uint8Array): unknown {
  const end = HEADER_BYTES + new DataView(encoded.buffer, encoded.byteOffset).getUint32(0, true);
  const read: BytesCodec["read"] = (place) => {
    const [offset, length] = place as [number, number];
    const bytes = encoded.subarray(end + offset, end + offset + length);
    if (bytes.length !== length) throw new RangeError("a byte array is cut off");
    return bytes;
  };
  return fromTagged(JSON.parse(decoder.decode(encoded.subarray(HEADER_BYTES, end))), { read });
}

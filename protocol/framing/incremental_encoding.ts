/**
 * Encodes large responses in slices, yielding between them so that the event loop isn't blocked. A response
 * can list every task of the cluster.
 */

import { encodePart } from "./message.ts";
import { Written } from "../msgpack/serialized.ts";
import { concatenate } from "../../internal/bytes.ts";

/** Number of items encoded between two yields. A container with more items counts as long. */
const SLICE = 500;

/** A map whose entries are generated lazily, while it is encoded. */
export class Entries {
  /** The name-value pairs. */
  readonly entries: Iterable<readonly [name: string, value: unknown]>;

  /** Wraps `entries`, which may be iterable only once. */
  constructor(entries: Iterable<readonly [name: string, value: unknown]>) {
    this.entries = entries;
  }

  /** Builds the whole map, for in-process connections, which don't encode messages. */
  whole(): Record<string, unknown> {
    return Object.fromEntries(this.entries);
  }
}

/** Whether a response is large enough to need encoding in slices. */
export function isLong(answer: unknown): boolean {
  if (answer instanceof Entries || isLongList(answer)) return true;
  if (!isRecord(answer)) return false;
  let count = 0;
  for (const name in answer) if (++count > SLICE || isLongList(answer[name])) return true;
  return false;
}

/**
 * Encodes a response for which {@linkcode isLong} is true; yields after each slice.
 *
 * @throws {MsgpackError} If a value in it can't be written as MessagePack, or needs a frame of its own.
 */
export function* writeInSlices(answer: unknown): Generator<undefined, Written> {
  const pieces: Uint8Array[] = [];
  const values = yield* write(answer, pieces);
  return new Written(concatenate(pieces), values);
}

/** Encodes a long value and appends the bytes to `pieces`. Returns the number of values encoded. */
function* write(value: unknown, pieces: Uint8Array[]): Generator<undefined, number> {
  const place = pieces.push(NOTHING) - 1; // reserved for the header, once the item count is known
  let count = 0;
  let values = 0;
  if (Array.isArray(value)) {
    for (; count < value.length; count += SLICE) {
      values += add(value.slice(count, count + SLICE), pieces);
      yield;
    }
    pieces[place] = headOf(value.length, 0xdd);
    return values;
  }
  // Collect the entries of a slice in a `Map`. With a plain object, V8 would create a hidden class for each
  // added name.
  const slice = new Map<string, unknown>();
  for (const entry of value instanceof Entries ? value.entries : Object.entries(value as object)) {
    const [name, item] = entry;
    if (item === undefined) continue; // undefined fields are omitted from all messages
    count++;
    if (isLongList(item)) {
      values += add({ [name]: null }, pieces);
      pieces[pieces.length - 1] = pieces.at(-1)?.subarray(0, -1) ?? NOTHING; // drop the null, keep the name
      values += yield* write(item, pieces);
    } else if (slice.set(name, item).size === SLICE) {
      values += add(slice, pieces);
      slice.clear();
      yield;
    }
  }
  values += add(slice, pieces);
  pieces[place] = headOf(count, 0xdf);
  return values;
}

const NOTHING = new Uint8Array(0);

/** Appends the items of a short container, without its header. Returns the number of values encoded. */
function add(container: object, pieces: Uint8Array[]): number {
  const { bytes, values } = encodePart(container);
  const [first = 0] = bytes;
  pieces.push(bytes.subarray(first < 0xa0 ? 1 : 3)); // a slice has fewer than 65,536 items
  return values;
}

function headOf(count: number, code: number): Uint8Array {
  const head = new Uint8Array(5);
  head[0] = code;
  new DataView(head.buffer).setUint32(1, count);
  return head;
}

function isLongList(value: unknown): value is readonly unknown[] {
  return Array.isArray(value) && value.length > SLICE;
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}

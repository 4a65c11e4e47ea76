/**
 * The form in which rows wait between tasks. A *piece* is a byte array of *chunks*. Each chunk has the number
 * of the partition that it goes to, its length, its number of rows, and a serialized batch of them. So the
 * middle stages of a shuffle move rows without decoding them, and the last one decodes a batch at a time.
 */

import { taskMemory } from "../../../runtime/memory/task_memory.ts";
import { bytesText } from "../../../internal/units.ts";
import { concatenate } from "../../../internal/bytes.ts";
import { decodeMsgpack, encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { Serialized, type SerializedHeader } from "../../../protocol/msgpack/serialized.ts";
import { joinSlices, type SlicedFrame } from "../../../protocol/msgpack/sliced_payload.ts";
import { deserializeValue, serializeValue } from "../../../protocol/values/serialize.ts";
import { type PackedPlaces, packPlaces, sliceOf } from "../../formats/common/row_places.ts";
import type { Failures, Piece, Pieces, Skipped } from "./contract.ts";
import { bytesOfPart, type Part, Parts, partsIn } from "./parts.ts";
import { sum } from "../../../internal/sum.ts";

/** Maximum number of rows in a batch that this package makes. */
export const BATCH_ROWS = 1024;

/** Bytes before the content of a chunk: its target, its length and its rows, as 32-bit integers. */
const HEADER_BYTES = 12;

/** What travels with the rows, so that it reaches the client although tasks may run twice. */
export interface Notes {
  readonly skipped?: Skipped;
  readonly failures?: Failures;
  /** A checksum of the failed rows that the piece, or one that it was computed from, may lack. */
  readonly omissions?: number;
}

/** The content of a chunk. */
export interface Batch extends Notes {
  readonly rows: unknown[];
  /** In a shuffle: the key of each row. */
  readonly keys?: unknown[];
  /** In the shuffle of `reduceBy`: whether the totals may count `initial` twice (`neutrality.ts`). */
  readonly isSuspect?: boolean;
  /** Where the rows come from. */
  readonly places?: PackedPlaces;
}

/** A serialized batch, with the partition that it goes to. */
export interface Chunk {
  readonly target: number;
  readonly rows: number;
  readonly bytes: Uint8Array;
}

/**
 * Serializes a value into bytes of its own.
 *
 * @param name Name of the value in errors.
 * @throws {SerializationError} If the value can't be serialized.
 */
export function toBytes(value: unknown, name: string): Uint8Array {
  const { header, frames } = serializeValue(value, name);
  return encodeMsgpack([header, frames]);
}

/** Returns a new copy of the value that {@linkcode toBytes} serialized. */
export function fromBytes(bytes: Uint8Array): unknown {
  const [header, frames] = decodeMsgpack(bytes) as [SerializedHeader, Uint8Array[]];
  return deserializeValue(new Serialized(header, frames.map((frame) => new Uint8Array(frame))));
}

/** Serializes a batch. */
export function chunkOf(batch: Batch, target = 0): Chunk {
  return { target, rows: batch.rows.length, bytes: toBytes(batch, "bag") };
}

/** Serializes any number of rows, with their places. */
export function chunksOfRows(rows: readonly unknown[], target = 0): Chunk[] {
  return Array.from(inBatches(rows), (batch) => {
    const places = packPlaces(batch);
    return chunkOf({ rows: batch, ...places && { places } }, target);
  });
}

/** Yields consecutive parts of an array. */
export function* inBatches(rows: readonly unknown[]): Generator<unknown[]> {
  for (let start = 0; start < rows.length; start += BATCH_ROWS) {
    yield sliceOf(rows, start, start + BATCH_ROWS);
  }
}

/** Concatenates chunks. */
export function pieceOf(chunks: readonly Chunk[]): Piece {
  const frame = frameOf(chunks);
  checkMemory(frame.byteLength);
  return joinSlices(frame, (size) => new Uint8Array(size));
}

/** Returns the piece of some chunks without joining them, so that they are copied only to where they stay. */
function frameOf(chunks: readonly Chunk[]): SlicedFrame {
  return {
    byteLength: sum(chunks, ({ bytes }) => HEADER_BYTES + bytes.length),
    forEachSlice(write) {
      const header = new DataView(new ArrayBuffer(HEADER_BYTES));
      for (const { target, rows, bytes } of chunks) {
        [target, bytes.length, rows].forEach((number, i) => header.setUint32(4 * i, number, true));
        write(new Uint8Array(header.buffer));
        write(bytes);
      }
    },
  };
}

/** Makes a part of a result from chunks. Its size leaves out the notes. */
export function partOf(chunks: readonly Chunk[]): Part {
  const filled = chunks.filter(({ rows }) => rows > 0);
  return {
    frame: frameOf(chunks),
    rows: sum(filled, ({ rows }) => rows),
    bytes: sum(filled, ({ bytes }) => bytes.length),
  };
}

/**
 * Divides chunks into parts by their targets, and keeps their order.
 *
 * @param bounds Part `i` gets the targets from `bounds[i]` up to `bounds[i + 1]`.
 */
export function packParts(chunks: Iterable<Chunk>, bounds: readonly number[]): Parts {
  const byPart = Map.groupBy(chunks, ({ target }) => bounds.findLastIndex((bound) => bound <= target));
  return new Parts(bounds.slice(1).map((_, i) => partOf(byPart.get(i) ?? [])));
}

/** Yields each piece of some inputs. A part is read only when it is its turn. */
export function* eachPiece(inputs: readonly Pieces[]): Generator<Piece> {
  for (const input of inputs) {
    if (input instanceof Uint8Array) yield input;
    else for (const part of partsIn(input).parts) yield bytesOfPart(part);
  }
}

/** Yields the chunks of pieces, as views of them. */
export function* chunksIn(inputs: readonly Pieces[]): Generator<Chunk> {
  for (const piece of eachPiece(inputs)) {
    const view = new DataView(piece.buffer, piece.byteOffset, piece.byteLength);
    for (let at = 0; at < piece.length;) {
      const end = at + HEADER_BYTES + view.getUint32(at + 4, true);
      yield {
        target: view.getUint32(at, true),
        rows: view.getUint32(at + 8, true),
        bytes: piece.subarray(at + HEADER_BYTES, end),
      };
      at = end;
    }
  }
}

/** Yields the chunks of a piece that arrives in parts, each as a piece of its own. */
export async function* piecesIn(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Piece> {
  let [held, size, needed]: [Uint8Array[], number, number] = [[], 0, HEADER_BYTES];
  for await (const part of parts) {
    held.push(part);
    if ((size += part.length) < needed) continue;
    let rest = concatenate(held);
    const lengthOf = () => HEADER_BYTES + new DataView(rest.buffer, rest.byteOffset).getUint32(4, true);
    while (rest.length >= (needed = rest.length < HEADER_BYTES ? HEADER_BYTES : lengthOf())) {
      yield rest.subarray(0, needed);
      rest = rest.subarray(needed);
    }
    [held, size] = [[rest], rest.length];
  }
  if (size > 0) throw new Error("The staged rows of a Bag are incomplete");
}

/**
 * Lets the thread collect its garbage before `nbytes` more are allocated for rows.
 *
 * @throws {RangeError} If the task would get its worker killed.
 */
export function checkMemory(nbytes: number): void {
  taskMemory.check(nbytes, describeRows);
}

function describeRows(heldBytes: number): string {
  return `one partition of its Bag takes ${bytesText(heldBytes)} or more (a key has too many rows; or ` +
    "blockSize is too high; or mapPartitions, persist, cache, rate or timeout keeps a compressed file or a " +
    "row group in one partition)";
}

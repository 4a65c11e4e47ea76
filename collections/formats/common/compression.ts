/** Streaming gzip and zstd. */

import { pipeline, Readable, type Transform } from "node:stream";
import { constants, createGunzip, createGzip, createZstdCompress, createZstdDecompress } from "node:zlib";
import { concatenate } from "../../../internal/bytes.ts";

/** A compression of whole files. */
export type Compression = "gzip" | "zstd";

const OPTIONS = { chunkSize: 256 * 1024 };
const ZSTD_MAGIC = 0xfd2fb528;

/** Compressed data is damaged or incomplete. */
export class DecompressionError extends Error {}

/** Recognizes a compression by the first bytes of a file. */
export function compressionOf(head: Uint8Array): Compression | undefined {
  if (head[0] === 0x1f && head[1] === 0x8b) return "gzip";
  const magic = littleEndian(head.subarray(0, 4));
  return magic === ZSTD_MAGIC || isSkippable(magic) ? "zstd" : undefined;
}

/** Compresses a stream. */
export function compress(chunks: AsyncIterable<Uint8Array>, kind: Compression): AsyncGenerator<Uint8Array> {
  if (kind === "gzip") return through(chunks, createGzip(OPTIONS));
  return through(chunks, createZstdCompress({ ...OPTIONS, params: { [constants.ZSTD_c_checksumFlag]: 1 } }));
}

/**
 * Decompresses a stream, which may be a concatenation of compressed files.
 *
 * @throws {DecompressionError} If the data is damaged or ends early.
 */
export async function* decompress(
  chunks: AsyncIterable<Uint8Array>,
  kind: Compression,
): AsyncGenerator<Uint8Array> {
  if (kind === "gzip") return yield* gunzipped(chunks[Symbol.asyncIterator]());
  // node:zlib silently drops what follows a zstd frame, and accepts a truncated frame. So frames are
  // delimited here, and each gets its own decompressor.
  const input = new ByteReader(chunks[Symbol.asyncIterator]());
  try {
    while (await input.has(1)) {
      const magic = await input.take(4);
      if (isSkippable(littleEndian(magic))) await input.take(littleEndian(await input.take(4)));
      else if (littleEndian(magic) !== ZSTD_MAGIC) throw new DecompressionError("not a zstd frame");
      else yield* through(zstdFrame(magic, input), createZstdDecompress(OPTIONS));
    }
  } finally {
    await input.close();
  }
}

/** node:zlib stops silently at a NUL byte after a member. That is right only if nothing else follows. */
async function* gunzipped(chunks: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  let [length, dataEnd] = [0, 0];
  const next = async () => {
    const result = await chunks.next();
    const chunk: Uint8Array = result.value ?? new Uint8Array();
    const last = chunk.findLastIndex((byte) => byte !== 0);
    if (last >= 0) dataEnd = length + last + 1;
    length += chunk.length;
    return result;
  };
  const codec = createGunzip(OPTIONS);
  try {
    yield* through({ [Symbol.asyncIterator]: () => ({ next }) }, codec);
    while (dataEnd <= codec.bytesWritten && !(await next()).done);
    if (dataEnd > codec.bytesWritten) {
      throw new DecompressionError("more data follows NUL bytes after its end");
    }
  } finally {
    await chunks.return?.();
  }
}

/** Passes on the bytes of one frame (RFC 8878, section 3.1.1). */
async function* zstdFrame(magic: Uint8Array, input: ByteReader): AsyncGenerator<Uint8Array> {
  const descriptor = littleEndian(await input.take(1));
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const sizeBytes = descriptor >> 6 === 0 ? Number(isSingleSegment) : 1 << (descriptor >> 6);
  const dictionaryBytes = (1 << (descriptor & 3)) >> 1;
  const header = await input.take(Number(!isSingleSegment) + dictionaryBytes + sizeBytes);
  yield concatenate([magic, Uint8Array.of(descriptor), header]);
  for (let isLast = false; !isLast;) {
    const blockHeader = await input.take(3);
    const bits = littleEndian(blockHeader);
    const isRepeatedByte = (bits >> 1 & 3) === 1;
    isLast = (bits & 1) === 1;
    const checksumBytes = isLast ? descriptor & 4 : 0;
    yield concatenate([blockHeader, await input.take((isRepeatedByte ? 1 : bits >> 3) + checksumBytes)]);
  }
}

async function* through(chunks: AsyncIterable<Uint8Array>, codec: Transform): AsyncGenerator<Uint8Array> {
  let inputFailure: { error: unknown } | undefined;
  const input = Readable.from(
    async function* () {
      try {
        yield* chunks;
      } catch (error) {
        inputFailure = { error };
      }
    }(),
    { highWaterMark: 1 },
  );
  const closed = new Promise((resolve) => input.once("close", resolve));
  try {
    yield* pipeline(input, codec, () => {}); // the iteration throws the pipeline's error
  } catch (cause) {
    if (inputFailure === undefined) throw new DecompressionError((cause as Error).message, { cause });
  } finally {
    input.destroy();
    await closed;
  }
  if (inputFailure !== undefined) throw inputFailure.error;
}

class ByteReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #held: Uint8Array = new Uint8Array();

  constructor(chunks: AsyncIterator<Uint8Array>) {
    this.#chunks = chunks;
  }

  async has(count: number): Promise<boolean> {
    while (this.#held.length < count) {
      const next = await this.#chunks.next();
      if (next.done) return false;
      this.#held = concatenate([this.#held, next.value]);
    }
    return true;
  }

  async take(count: number): Promise<Uint8Array> {
    if (!await this.has(count)) throw new DecompressionError("unexpected end of file");
    const bytes = this.#held.subarray(0, count);
    this.#held = this.#held.subarray(count);
    return bytes;
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }
}

function isSkippable(magic: number): boolean {
  return magic >>> 4 === 0x184d2a5;
}

function littleEndian(bytes: Uint8Array): number {
  return bytes.reduceRight((value, byte) => value * 256 + byte, 0);
}

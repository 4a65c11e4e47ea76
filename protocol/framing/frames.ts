/**
 * Converts the frames of a message to the bytes sent over a connection, and back (`distributed/comm/tcp.py`).
 *
 * | offset | bytes | meaning (64-bit integers, little-endian) |
 * |---|---|---|
 * | 0 | 8 | bytes of the reader's first bulk read after this field: a hint, on a frame's boundary |
 * | 8 | 8 | number `n` of frames |
 * | 16 | 8·n | length of each frame |
 * | 16 + 8·n | | the frames |
 */

import { Slab } from "../../internal/v8/slab.ts";
import type { MessageLimits } from "./message_limits.ts";

/** A peer's bytes are not a message, or exceed the limits. The connection can't be used any more. */
export class FrameError extends Error {
  /** Class name. */
  override readonly name = "FrameError";
}

/** Limits on the frames of one message. */
export type FrameLimits = Pick<MessageLimits, "bytes" | "frames">;

/**
 * Limits for authenticated peers. A message may be as large as memory allows. This is safe because memory is
 * allocated as the data arrives, so a peer can't exhaust it just by announcing a huge length.
 */
export const defaultLimits: FrameLimits = { frames: 500_000, bytes: 2 ** 40 };

/**
 * Frames of at least this size are not merged with others when written, and don't share memory with others
 * when read.
 */
export const BIG_FRAME_BYTES: number = 64 * 1024;
/** Maximum bytes of a block, the buffer that several small frames of a message are read into. */
const BLOCK_BYTES = 2 ** 20;
/**
 * Maximum bytes allocated for a big frame before its data arrives. This package and Dask split frames into
 * shards of this size, and the OS commits no memory until it is written. The buffer of a longer frame grows
 * by doubling.
 */
const TRUSTED_BYTES = 64 * 2 ** 20;
/** Maximum bytes allocated up front for a *run*: all shards of one frame, read into contiguous memory. */
const TRUSTED_RUN_BYTES = 512 * 2 ** 20;
/**
 * Maximum bytes allocated up front for all shards of one frame (a run) on an outgoing connection. The limit
 * is higher than for incoming connections, because this side controls how many outgoing ones exist, and task
 * results arrive on them.
 */
const OUTGOING_RUN_BYTES = 4 * 2 ** 30;
/**
 * If the shards of one frame (a run) are too large to allocate up front, their contiguous memory is allocated
 * once 1/64 of their bytes have arrived. The shards received until then are copied into it.
 */
const RUN_BYTES_PER_ARRIVED = 64;
/**
 * A socket reads directly into a frame's buffer only if at least this many bytes of the frame are missing.
 */
const DIRECT_BYTES = 64 * 1024;
/** Shards contain whole array elements, so a full shard can be up to this many bytes smaller than 64 MiB. */
const SHARD_SLACK_BYTES = 64;
const HEAD_BYTES = 16;
/** The buffer that all empty frames share, to avoid an allocation for each. */
const NOTHING = new Uint8Array(1);
/** Pooled memory for small messages, which become garbage as soon as they are written. */
const slab = new Slab(16 * 1024);

/**
 * Returns the chunks to write, in order. Small frames are merged; frames of 64 KiB and more are not copied.
 */
export function encodeFrames(frames: readonly Uint8Array[]): Uint8Array[] { // hot: per message
  const count = frames.length;
  const chunks: Uint8Array[] = [];
  let at = HEAD_BYTES + 8 * count;
  let merged = at;
  let i = 0;
  for (; i < count; i++) {
    const size = (frames[i] as Uint8Array).byteLength;
    if (size >= BIG_FRAME_BYTES) break;
    merged += size;
  }
  const head = slab.allocate(merged);
  writeHead(head, frames);
  for (let j = 0; j < i; j++) {
    const frame = frames[j] as Uint8Array;
    head.set(frame, at);
    at += frame.byteLength;
  }
  chunks.push(head);
  while (i < count) {
    const frame = frames[i] as Uint8Array;
    if (frame.byteLength >= BIG_FRAME_BYTES) {
      chunks.push(frame);
      i++;
    } else i = mergeSmall(frames, i, chunks);
  }
  return chunks;
}

/** Merges the small frames from `start` on. Returns the index of the next big frame. */
function mergeSmall(frames: readonly Uint8Array[], start: number, chunks: Uint8Array[]): number {
  let size = 0;
  let end = start;
  for (; end < frames.length; end++) {
    const length = (frames[end] as Uint8Array).byteLength;
    if (length >= BIG_FRAME_BYTES) break;
    size += length;
  }
  if (size === 0) return end;
  const merged = new Uint8Array(size);
  let at = 0;
  for (let i = start; i < end; i++) {
    const frame = frames[i] as Uint8Array;
    merged.set(frame, at);
    at += frame.byteLength;
  }
  chunks.push(merged);
  return end;
}

/**
 * Writes the message header, which includes the number of bytes that the receiver should fetch in its first
 * bulk read. That read ends before the second big buffer, so that a Python peer can free each buffer
 * separately. The shards of one buffer stay in the same read (`distributed/comm/tcp.py`,
 * `_add_frames_header`).
 */
function writeHead(head: Uint8Array, frames: readonly Uint8Array[]): void {
  let firstRead = 8 + 8 * frames.length;
  let big: ArrayBufferLike | undefined;
  let inFirst = true;
  for (let i = 0; i < frames.length; i++) {
    const frame = frames[i] as Uint8Array;
    const size = frame.byteLength;
    setSize(head, HEAD_BYTES + 8 * i, size);
    if (inFirst && size >= BIG_FRAME_BYTES) {
      if (big === undefined) big = frame.buffer;
      else if (big !== frame.buffer) inFirst = false;
    }
    if (inFirst) firstRead += size;
  }
  setSize(head, 0, firstRead);
  setSize(head, 8, frames.length);
}

/** Writes a 64-bit little-endian size into bytes that are already zero. */
function setSize(head: Uint8Array, at: number, size: number): void {
  for (let rest = size, i = at; rest > 0; rest = Math.floor(rest / 256)) head[i++] = rest;
}

/**
 * Allocates zero-filled memory for a big frame.
 *
 * @throws {RangeError} If the allocation fails.
 */
export type FrameMemory = (bytes: number) => Uint8Array;

/** The default allocator: memory that is not shared with other threads. */
const ownMemory: FrameMemory = (bytes) => new Uint8Array(bytes);

/**
 * Parses messages from a connection's byte stream, which arrives in chunks of any size. Add a chunk with
 * `push`, then call `next` until it returns `undefined`.
 *
 * Bytes are copied once, from the chunk to the message's memory; or not at all, if the socket reads them
 * directly into {@linkcode FrameReader.room}. The chunk must not change until {@linkcode FrameReader.next}
 * returns `undefined`.
 */
export class FrameReader {
  /** Size limits. A change takes effect with the next message. */
  limits: FrameLimits;
  readonly #newMemory: FrameMemory;
  readonly #runBytesMax: number;
  #chunk: Uint8Array | undefined = undefined;
  #at = 0;
  /** Collects a message header or a frame length that is split between chunks. */
  #part = new Uint8Array(HEAD_BYTES);
  #partView = new DataView(this.#part.buffer);
  #partLength = 0;
  /** Number of frames of the current message; -1 until its header is read. */
  #count = -1;
  #lengths: number[] = [];
  #total = 0;
  #frames: Uint8Array[] = [];
  /** Memory of the current frame, and the number of bytes that are filled. */
  #frame: Uint8Array | undefined = undefined;
  #filled = 0;
  /** Contiguous memory for the current run (all shards of one frame). */
  #run: Uint8Array | undefined = undefined;
  #runAt = 0;
  /**
   * Number of shards of the current frame that were received before contiguous memory was allocated for it.
   */
  #looseShards = 0;
  /** Memory for small frames of this message. */
  #block: Uint8Array | undefined = undefined;
  #blockAt = 0;
  /** Bytes of small frames for which no memory is allocated yet. */
  #smallBytes = 0;

  /**
   * Creates a reader that is positioned at the start of a message.
   *
   * @param memory Allocator for big frames.
   * @param isOutgoing Whether this side opened the connection.
   */
  constructor(limits: FrameLimits = defaultLimits, memory: FrameMemory = ownMemory, isOutgoing = false) {
    this.#runBytesMax = isOutgoing ? OUTGOING_RUN_BYTES : TRUSTED_RUN_BYTES;
    this.limits = limits;
    this.#newMemory = memory;
  }

  /**
   * The part of the current big frame that is not filled yet, if any. A socket may read directly into it, and
   * then pass those bytes to `push`.
   */
  get room(): Uint8Array | undefined {
    if (this.#frame === undefined || this.#chunk !== undefined) return undefined;
    const room = this.#frame.subarray(this.#filled);
    return room.byteLength < DIRECT_BYTES ? undefined : room;
  }

  /** Whether a message is partly read, and so would be incomplete if the connection closed now. */
  get isInside(): boolean {
    return this.#count >= 0 || this.#partLength > 0 || this.#chunk !== undefined;
  }

  /** Adds received bytes. The unread rest of an earlier chunk is parsed first. */
  push(chunk: Uint8Array): void {
    if (chunk.byteLength === 0) return;
    const rest = this.#chunk?.subarray(this.#at);
    this.#at = 0;
    if (rest === undefined) {
      this.#chunk = chunk;
      return;
    }
    const both = new Uint8Array(rest.byteLength + chunk.byteLength);
    both.set(rest);
    both.set(chunk, rest.byteLength);
    this.#chunk = both;
  }

  /**
   * Returns the frames of the next message; undefined if more bytes are needed.
   *
   * @throws {FrameError} If the peer exceeds a limit. No more messages can be read then.
   */
  next(): Uint8Array[] | undefined { // hot: per message
    while (this.#chunk !== undefined) {
      if (this.#count < 0) {
        const whole = this.#wholeMessage();
        if (whole !== undefined) return whole;
        if (!this.#fillPart(HEAD_BYTES)) return undefined;
        this.#count = this.#checkCount(size64(this.#partView, 8));
      } else if (this.#lengths.length < this.#count) {
        if (!this.#fillPart(8)) return undefined;
        this.#addLength(size64(this.#partView, 0));
      } else if (this.#frames.length < this.#count) {
        if (!this.#fillFrame(this.#lengths[this.#frames.length] as number)) return undefined;
      }
      if (this.#count >= 0 && this.#frames.length === this.#count) return this.#finish();
    }
    return undefined;
  }

  /** Fast path: a small message that is complete in the chunk. */
  #wholeMessage(): Uint8Array[] | undefined {
    const chunk = this.#chunk as Uint8Array;
    const lengths = this.#at + HEAD_BYTES;
    if (this.#partLength > 0 || chunk.byteLength < lengths) return undefined;
    const count = this.#checkCount(sizeIn(chunk, lengths - 8));
    const start = lengths + 8 * count;
    if (start > chunk.byteLength) return undefined;
    let bytes = 0;
    for (let i = 0; i < count; i++) {
      const length = sizeIn(chunk, lengths + 8 * i);
      if (length >= BIG_FRAME_BYTES) return undefined;
      bytes += length;
    }
    this.#checkTotal(bytes);
    if (start + bytes > chunk.byteLength || bytes > BLOCK_BYTES) return undefined;
    const copy = new Uint8Array(new Uint8Array(chunk.buffer, chunk.byteOffset + start, bytes));
    const frames: Uint8Array[] = [];
    let at = 0;
    for (let i = 0; i < count; i++) {
      const end = at + sizeIn(chunk, lengths + 8 * i);
      frames.push(count === 1 ? copy : copy.subarray(at, end));
      at = end;
    }
    this.#advance(start + bytes - this.#at);
    return frames;
  }

  #checkCount(count: number): number {
    if (count <= this.limits.frames) return count;
    throw new FrameError(
      `Cannot read a message of ${count} frames: at most ${this.limits.frames} are allowed here ` +
        `(is the peer a Dask process, and do both ends agree on whether to use TLS?)`,
    );
  }

  #checkTotal(bytes: number): void {
    if (bytes <= this.limits.bytes) return;
    throw new FrameError(
      `Cannot read a message of ${bytes} bytes or more: at most ${this.limits.bytes} are allowed here`,
    );
  }

  /** Copies bytes from the chunk into `#part`. Returns true once it holds `size` bytes. */
  #fillPart(size: number): boolean {
    const chunk = this.#chunk as Uint8Array;
    const take = Math.min(size - this.#partLength, chunk.byteLength - this.#at);
    this.#part.set(chunk.subarray(this.#at, this.#at + take), this.#partLength);
    this.#partLength += take;
    this.#advance(take);
    if (this.#partLength < size) return false;
    this.#partLength = 0;
    return true;
  }

  #addLength(length: number): void {
    this.#total += length;
    this.#checkTotal(this.#total);
    this.#lengths.push(length);
    if (length < BIG_FRAME_BYTES) this.#smallBytes += length;
    if (this.#lengths.length === this.#count) this.#addEmpty();
  }

  /** Appends the empty frames that come next, which need no bytes. */
  #addEmpty(): void {
    while (this.#lengths[this.#frames.length] === 0) this.#frames.push(NOTHING.subarray(1));
  }

  #fillFrame(length: number): boolean {
    const chunk = this.#chunk as Uint8Array;
    let frame = this.#frame ?? this.#memory(length);
    const take = Math.min(length - this.#filled, chunk.byteLength - this.#at);
    if (this.#filled + take > frame.byteLength) frame = this.#grown(frame, take, length);
    // No copy is needed if the socket read directly into the frame.
    if (chunk.buffer !== frame.buffer) frame.set(chunk.subarray(this.#at, this.#at + take), this.#filled);
    this.#frame = frame;
    this.#filled += take;
    this.#advance(take);
    if (this.#filled < length) return false;
    this.#frames.push(frame);
    this.#frame = undefined;
    this.#filled = 0;
    this.#addEmpty();
    return true;
  }

  /** Returns memory for a frame whose first byte has arrived. */
  #memory(length: number): Uint8Array {
    if (length >= BIG_FRAME_BYTES) {
      return this.#shardMemory(length) ?? allocate(Math.min(length, TRUSTED_BYTES), this.#newMemory);
    }
    if (this.#block === undefined || this.#blockAt + length > this.#block.byteLength) {
      this.#block = allocate(Math.max(length, Math.min(this.#smallBytes, BLOCK_BYTES)));
      this.#blockAt = 0;
    }
    const memory = this.#block.subarray(this.#blockAt, this.#blockAt + length);
    this.#blockAt += length;
    this.#smallBytes -= length;
    return memory;
  }

  /**
   * Returns memory for a frame that is one of several shards. The shards are contiguous, so joining them
   * needs no copy.
   */
  #shardMemory(length: number): Uint8Array | undefined {
    const run = this.#run ?? this.#startRun(length);
    if (run === undefined) return undefined;
    const memory = run.subarray(this.#runAt, this.#runAt + length);
    this.#runAt += length;
    this.#run = this.#runAt === run.byteLength ? undefined : run;
    return memory;
  }

  /**
   * Allocates contiguous memory for all shards of the current frame, and copies the shards received so far
   * into it. Returns undefined if the frame has only one shard, or too few of its bytes have arrived.
   */
  #startRun(length: number): Uint8Array | undefined {
    const first = this.#frames.length - this.#looseShards;
    const loose = this.#frames.slice(first);
    const arrived = loose.reduce((sum, shard) => sum + shard.byteLength, 0);
    const rest = this.#runBytes();
    const total = arrived + rest;
    this.#looseShards = 0;
    if (total === length) return undefined;
    if (total > Math.max(this.#runBytesMax, RUN_BYTES_PER_ARRIVED * arrived)) {
      if (rest > length) this.#looseShards = loose.length + 1;
      return undefined;
    }
    const run = allocate(total, this.#newMemory);
    this.#runAt = 0;
    for (const [index, shard] of loose.entries()) {
      run.set(shard, this.#runAt);
      this.#frames[first + index] = run.subarray(this.#runAt, this.#runAt += shard.byteLength);
    }
    return run;
  }

  /**
   * Returns the total bytes of the current frame and the shards that continue it. All shards but the last are
   * full.
   */
  #runBytes(): number {
    let index = this.#frames.length;
    let total = this.#lengths[index] ?? 0;
    while (isFullShard(this.#lengths[index]) && (this.#lengths[index + 1] ?? 0) >= BIG_FRAME_BYTES) {
      total += this.#lengths[++index] ?? 0;
    }
    return total;
  }

  #grown(frame: Uint8Array, more: number, length: number): Uint8Array {
    const size = Math.min(length, Math.max(2 * frame.byteLength, this.#filled + more));
    const larger = allocate(size, this.#newMemory);
    larger.set(frame.subarray(0, this.#filled));
    return larger;
  }

  #advance(bytes: number): void {
    this.#at += bytes;
    if (this.#at === this.#chunk?.byteLength) {
      this.#chunk = undefined;
      this.#at = 0;
    }
  }

  #finish(): Uint8Array[] {
    const frames = this.#frames;
    this.#count = -1;
    this.#lengths = [];
    this.#total = 0;
    this.#frames = [];
    this.#run = undefined;
    this.#block = undefined;
    this.#blockAt = 0;
    this.#smallBytes = 0;
    return frames;
  }
}

/** Whether a frame has the length of a full shard: 64 MiB, rounded down to whole array elements. */
function isFullShard(length: number | undefined): boolean {
  const missing = TRUSTED_BYTES - (length ?? 0);
  return missing >= 0 && missing < SHARD_SLACK_BYTES;
}

/** Reads a 64-bit size. Beyond 2^53 it is inexact, but larger than every limit anyway. */
function size64(view: DataView, at: number): number {
  return view.getUint32(at + 4, true) * 0x100000000 + view.getUint32(at, true);
}

/** Like {@linkcode size64}, without a `DataView`: creating one costs more than reading a few sizes. */
function sizeIn(bytes: Uint8Array, at: number): number { // hot: per message
  let size = 0;
  for (let i = at + 7; i >= at; i--) size = size * 256 + (bytes[i] as number);
  return size;
}

function allocate(bytes: number, memory = ownMemory): Uint8Array {
  try {
    return memory(bytes);
  } catch (cause) {
    throw new FrameError(`Cannot read a message: no memory for a frame of ${bytes} bytes`, { cause });
  }
}

/**
 * Writes and reads spill files, in a directory private to this worker (`distributed/spill.py`).
 *
 * Results share a file of about 32 MiB, because a file per small result costs more than the result. A file is
 * deleted with its last live result. Offsets, headers and checksums stay in memory, so the files last only as
 * long as their worker.
 */

import { crc32 } from "node:zlib";
import { getLogger } from "../../runtime/config/logging.ts";
import { messageOf } from "../../internal/errors.ts";
import { sharedMemory } from "../../internal/v8/shared_memory.ts";
import { pauseIfBusy } from "../../internal/async/event_loop_yield.ts";
import { COMPRESS_MIN_BYTES } from "../../protocol/framing/compression.ts";
import { BIG_FRAME_BYTES } from "../../protocol/framing/frames.ts";
import { lz4DecompressInto } from "../../protocol/framing/lz4.ts";
import { Serialized, type SerializedHeader } from "../../protocol/msgpack/serialized.ts";
import { compressForDisk, type SpillCompression } from "./spill_compression.ts";
import { makeWorkFolder, type WorkFolder } from "./scratch_directory.ts";
import { type PartRange, PARTS_SERIALIZER, selectRange } from "../../protocol/values/parts.ts";

const logger = getLogger("distributed.worker.memory");

/** Bytes written, read or checksummed in one step, so that the event loop can run in between. */
const SLICE = 4 << 20;
/** Bytes compressed in one step, which takes a few milliseconds. */
const COMPRESSED_SLICE = 1 << 20;

/** Size of the write buffer that coalesces small slices. */
const WRITE_BUFFER_BYTES = 1 << 20;
/** Larger slices bypass the write buffer, because copying them costs more than a separate write. */
const BUFFERED_SLICE_MAX = WRITE_BUFFER_BYTES / 2;

/** Options for reading a spilled result. */
export interface ReadOptions {
  /** The read allocates no memory until this promise settles. */
  readonly room?: Promise<void> | undefined;
  /** Allocates the shared memory for large frames. Default: new memory. */
  readonly memory?: { memoryFor(nbytes: number): Uint8Array } | undefined;
}

/** A result on disk, or a range of its parts. */
export interface Readable {
  /** Total uncompressed size of the result's frames. */
  readonly nbytes: number;
  /**
   * Reads the result into memory.
   *
   * @throws {Error} If the file cannot be read, or fails its checksum.
   */
  read(options?: ReadOptions): Promise<Serialized>;
}

/** A result on disk. */
export interface Spilled extends Readable {
  /** Returns a range of its parts; all of it, if it is not in parts. */
  range(range: PartRange): Readable;
  /** Releases the result's space on disk. Reads in progress still complete. */
  free(): void;
}

/** The location of a result in its file. Files contain only frame slices, with no metadata. */
interface Extent {
  readonly offset: number;
  /** CRC-32 of all frames. */
  readonly sum: number;
  /**
   * Size of each slice on disk. A slice is compressed if this size is less than its size in memory. Undefined
   * if no slice is compressed.
   */
  readonly sizes: readonly number[] | undefined;
}

/** Writes batches of results, one file per batch. A file is deleted when its last result is freed. */
export class SpillFolder implements AsyncDisposable {
  /** Path of the directory. */
  readonly path: string;
  readonly #folder: WorkFolder;
  #compression: SpillCompression;
  readonly #removals = new Set<Promise<void>>();
  #files = 0;
  #nbytes = 0;

  private constructor(folder: WorkFolder, compression: SpillCompression) {
    this.#compression = compression;
    this.path = folder.path;
    this.#folder = folder;
  }

  /**
   * Creates a folder within `parent`.
   *
   * @param compression Which results are compressed.
   * @throws {Deno.errors.NotCapable} Without permission to write there.
   */
  static async create(parent: string, compression: SpillCompression = null): Promise<SpillFolder> {
    return new SpillFolder(await makeWorkFolder(parent), compression);
  }

  /** Total size of all files, in bytes. */
  get nbytes(): number {
    return this.#nbytes;
  }

  /** Writes results to one file. Either all of them are written, or none. */
  async write(values: readonly Serialized[]): Promise<Spilled[]> {
    // Each part gets its own place and checksum, so that it can be read without the others.
    const isInParts = ({ header, frames }: Serialized) =>
      header["serializer"] === PARTS_SERIALIZER && frames.length > 1;
    const units = values.flatMap((value) =>
      isInParts(value) ? value.frames.map((frame) => new Serialized(value.header, [frame])) : value
    );
    const written = await this.#write(units);
    let next = 0;
    return values.map((value) =>
      isInParts(value)
        ? new SpilledParts(value.header, written.slice(next, next += value.frames.length))
        : written[next++] as Spilled
    );
  }

  async #write(values: readonly Serialized[]): Promise<Spilled[]> {
    const path = `${this.path}/${this.#files++}`;
    const extents: Extent[] = [];
    let end = 0;
    try {
      using file = await Deno.open(path, { createNew: true, write: true, mode: 0o600 });
      const buffer = new WriteBuffer(file);
      for (const { frames, nbytes } of values) {
        const compression = nbytes < COMPRESS_MIN_BYTES ? null : this.#compression;
        const offset = end;
        const sizes: number[] = [];
        let sum = 0;
        for (const slice of slicesOf(frames, compression === null ? SLICE : COMPRESSED_SLICE)) {
          sum = crc32(slice, sum);
          const bytes = compressForDisk(slice, compression) ?? slice;
          sizes.push(bytes.length);
          end += bytes.length;
          if (!buffer.add(bytes)) await buffer.write(bytes);
          if (compression !== null) await pauseIfBusy("go on");
        }
        // Copy `sizes`, because an array grown by `push` retains spare capacity.
        extents.push({ offset, sum, sizes: end - offset < nbytes ? sizes.slice() : undefined });
      }
      await buffer.write();
    } catch (error) {
      if (this.#compression === "auto") this.#compression = "lz4"; // the disk may be full
      await Deno.remove(path).catch(() => {}); // the write error is the one to report
      throw error;
    }
    this.#nbytes += end;
    const file = this.#fileOf(path, values.length, end);
    return values.map((value, i) => new SpilledResult(file, value, extents[i] as Extent));
  }

  /**
   * Creates the record of a spill file. This is a separate method so that its callback does not keep the
   * local variables of `write` alive.
   */
  #fileOf(path: string, results: number, nbytes: number): SpillFile {
    return new SpillFile(path, results, () => this.#remove(path, nbytes));
  }

  #remove(path: string, nbytes: number): void {
    this.#nbytes -= nbytes;
    const removal = Deno.remove(path)
      .catch((error) => logger.warning(`Cannot remove "${path}": ${messageOf(error)}`))
      .finally(() => this.#removals.delete(removal));
    this.#removals.add(removal);
  }

  /** Deletes the directory and its contents. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#removals);
    await this.#folder[Symbol.asyncDispose]();
  }
}

function* slicesOf(frames: readonly Uint8Array[], size: number): Generator<Uint8Array, void, undefined> {
  for (const frame of frames) {
    for (let from = 0; from < frame.length; from += size) yield frame.subarray(from, from + size);
  }
}

/** Coalesces small slices, because each write call has a high fixed cost. */
export class WriteBuffer {
  readonly #file: Writer;
  #bytes: Uint8Array | undefined;
  #used = 0;

  constructor(file: Writer) {
    this.#file = file;
  }

  /** Copies a small slice into the buffer. Returns false if it is too large or does not fit. */
  add(slice: Uint8Array): boolean {
    if (slice.byteLength > Math.min(WRITE_BUFFER_BYTES - this.#used, BUFFERED_SLICE_MAX)) return false;
    (this.#bytes ??= new Uint8Array(WRITE_BUFFER_BYTES)).set(slice, this.#used);
    this.#used += slice.byteLength;
    return true;
  }

  /** Flushes the buffer, then buffers or writes `slice`. */
  async write(slice?: Uint8Array): Promise<void> {
    if (this.#bytes !== undefined) await writeAll(this.#file, this.#bytes.subarray(0, this.#used));
    this.#used = 0;
    if (slice !== undefined && !this.add(slice)) await writeAll(this.#file, slice);
  }
}

/** The part of `Deno.FsFile` that writes. Programs on Node check these types without those of Deno. */
interface Writer {
  write(bytes: Uint8Array): Promise<number>;
}

async function writeAll(file: Writer, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.byteLength;) done += await file.write(bytes.subarray(done));
}

/** A result in a spill file. There can be very many, so a small result needs only this one object. */
class SpilledResult implements Spilled, Extent {
  readonly #file: SpillFile;
  readonly #header: SerializedHeader;
  /** Length of each frame; undefined if there is only one. */
  readonly #lengths: readonly number[] | undefined;
  readonly nbytes: number;
  readonly offset: number;
  readonly sum: number;
  readonly sizes: Extent["sizes"];

  constructor(file: SpillFile, { header, frames, nbytes }: Serialized, { offset, sum, sizes }: Extent) {
    this.#file = file;
    this.#header = header;
    this.#lengths = frames.length === 1 ? undefined : frames.map(({ byteLength }) => byteLength);
    this.nbytes = nbytes;
    this.offset = offset;
    this.sum = sum;
    this.sizes = sizes;
  }

  read({ room, memory = { memoryFor: sharedMemory } }: ReadOptions = {}): Promise<Serialized> {
    return this.#file.read(room, async (file) => {
      // Large frames use shared memory, so that tasks can read them without a copy.
      const frames = (this.#lengths ?? [this.nbytes])
        .map((length) => length >= BIG_FRAME_BYTES ? memory.memoryFor(length) : new Uint8Array(length));
      await readFrames(file, this, frames);
      return new Serialized(this.#header, frames);
    });
  }

  range(): Readable {
    return this;
  }

  free(): void {
    this.#file.free();
  }
}

/** A result in parts, or a range of it, whose frames are spilled one by one. */
class SpilledParts implements Spilled {
  readonly #header: SerializedHeader;
  readonly #frames: readonly Spilled[];
  readonly nbytes: number;

  constructor(header: SerializedHeader, frames: readonly Spilled[]) {
    this.#header = header;
    this.#frames = frames;
    this.nbytes = frames.reduce((total, { nbytes }) => total + nbytes, 0);
  }

  async read(options?: ReadOptions): Promise<Serialized> {
    const read = await Promise.all(this.#frames.map((frame) => frame.read(options)));
    return new Serialized(this.#header, read.flatMap(({ frames }) => frames));
  }

  range(range: PartRange): Readable {
    const found = selectRange(this.#header, range);
    return found === undefined
      ? this
      : new SpilledParts(found.header, this.#frames.slice(found.from, found.to));
  }

  free(): void {
    for (const frame of this.#frames) frame.free();
  }
}

/** A reference-counted spill file. */
class SpillFile {
  readonly #path: string;
  readonly #onUnused: () => void;
  /** Reference count: live results plus reads in progress. */
  #uses: number;
  /** Number of queued or running reads. `#last` is the tail of their queue. */
  #reads = 0;
  #last: Promise<unknown> = Promise.resolve();
  /** The file handle, open only while there are reads. */
  #handle: Deno.FsFile | undefined;

  constructor(path: string, results: number, onUnused: () => void) {
    this.#path = path;
    this.#uses = results;
    this.#onUnused = onUnused;
  }

  free(): void {
    if (--this.#uses === 0) this.#onUnused();
  }

  /** Queues a read. Reads run sequentially on one handle, which is closed after the last one. */
  async read<T>(room: Promise<void> | undefined, from: (file: Deno.FsFile) => Promise<T>): Promise<T> {
    this.#uses++;
    this.#reads++;
    const reading = this.#last.then(() => room).then(() => this.#read(from));
    this.#last = reading.then(() => {}, () => {}); // discard the value, or the file object would retain it
    try {
      return await reading;
    } catch (error) {
      throw new Error(`Cannot read results from "${this.#path}": ${messageOf(error)}`, { cause: error });
    } finally {
      this.free();
    }
  }

  async #read<T>(from: (file: Deno.FsFile) => Promise<T>): Promise<T> {
    try {
      // Reads from the page cache complete immediately, so yield to avoid starving the event loop.
      await pauseIfBusy("go on");
      return await from(this.#handle ??= await Deno.open(this.#path));
    } finally {
      if (--this.#reads === 0) {
        this.#handle?.close();
        this.#handle = undefined;
      }
    }
  }
}

/** Reads a result into `frames`, which must have the original lengths, and verifies its checksum. */
async function readFrames(file: Deno.FsFile, extent: Extent, frames: readonly Uint8Array[]): Promise<void> {
  file.seekSync(extent.offset, Deno.SeekMode.Start); // seeking does no disk I/O
  const sizes = extent.sizes?.values();
  let sum = 0;
  for (const slice of slicesOf(frames, sizes === undefined ? SLICE : COMPRESSED_SLICE)) {
    const size = sizes?.next().value ?? slice.length;
    const bytes = size < slice.length ? new Uint8Array(size) : slice;
    await fill(file, bytes);
    if (bytes !== slice) lz4DecompressInto(bytes, slice);
    sum = crc32(slice, sum);
  }
  if (sum !== extent.sum) throw new Error("the spill file's checksum does not match");
}

async function fill(file: Deno.FsFile, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.byteLength;) {
    const count = await file.read(bytes.subarray(done));
    if (count === null) throw new Error("the spill file is too short");
    done += count;
  }
}

/**
 * Results on disk, in a folder of this worker alone (`distributed/spill.py`).
 *
 * @module
 */

import { crc32 } from "node:zlib";
import { getLogger } from "../../runtime/config/logging.ts";
import { messageOf } from "../../internal/errors.ts";
import { sharedMemory } from "../../internal/v8/shared_memory.ts";
import { pauseIfBusy } from "../../internal/async/turns.ts";
import { COMPRESS_MIN_BYTES } from "../../protocol/framing/compression.ts";
import { BIG_FRAME_BYTES } from "../../protocol/framing/frames.ts";
import { lz4DecompressInto } from "../../protocol/framing/lz4.ts";
import { Serialized, type SerializedHeader } from "../../protocol/msgpack/serialized.ts";
import { compressForDisk, type SpillCompression } from "./spill_compression.ts";
import { makeWorkFolder, type WorkFolder } from "./work_space.ts";

const logger = getLogger("distributed.worker.memory");

/** Bytes that are written, read and summed at once, so that others have their turn in between. */
const SLICE = 4 << 20;
/** Bytes that are compressed at once, which takes a few milliseconds. */
const COMPRESSED_SLICE = 1 << 20;

/** Bytes that small results are gathered to before they are written. */
const GATHERED = 1 << 20;
/** To copy more bytes takes longer than a write of their own. */
const GATHERED_SLICE_MAX = GATHERED / 2;

/** How a result is read. */
export interface ReadOptions {
  /** It takes no memory before this has settled. */
  readonly room?: Promise<void> | undefined;
  /** Gives the shared memory for large frames. Default: it is new. */
  readonly memory?: { memoryFor(nbytes: number): Uint8Array } | undefined;
}

/** A result on disk. */
export interface Spilled {
  /** Bytes of its frames. */
  readonly nbytes: number;
  /**
   * Reads it.
   *
   * @throws {Error} If the file can't be read, or was changed.
   */
  read(options?: ReadOptions): Promise<Serialized>;
  /** Gives up its place. Whoever reads it gets it nevertheless. */
  free(): void;
}

/** Where a result is in its file. The file has nothing but the slices of frames. */
interface Extent {
  readonly offset: number;
  /** CRC-32 of all frames. */
  readonly sum: number;
  /** Bytes of each slice on disk. One that is shorter than in memory is compressed. Undefined if none is. */
  readonly sizes: readonly number[] | undefined;
}

/** Writes results to files, several to one. A file is removed with its last result. */
export class SpillFolder implements AsyncDisposable {
  /** Its path. */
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

  /** Bytes of all files. */
  get nbytes(): number {
    return this.#nbytes;
  }

  /** Writes results to one file. Either all of them are written, or none. */
  async write(values: readonly Serialized[]): Promise<Spilled[]> {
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
        // Copied, as a list that grew by `push` keeps unused room.
        extents.push({ offset, sum, sizes: end - offset < nbytes ? sizes.slice() : undefined });
      }
      await buffer.write();
    } catch (error) {
      if (this.#compression === "auto") this.#compression = "lz4"; // the disk may be full
      await Deno.remove(path).catch(() => {}); // what matters is why it could not be written
      throw error;
    }
    this.#nbytes += end;
    const file = this.#fileOf(path, values.length, end);
    return values.map((value, i) => new SpilledResult(file, value, extents[i] as Extent));
  }

  /** Apart from `write`, whose variables its callback would keep. */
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

  /** Removes the folder with all that is in it. */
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

/** Gathers small slices, as each write takes the time of many of them. */
class WriteBuffer {
  readonly #file: Deno.FsFile;
  #bytes: Uint8Array | undefined;
  #used = 0;

  constructor(file: Deno.FsFile) {
    this.#file = file;
  }

  /** Takes a copy of a slice, if it is small, and there is room for it. */
  add(slice: Uint8Array): boolean {
    if (slice.byteLength > Math.min(GATHERED - this.#used, GATHERED_SLICE_MAX)) return false;
    (this.#bytes ??= new Uint8Array(GATHERED)).set(slice, this.#used);
    this.#used += slice.byteLength;
    return true;
  }

  /** Writes what was gathered, and `slice` after that. */
  async write(slice?: Uint8Array): Promise<void> {
    if (this.#bytes !== undefined) await writeAll(this.#file, this.#bytes.subarray(0, this.#used));
    this.#used = 0;
    if (slice !== undefined && !this.add(slice)) await writeAll(this.#file, slice);
  }
}

async function writeAll(file: Deno.FsFile, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.byteLength;) done += await file.write(bytes.subarray(done));
}

/** A result in a file. There can be very many, so a small one is only one object. */
class SpilledResult implements Spilled, Extent {
  readonly #file: SpillFile;
  readonly #header: SerializedHeader;
  /** Bytes of each frame, if there are several. */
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
      // Shared, or each task that takes it would need a copy.
      const frames = (this.#lengths ?? [this.nbytes])
        .map((length) => length >= BIG_FRAME_BYTES ? memory.memoryFor(length) : new Uint8Array(length));
      await readFrames(file, this, frames);
      return new Serialized(this.#header, frames);
    });
  }

  free(): void {
    this.#file.free();
  }
}

/** A file with several results. */
class SpillFile {
  readonly #path: string;
  readonly #onUnused: () => void;
  /** Number of results that are needed, and of those that are being read. */
  #uses: number;
  /** Number of reads that wait or go on, and the last of them. */
  #reads = 0;
  #last: Promise<unknown> = Promise.resolve();
  /** Open while there are reads. */
  #handle: Deno.FsFile | undefined;

  constructor(path: string, results: number, onUnused: () => void) {
    this.#path = path;
    this.#uses = results;
    this.#onUnused = onUnused;
  }

  free(): void {
    if (--this.#uses === 0) this.#onUnused();
  }

  /** Reads go one after the other, by one handle, which is closed behind the last of them. */
  async read<T>(room: Promise<void> | undefined, from: (file: Deno.FsFile) => Promise<T>): Promise<T> {
    this.#uses++;
    this.#reads++;
    const reading = this.#last.then(() => room).then(() => this.#read(from));
    this.#last = reading.then(() => {}, () => {}); // without the bytes, which would stay as long as the file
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
      // What the system has in memory is there at once, so that reads would keep all else waiting.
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

/** Overwrites frames that have the lengths of those in the file. */
async function readFrames(file: Deno.FsFile, extent: Extent, frames: readonly Uint8Array[]): Promise<void> {
  file.seekSync(extent.offset, Deno.SeekMode.Start); // it does not wait for the disk
  const sizes = extent.sizes?.values();
  let sum = 0;
  for (const slice of slicesOf(frames, sizes === undefined ? SLICE : COMPRESSED_SLICE)) {
    const size = sizes?.next().value ?? slice.length;
    const bytes = size < slice.length ? new Uint8Array(size) : slice;
    await fill(file, bytes);
    if (bytes !== slice) lz4DecompressInto(bytes, slice);
    sum = crc32(slice, sum);
  }
  if (sum !== extent.sum) throw new Error("its content has changed");
}

async function fill(file: Deno.FsFile, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.byteLength;) {
    const count = await file.read(bytes.subarray(done));
    if (count === null) throw new Error("it is too short");
    done += count;
  }
}

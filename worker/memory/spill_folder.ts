/**
 * Results on disk, in a folder of this worker alone (`distributed/spill.py`).
 *
 * @module
 */

import { crc32 } from "node:zlib";
import { getLogger } from "../../config/logging.ts";
import { messageOf } from "../../internal/errors.ts";
import { sharedMemory } from "../../internal/shared_memory.ts";
import { pauseIfBusy } from "../../internal/turns.ts";
import { COMPRESS_MIN_BYTES, type Compression } from "../../protocol/compression.ts";
import { BIG_FRAME_BYTES } from "../../protocol/frames.ts";
import { Serialized, type SerializedHeader } from "../../protocol/serialized.ts";
import { packSlice, slicesOf, unpackSlice } from "./packed_slices.ts";
import { makeWorkFolder, type WorkFolder } from "./work_space.ts";

const logger = getLogger("distributed.worker.memory");

/** Bytes that are written, read and summed at once, so that others have their turn in between. */
const SLICE = 4 << 20;

/** Bytes that small results are gathered to before they are written. */
const GATHERED = 1 << 20;

/** A result on disk. */
export interface Spilled {
  /** Bytes of its frames. */
  readonly nbytes: number;
  /**
   * Reads it, but takes no memory before `room` has settled.
   *
   * @throws {Error} If the file can't be read, or was changed.
   */
  read(room?: Promise<void>): Promise<Serialized>;
  /** Gives up its place. Whoever reads it gets it nevertheless. */
  free(): void;
}

/** Writes results to files, several to one. A file is removed with its last result. */
export class SpillFolder implements AsyncDisposable {
  /** Its path. */
  readonly path: string;
  readonly #folder: WorkFolder;
  readonly #compression: Compression;
  readonly #removals = new Set<Promise<void>>();
  #files = 0;
  #nbytes = 0;

  private constructor(folder: WorkFolder, compression: Compression) {
    this.#compression = compression;
    this.path = folder.path;
    this.#folder = folder;
  }

  /**
   * Creates a folder within `parent`.
   *
   * @param compression What larger results are compressed with, if that makes them smaller.
   * @throws {Deno.errors.NotCapable} Without permission to write there.
   */
  static async create(parent: string, compression: Compression = null): Promise<SpillFolder> {
    return new SpillFolder(await makeWorkFolder(parent), compression);
  }

  /** Bytes of all files. */
  get nbytes(): number {
    return this.#nbytes;
  }

  /** Writes results to one file. Either all of them are written, or none. */
  async write(values: readonly Serialized[]): Promise<Spilled[]> {
    const path = `${this.path}/${this.#files++}`;
    const sums: number[] = [];
    const sizes: number[] = [];
    try {
      using file = await Deno.open(path, { createNew: true, write: true, mode: 0o600 });
      const buffer = new WriteBuffer(file);
      for (const { frames, nbytes } of values) {
        const isPacked = this.#isPacked(nbytes);
        let [sum, size] = [0, 0];
        for (const frame of frames) {
          for (const slice of slicesOf(frame, isPacked ? undefined : SLICE)) {
            sum = crc32(slice, sum);
            const parts = isPacked ? packSlice(slice, this.#compression) : [slice];
            for (const part of parts) {
              size += part.byteLength;
              if (!buffer.add(part)) await buffer.write(part);
            }
            if (isPacked) await pauseIfBusy("go on");
          }
        }
        sums.push(sum);
        sizes.push(size);
      }
      await buffer.write();
    } catch (error) {
      await Deno.remove(path).catch(() => {}); // what matters is why it could not be written
      throw error;
    }
    let offset = 0;
    const file = new SpillFile(path, values.length, (nbytes) => this.#remove(path, nbytes));
    const spilled = values.map((value, i) => {
      const result = new SpilledResult(file, value, offset, sums[i] ?? 0, this.#isPacked(value.nbytes));
      offset += sizes[i] ?? 0;
      return result;
    });
    file.nbytes = offset;
    this.#nbytes += offset;
    return spilled;
  }

  /** Small results stay as they are. */
  #isPacked(nbytes: number): boolean {
    return this.#compression !== null && nbytes >= COMPRESS_MIN_BYTES;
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

/** Gathers small slices, as each write takes the time of many of them. */
class WriteBuffer {
  readonly #file: Deno.FsFile;
  readonly #bytes = new Uint8Array(GATHERED);
  #used = 0;

  constructor(file: Deno.FsFile) {
    this.#file = file;
  }

  /** Takes a copy of a slice, if there is room for it. */
  add(slice: Uint8Array): boolean {
    if (this.#used + slice.byteLength > GATHERED) return false;
    this.#bytes.set(slice, this.#used);
    this.#used += slice.byteLength;
    return true;
  }

  /** Writes what was gathered, and `slice` after that. */
  async write(slice?: Uint8Array): Promise<void> {
    await writeAll(this.#file, this.#bytes.subarray(0, this.#used));
    this.#used = 0;
    if (slice !== undefined && !this.add(slice)) await writeAll(this.#file, slice);
  }
}

async function writeAll(file: Deno.FsFile, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.byteLength;) done += await file.write(bytes.subarray(done));
}

/** A result in a file. There can be very many, so each is only one object, or two. */
class SpilledResult implements Spilled {
  readonly #file: SpillFile;
  readonly #header: SerializedHeader;
  readonly #offset: number;
  /** CRC-32 of all frames. */
  readonly #sum: number;
  /** Bytes of each frame, if there are several. */
  readonly #lengths: readonly number[] | undefined;
  /** Whether it is compressed, as far as that made it smaller. */
  readonly #isPacked: boolean;
  readonly nbytes: number;

  constructor(
    file: SpillFile,
    { header, frames, nbytes }: Serialized,
    offset: number,
    sum: number,
    isPacked: boolean,
  ) {
    this.#isPacked = isPacked;
    this.#file = file;
    this.#header = header;
    this.#offset = offset;
    this.#sum = sum;
    this.#lengths = frames.length === 1 ? undefined : frames.map(({ byteLength }) => byteLength);
    this.nbytes = nbytes;
  }

  async read(room?: Promise<void>): Promise<Serialized> {
    const lengths = this.#lengths ?? [this.nbytes];
    return new Serialized(
      this.#header,
      await this.#file.read(this.#offset, lengths, this.#sum, this.#isPacked, room),
    );
  }

  free(): void {
    this.#file.free();
  }
}

/** A file with several results. */
class SpillFile {
  readonly #path: string;
  readonly #onUnused: (nbytes: number) => void;
  /** Bytes of all results. */
  nbytes = 0;
  /** Number of results that are needed, and of those that are being read. */
  #uses: number;
  /** Number of reads that wait or go on, and the last of them. */
  #reads = 0;
  #last: Promise<unknown> = Promise.resolve();
  /** Open while there are reads. */
  #handle: Deno.FsFile | undefined;

  constructor(path: string, results: number, onUnused: (nbytes: number) => void) {
    this.#path = path;
    this.#uses = results;
    this.#onUnused = onUnused;
  }

  free(): void {
    if (--this.#uses === 0) this.#onUnused(this.nbytes);
  }

  /** Reads go one after the other, by one handle, which is closed behind the last of them. */
  async read(
    offset: number,
    lengths: readonly number[],
    sum: number,
    isPacked: boolean,
    room: Promise<void> | undefined,
  ): Promise<Uint8Array[]> {
    this.#uses++;
    this.#reads++;
    const reading = this.#last.then(() => room).then(() => this.#read(offset, lengths, sum, isPacked));
    this.#last = reading.then(() => {}, () => {}); // without the bytes, which would stay as long as the file
    try {
      return await reading;
    } catch (error) {
      throw new Error(`Cannot read results from "${this.#path}": ${messageOf(error)}`, { cause: error });
    } finally {
      this.free();
    }
  }

  async #read(
    offset: number,
    lengths: readonly number[],
    sum: number,
    isPacked: boolean,
  ): Promise<Uint8Array[]> {
    try {
      // What the system has in memory is there at once, so that reads would keep all else waiting.
      await pauseIfBusy("go on");
      const file = this.#handle ??= await Deno.open(this.#path);
      await file.seek(offset, Deno.SeekMode.Start);
      let found = 0;
      const frames: Uint8Array[] = [];
      for (const length of lengths) {
        // Shared, or each task that takes it would need a copy.
        const frame = length >= BIG_FRAME_BYTES ? sharedMemory(length) : new Uint8Array(length);
        for (const slice of slicesOf(frame, isPacked ? undefined : SLICE)) {
          if (isPacked) await unpackSlice(slice, (bytes) => fill(file, bytes));
          else await fill(file, slice);
          found = crc32(slice, found);
        }
        frames.push(frame);
      }
      if (found !== sum) throw new Error("its content has changed");
      return frames;
    } finally {
      if (--this.#reads === 0) {
        this.#handle?.close();
        this.#handle = undefined;
      }
    }
  }
}

async function fill(file: Deno.FsFile, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.byteLength;) {
    const count = await file.read(bytes.subarray(done));
    if (count === null) throw new Error("it is too short");
    done += count;
  }
}

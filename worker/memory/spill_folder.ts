/**
 * The files of a result store, in a directory private to this worker (`distributed/spill.py`).
 *
 * Spilled results share a file of about 32 MiB, because a file per small result costs more than the result.
 * Files that a task or a transfer has written are moved here. A file is deleted with its last live frame.
 */

import { crc32 } from "node:zlib";
import { getLogger } from "../../runtime/config/logging.ts";
import { messageOf } from "../../internal/errors.ts";
import { sharedMemory } from "../../internal/v8/shared_memory.ts";
import { pauseIfBusy } from "../../internal/async/event_loop_yield.ts";
import { COMPRESS_MIN_BYTES } from "../../protocol/framing/compression.ts";
import { BIG_FRAME_BYTES } from "../../protocol/framing/frames.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { type PartRange, selectRange } from "../../protocol/values/parts.ts";
import {
  bytesRead,
  type Extent,
  FileFrame,
  FilePayload,
  type FrameFile,
  SLICE_BYTES,
  unreadable,
} from "../../runtime/memory/file_frames.ts";
import { OnDemandFolder } from "../../runtime/memory/scratch_directory.ts";
import { compressForDisk, type SpillCompression } from "./spill_compression.ts";

const logger = getLogger("distributed.worker.memory");

/** Larger slices bypass the write buffer, because copying them costs more than a separate write. */
const BUFFERED_SLICE_MAX = SLICE_BYTES / 2;

/** Options for reading a spilled result. */
export interface ReadOptions {
  /** The read allocates no memory until this promise settles. */
  readonly room?: Promise<void> | undefined;
  /** Allocates the shared memory for large frames. Default: new memory. */
  readonly memory?: { memoryFor(nbytes: number): Uint8Array } | undefined;
}

/** A file that is open for writing. */
export interface NewFile {
  readonly path: string;
  readonly handle: Writer & Disposable;
}

/** Writes batches of results, one file per batch, and adopts files that others have written. */
export class SpillFolder implements AsyncDisposable {
  readonly #folder: OnDemandFolder;
  #compression: SpillCompression;
  readonly #removals = new Set<Promise<void>>();
  #nbytes = 0;

  /**
   * Uses a folder within `parent`, which exists while there are files.
   *
   * @param compression Which results are compressed.
   */
  constructor(parent: string, compression: SpillCompression = null) {
    this.#compression = compression;
    this.#folder = new OnDemandFolder(parent);
  }

  /** Path of the directory; undefined while there is none. */
  get path(): string | undefined {
    return this.#folder.path;
  }

  /** Total size of all files, in bytes. */
  get nbytes(): number {
    return this.#nbytes;
  }

  /** Creates an empty file, which the caller must close, and then pass to `adopt` or `discard`. */
  create(): NewFile {
    const { path } = this.#folder.newFile();
    return { path, handle: Deno.openSync(path, { createNew: true, write: true, mode: 0o600 }) };
  }

  /** Deletes a file from `create`, unless it was adopted. */
  discard(path: string): void {
    this.#remove(path, 0);
  }

  /** Writes results to one file. Either all of them are written, or none. */
  async write(values: readonly Serialized[]): Promise<Spilled[]> {
    let path = "";
    const extents: Extent[] = [];
    let end = 0;
    try {
      const created = this.create();
      using file = created.handle;
      path = created.path;
      const buffer = new WriteBuffer(file);
      for (const { frames, nbytes } of values) {
        const compression = nbytes < COMPRESS_MIN_BYTES ? null : this.#compression;
        for (const frame of frames) {
          const offset = end;
          const sizes: number[] = [];
          let crc = 0;
          for (let from = 0; from < frame.length; from += SLICE_BYTES) {
            const slice = frame.subarray(from, from + SLICE_BYTES);
            crc = crc32(slice, crc);
            const bytes = compressForDisk(slice, compression) ?? slice;
            sizes.push(bytes.length);
            end += bytes.length;
            if (!buffer.add(bytes)) await buffer.write(bytes);
            if (compression !== null) await pauseIfBusy("go on");
          }
          // Copy `sizes`, because an array grown by `push` retains spare capacity.
          const byteLength = frame.length;
          extents.push({
            offset,
            byteLength,
            crc,
            sizes: end - offset < byteLength ? sizes.slice() : undefined,
          });
        }
      }
      await buffer.write();
    } catch (error) {
      if (this.#compression === "auto") this.#compression = "lz4"; // the disk may be full
      if (path !== "") this.discard(path);
      throw error;
    }
    const file = this.#fileOf(path, end);
    let next = 0;
    return values.map(({ header, frames }) =>
      new Spilled(header, frames.map(() => new FileFrame(file, extents[next++] as Extent))).retain()
    );
  }

  /**
   * Moves the files of a result into this directory. Either all of them are kept, or none.
   *
   * @throws {Error} If one can't be moved, or is anything but a plain file with no other name.
   */
  adopt({ header, frames }: FilePayload): Spilled {
    const moved = new Map<FrameFile, SpillFile>();
    using undo = new DisposableStack();
    const own = frames.map((frame) => {
      const file = moved.getOrInsertComputed(frame.file, ({ path: source }) => {
        const { path } = this.#folder.newFile();
        Deno.renameSync(source, path); // first, so that what is checked can't be swapped afterwards
        const { isFile, nlink, size } = Deno.lstatSync(path);
        const file = this.#fileOf(path, size);
        file.retain();
        undo.defer(() => file.free());
        if (!isFile || (nlink ?? 1) !== 1) throw new Error(`"${source}" is not a file of its own`);
        return file;
      });
      if (frame.offset + frame.byteLength > file.nbytes) throw new Error(`"${frame.file.path}" is too short`);
      return new FileFrame(file, frame);
    });
    return new Spilled(header, own).retain();
  }

  /**
   * Creates the record of a file. This is a separate method so that its callback does not keep the local
   * variables of `write` alive.
   */
  #fileOf(path: string, nbytes: number): SpillFile {
    this.#nbytes += nbytes;
    return new SpillFile(path, nbytes, () => this.#remove(path, nbytes));
  }

  #remove(path: string, nbytes: number): void {
    this.#nbytes -= nbytes;
    const removal = Deno.remove(path, { recursive: true })
      .catch((error) => {
        if (error instanceof Deno.errors.NotFound) return;
        logger.warning(`Cannot remove "${path}": ${messageOf(error)}`);
      })
      .finally(() => {
        this.#removals.delete(removal);
        if (this.#removals.size === 0 && this.#nbytes === 0) this.#folder.removeIfEmpty();
      });
    this.#removals.add(removal);
  }

  /** Deletes the directory and its contents. */
  async [Symbol.asyncDispose](): Promise<void> {
    using _folder = this.#folder;
    await Promise.all(this.#removals);
    const { path } = this.#folder;
    // Without blocking the thread; `_folder` reports a failure.
    if (path !== undefined) await Deno.remove(path, { recursive: true }).catch(() => {});
  }
}

/** Coalesces small slices, because each write call has a high fixed cost. */
class WriteBuffer {
  readonly #file: Writer;
  #bytes: Uint8Array | undefined;
  #used = 0;

  constructor(file: Writer) {
    this.#file = file;
  }

  /** Copies a small slice into the buffer. Returns false if it is too large or does not fit. */
  add(slice: Uint8Array): boolean {
    if (slice.byteLength > Math.min(SLICE_BYTES - this.#used, BUFFERED_SLICE_MAX)) return false;
    (this.#bytes ??= new Uint8Array(SLICE_BYTES)).set(slice, this.#used);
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
export interface Writer {
  write(bytes: Uint8Array): Promise<number>;
}

export async function writeAll(file: Writer, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.byteLength;) done += await file.write(bytes.subarray(done));
}

/** A result in the files of a {@linkcode SpillFolder}, or a range of its parts. */
export class Spilled extends FilePayload<SpillFile> {
  /** Returns a range of its parts, which is not retained; all of it, if it is not in parts. */
  range(range: PartRange): Spilled {
    const found = selectRange(this.header, range);
    return found === undefined ? this : new Spilled(found.header, this.frames.slice(found.from, found.to));
  }

  /** Keeps the files until a matching call of `free`. */
  retain(): this {
    for (const { file } of this.frames) file.retain();
    return this;
  }

  /** Releases the space on disk. Reads in progress still complete. */
  free(): void {
    for (const { file } of this.frames) file.free();
  }

  /**
   * Reads the result into memory. Large frames use shared memory, so that tasks can read them without a copy.
   *
   * @throws {Error} If a file cannot be read, or a frame fails its checksum.
   */
  async read({ room, memory = { memoryFor: sharedMemory } }: ReadOptions = {}): Promise<Serialized> {
    using _files = { [Symbol.dispose]: this.free.bind(this.retain()) };
    await room;
    const frames: Uint8Array[] = [];
    for (const frame of this.frames) {
      const { file, byteLength } = frame;
      await file.read(async (handle) => {
        const bytes = byteLength >= BIG_FRAME_BYTES
          ? memory.memoryFor(byteLength)
          : new Uint8Array(byteLength);
        let offset = frame.offset;
        for (const { stored, decode } of frame.steps(bytes)) {
          offset = await fill(handle, offset, stored);
          decode();
        }
        frames.push(bytes);
      });
    }
    return new Serialized(this.header, frames);
  }

  /**
   * Yields the bytes of the frames, one slice at a time. Each is valid until the next is asked for. The
   * caller must retain the result. Throws like `read`, before it yields the last slice of a bad frame.
   */
  async *slices(): AsyncGenerator<Uint8Array, void, undefined> {
    for (const frame of this.frames) {
      let offset = frame.offset;
      for (const { stored, decode } of frame.steps()) {
        yield await frame.file.read(async (handle) => {
          offset = await fill(handle, offset, stored);
          return decode();
        });
      }
    }
  }
}

/** A reference-counted file. */
class SpillFile implements FrameFile {
  readonly path: string;
  readonly nbytes: number;
  readonly #onUnused: () => void;
  /** Number of references to frames in the file. */
  #uses = 0;
  /** Number of queued or running reads. `#last` is the tail of their queue. */
  #reads = 0;
  #last: Promise<unknown> | undefined;
  /** The file handle, open only while there are reads. */
  #handle: Deno.FsFile | undefined;

  constructor(path: string, nbytes: number, onUnused: () => void) {
    this.path = path;
    this.nbytes = nbytes;
    this.#onUnused = onUnused;
  }

  retain(): void {
    this.#uses++;
  }

  free(): void {
    if (--this.#uses === 0) this.#onUnused();
  }

  /** Queues a read. Reads run sequentially on one handle, which is closed after the last one. */
  read<T>(from: (file: Reader) => Promise<T>): Promise<T> {
    this.#reads++;
    const reading = this.#read(this.#last, from);
    this.#last = reading.then(() => {}, () => {}); // discard the value, or the file object would retain it
    return reading;
  }

  async #read<T>(turn: Promise<unknown> | undefined, from: (file: Reader) => Promise<T>): Promise<T> {
    try {
      await turn;
      // Reads from the page cache complete immediately, so yield to avoid starving the event loop.
      await pauseIfBusy("go on");
      return await from(this.#handle ??= await Deno.open(this.path));
    } catch (error) {
      throw unreadable(this, error);
    } finally {
      if (--this.#reads === 0) {
        this.#handle?.close();
        this.#handle = undefined;
      }
    }
  }
}

/** The part of `Deno.FsFile` that reads. */
interface Reader {
  seekSync(offset: number, whence: 0): number;
  read(bytes: Uint8Array): Promise<number | null>;
}

/** Fills `bytes` from `offset` in a file. Returns the offset after them. */
async function fill(file: Reader, offset: number, bytes: Uint8Array): Promise<number> {
  file.seekSync(offset, Deno.SeekMode.Start); // seeking does no disk I/O
  for (let done = 0; done < bytes.length;) done += bytesRead(await file.read(bytes.subarray(done)));
  return offset + bytes.length;
}

/**
 * Serialized values whose frames are in files: spilled results, the files that tasks write, and the values
 * that a worker and its threads can't both hold in memory. Files have only the frames' bytes. Places, headers
 * and checksums stay in memory, so the files last only as long as their worker.
 */

import process from "node:process";
import { crc32 } from "node:zlib";
import { messageOf } from "../../internal/errors.ts";
import { lz4DecompressInto } from "../../protocol/framing/lz4.ts";
import type { SerializedHeader } from "../../protocol/msgpack/serialized.ts";
import { type SlicedFrame, SlicedPayload } from "../../protocol/msgpack/sliced_payload.ts";

/** Bytes that are read, written, compressed or sent in one step, which takes a few milliseconds. */
export const SLICE_BYTES: number = 1 << 20;

/** Loaded on demand, because a worker starts faster without it. */
const fs = () => process.getBuiltinModule("node:fs");

/** A file with frames. Frames of the same file refer to the same object. */
export interface FrameFile {
  readonly path: string;
}

/** Where a frame is in its file. */
export interface Extent {
  readonly offset: number;
  /** Bytes of the frame in memory. */
  readonly byteLength: number;
  /** CRC-32 of those bytes. */
  readonly crc: number;
  /** Bytes of each slice on disk, if any is compressed with LZ4. The others have their size in memory. */
  readonly sizes?: readonly number[] | undefined;
}

/** One step of reading a frame: fill `stored` with the next bytes of the file, then call `decode`. */
export interface ReadStep {
  readonly stored: Uint8Array;
  /** Returns the slice. For the last one, throws if the frame fails its checksum. */
  readonly decode: () => Uint8Array;
}

/** A frame in a file. Whoever only selects, counts or forwards frames need not read it. */
export class FileFrame<File extends FrameFile = FrameFile> implements Extent, SlicedFrame {
  readonly file: File;
  readonly offset: number;
  readonly byteLength: number;
  readonly crc: number;
  readonly sizes: Extent["sizes"];

  constructor(file: File, { offset, byteLength, crc, sizes }: Extent) {
    this.file = file;
    this.offset = offset;
    this.byteLength = byteLength;
    this.crc = crc;
    this.sizes = sizes;
  }

  /** Yields the steps that read the frame: into `target`, or else into one buffer that each step reuses. */
  *steps(target?: Uint8Array): Generator<ReadStep, void, undefined> {
    const { byteLength, sizes } = this;
    const buffer = target ?? new Uint8Array(Math.min(byteLength, SLICE_BYTES));
    let crc = 0;
    for (let from = 0; from < byteLength; from += SLICE_BYTES) {
      const start = target === undefined ? 0 : from;
      const slice = buffer.subarray(start, start + Math.min(byteLength - from, SLICE_BYTES));
      const size = sizes?.[from / SLICE_BYTES] ?? slice.length;
      const stored = size < slice.length ? new Uint8Array(size) : slice;
      const decode = () => {
        if (stored !== slice) lz4DecompressInto(stored, slice);
        crc = crc32(slice, crc);
        if (from + slice.length === byteLength && crc !== this.crc) {
          throw new Error("the file's checksum does not match");
        }
        return slice;
      };
      yield { stored, decode };
    }
  }

  /**
   * Reads the frame, and blocks the thread meanwhile.
   *
   * @param target Gets the whole frame. Default: only one slice is in memory at a time.
   * @throws {Error} If the file can't be read, or the frame fails its checksum.
   */
  forEachSlice(write: (slice: Uint8Array) => void, target?: Uint8Array): void {
    if (this.byteLength === 0) return;
    const descriptor = this.#explained(() => fs().openSync(this.file.path, "r"));
    try {
      let offset = this.offset;
      for (const { stored, decode } of this.steps(target)) {
        write(this.#explained(() => (fillSync(descriptor, offset, stored), decode())));
        offset += stored.length;
      }
    } finally {
      fs().closeSync(descriptor);
    }
  }

  /** Fills `target` with the frame, and returns it. Throws like {@linkcode forEachSlice}. */
  readInto(target: Uint8Array): Uint8Array {
    this.forEachSlice(() => {}, target);
    return target;
  }

  /** Whether its file has exactly the bytes of the frame. Throws if the file is lost. */
  isWholeFile(): boolean {
    const { file, offset, byteLength, sizes } = this;
    return offset === 0 && sizes === undefined &&
      this.#explained(() => fs().statSync(file.path)).size === byteLength;
  }

  #explained<T>(read: () => T): T {
    try {
      return read();
    } catch (cause) {
      throw unreadable(this.file, cause);
    }
  }
}

/** A serialized value whose frames are all in files. */
export class FilePayload<File extends FrameFile = FrameFile> extends SlicedPayload {
  declare readonly frames: readonly FileFrame<File>[];

  constructor(header: SerializedHeader, frames: readonly FileFrame<File>[]) {
    super(header, frames);
  }
}

/** Returns the error for a failed read of a file. */
export function unreadable({ path }: FrameFile, cause: unknown): Error {
  return new Error(`Cannot read results from "${path}": ${messageOf(cause)}`, { cause });
}

/** Returns the number of bytes that a read has given, which must not have reached the end of the file. */
export function bytesRead(count: number | null): number {
  if (!count) throw new Error("the file is too short");
  return count;
}

function fillSync(descriptor: number, offset: number, bytes: Uint8Array): void {
  for (let done = 0; done < bytes.length;) {
    done += bytesRead(fs().readSync(descriptor, bytes, done, bytes.length - done, offset + done));
  }
}

/**
 * Passes a large result to the worker through a temporary file, so that it is in memory only once. The worker
 * needs it in shared memory, and the function's own arrays can't be moved there: the function may have kept
 * them. So the thread writes the result to disk, collects garbage, and reads the result back.
 */

import { sum } from "../../../../internal/sum.ts";
import { memoryFor, RECYCLED_BYTES_MIN, sharedMemory } from "../../../../internal/v8/shared_memory.ts";
import { BIG_FRAME_BYTES } from "../../../../protocol/framing/frames.ts";
import { Serialized, type SerializedHeader } from "../../../../protocol/msgpack/serialized.ts";
import { forEachSlice, type SlicedPayload } from "../../../../protocol/msgpack/sliced_payload.ts";

// Captured at load time, because tasks can replace them.
const { openSync, removeSync, SeekMode } = Deno;
const randomUUID = crypto.randomUUID.bind(crypto);

/** A result in a file without a name, which disappears when it is closed or the process ends. */
export class ParkedResult implements Disposable {
  /** Total bytes of the frames. */
  readonly nbytes: number;
  readonly #file: Deno.FsFile;
  readonly #header: SerializedHeader;
  readonly #lengths: readonly number[];

  private constructor(file: Deno.FsFile, { header, frames, nbytes }: Serialized | SlicedPayload) {
    this.#file = file;
    this.#header = header;
    this.#lengths = frames.map(({ byteLength }) => byteLength);
    this.nbytes = nbytes;
  }

  /** Writes a result to `directory`. Returns undefined if that fails, as on a full disk. */
  static write(directory: string, result: Serialized | SlicedPayload): ParkedResult | undefined {
    const path = `${directory}/dask-result-${randomUUID()}`;
    let file: Deno.FsFile | undefined;
    try {
      file = openSync(path, { createNew: true, read: true, write: true, mode: 0o600 });
      removeSync(path);
      const write = writeAll.bind(undefined, file);
      for (const frame of result.frames) forEachSlice(frame, write);
      return new ParkedResult(file, result);
    } catch {
      file?.close();
      return undefined;
    }
  }

  /**
   * Reads the result. Its large frames are in shared memory.
   *
   * @param spares Buffers that the worker has lent for the result. It can't free them, so they must be used.
   * @param makeRoom Called with the bytes that are needed besides those.
   * @throws {Error} If the file can't be read.
   */
  read(spares: readonly Uint8Array[], makeRoom: (nbytes: number) => void): Serialized {
    const unused = [...spares];
    // New memory becomes resident only when it is written.
    const frames = this.#lengths.map((length) => {
      if (length >= RECYCLED_BYTES_MIN) return memoryFor(length, unused);
      return length >= BIG_FRAME_BYTES ? sharedMemory(length) : new Uint8Array(length);
    });
    const lent = new Set(spares.map(({ buffer }) => buffer));
    makeRoom(sum(frames, ({ buffer, length }) => lent.has(buffer) ? 0 : length));
    this.#file.seekSync(0, SeekMode.Start);
    return new Serialized(this.#header, frames.map((frame) => readExactly(this.#file, frame)));
  }

  /** Deletes the file. */
  [Symbol.dispose](): void {
    this.#file.close();
  }
}

/**
 * Fills `bytes` from a file, and returns them.
 *
 * @throws {Error} If the file is too short.
 */
export function readExactly(file: Deno.FsFile, bytes: Uint8Array): Uint8Array {
  for (let done = 0; done < bytes.length;) {
    const count = file.readSync(done === 0 ? bytes : bytes.subarray(done));
    if (count === null) throw new Error("Cannot read a task's data back from disk: the file is too short");
    done += count;
  }
  return bytes;
}

function writeAll(file: Deno.FsFile, bytes: Uint8Array): void {
  for (let done = 0; done < bytes.length;) done += file.writeSync(bytes.subarray(done));
}

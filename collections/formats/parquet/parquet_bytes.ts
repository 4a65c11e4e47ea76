/** Fetches ranges of a Parquet file with few requests, and names the file in errors. */

import type { AsyncBuffer } from "hyparquet";
import { codeOf, messageOf } from "../../../internal/errors.ts";
import { concatenate } from "../../../internal/bytes.ts";
import type { FileInfo, Storage } from "../../../storage/storage.ts";
import { BadFileError, quoted } from "../common/reader.ts";

/** Ranges with at most this many bytes between them are fetched as one: a request costs more than these. */
const GAP_BYTES = 128 * 1024;
/** Number of requests at the same time. */
const CONCURRENCY = 8;

/** A range of bytes. */
export interface Range {
  readonly start: number;
  end: number;
}

/** A file as hyparquet reads it. It serves ranges from the blocks that it holds, where it can. */
export class ParquetBytes implements AsyncBuffer {
  readonly byteLength: number;
  readonly #storage: Storage;
  readonly file: FileInfo;
  #blocks: { readonly start: number; readonly bytes: Uint8Array }[] = [];
  #readError: unknown;

  constructor(storage: Storage, file: FileInfo) {
    this.byteLength = file.size;
    this.#storage = storage;
    this.file = file;
  }

  readonly slice = async (start: number, end = this.byteLength): Promise<ArrayBuffer> =>
    (await this.#keep(start, end)).slice().buffer;

  /** Returns bytes that the caller must not change. */
  async view(start: number, end: number): Promise<Uint8Array> {
    this.#check({ start, end });
    try {
      return this.#held(start, end) ?? await this.#storage.readBytes(this.file, start, end);
    } catch (error) {
      throw this.#readError = error;
    }
  }

  /**
   * Returns `head` followed by a range, as bytes that the caller must not change. A large range is in memory
   * only once.
   *
   * @param onProgress Called whenever some of it has arrived.
   */
  async append(head: Uint8Array, { start, end }: Range, onProgress?: () => void): Promise<Uint8Array> {
    this.#check({ start, end });
    const held = this.#held(start, end);
    if (held !== undefined) return head.length === 0 ? held : concatenate([head, held]);
    const bytes = new Uint8Array(head.length + end - start);
    bytes.set(head);
    let length = head.length;
    try {
      for await (const part of this.#storage.read(this.file, start, end)) {
        bytes.set(part, length);
        length += part.length;
        onProgress?.();
      }
    } catch (error) {
      throw this.#readError = error;
    }
    return bytes.subarray(0, length);
  }

  /** Fetches some ranges, and drops the blocks that it held for others. */
  async hold(ranges: readonly Range[]): Promise<void> {
    const merged: Range[] = [];
    for (const { start, end } of ranges.toSorted((a, b) => a.start - b.start)) {
      this.#check({ start, end });
      const last = merged.at(-1);
      if (last !== undefined && start - last.end <= GAP_BYTES) last.end = Math.max(last.end, end);
      else merged.push({ start, end });
    }
    this.#blocks = merged.flatMap(({ start, end }) => {
      const bytes = this.#held(start, end);
      return bytes === undefined ? [] : { start, bytes };
    });
    for (let i = 0; i < merged.length; i += CONCURRENCY) {
      const reads = merged.slice(i, i + CONCURRENCY).map(({ start, end }) => this.#keep(start, end));
      await Promise.allSettled(reads); // so that no read outlives a failure
      await Promise.all(reads);
    }
  }

  /** Runs an operation of hyparquet, and adds the names of the file and the column to its errors. */
  async guard<T>(column: string | undefined, operation: () => Promise<T>): Promise<T> {
    try {
      return await operation();
    } catch (cause) {
      if (cause instanceof BadFileError || codeOf(cause) === "INPUTS_TOO_LARGE") throw cause;
      const subject = column === undefined ? "the file" : `the column ${quoted(column)}`;
      const reason = `${subject} can't be read as Parquet (${messageOf(cause)}).`;
      throw this.#readError ?? new BadFileError(this.file, undefined, reason, { cause });
    }
  }

  #check({ start, end }: Range): void {
    if (start >= 0 && start <= end && end <= this.byteLength) return;
    throw new BadFileError(this.file, undefined, "the Parquet file is damaged: a column lies outside it.");
  }

  async #keep(start: number, end: number): Promise<Uint8Array> {
    const bytes = await this.view(start, end);
    if (this.#held(start, end) === undefined) this.#blocks.push({ start, bytes });
    return bytes;
  }

  #held(start: number, end: number): Uint8Array | undefined {
    const block = this.#blocks.find((block) =>
      block.start <= start && end <= block.start + block.bytes.length
    );
    return block?.bytes.subarray(start - block.start, end - block.start);
  }
}

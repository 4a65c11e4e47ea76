/**
 * The worker's end of the pipes to a process of tasks: stdin for commands, stdout for reports, and stderr.
 *
 * @module
 */

import type { Launched } from "./launch.ts";
import { type Parcel, ParcelReader } from "./parcel.ts";

/** Characters of what a process wrote last that may say why it ended. */
const LAST_WORDS = 4096;
/** Milliseconds to read what a process wrote before its end. */
const LAST_WORDS_MS = 500;
/** Large pieces are written in slices, whose ends show that the process reads. */
const SLICE_BYTES = 4 * 2 ** 20;
/** A process that reads no slice for so long counts as stuck, as after SIGSTOP. */
const STUCK_MS = 5000;

/** Callbacks of {@linkcode Pipes}. */
export interface PipeListener {
  /** Checks a parcel, and returns what acts on it. If it throws, nothing more is read. */
  read(parcel: Parcel): () => void;
  /** What came is no parcel, or `read` threw. */
  onUnreadable(error: unknown): void;
  /** The process wrote to its stderr. */
  onText(bytes: Uint8Array): void;
}

/** The pipes of one process. */
export class Pipes {
  /** Settles when the process has ended, and what it wrote was read. */
  readonly ended: Promise<Deno.CommandStatus>;
  /** The end of what it wrote to its stderr. */
  lastWords = "";
  readonly #stdin: WritableStreamDefaultWriter<Uint8Array>;
  readonly #listener: PipeListener;
  /** Slices that wait for room in the pipe. */
  #unwritten = 0;
  /** `performance.now()` since when the first of them waits. */
  #waitsSince = 0;

  /** Begins to read. */
  constructor(child: Launched, listener: PipeListener) {
    this.#listener = listener;
    this.#stdin = child.stdin.getWriter();
    this.#stdin.closed.catch(() => {}); // it has ended, which its status tells
    this.ended = this.#watch(child);
  }

  /** Whether the process has long read nothing of what waits for it. */
  get isStuck(): boolean {
    return this.#unwritten > 0 && performance.now() - this.#waitsSince > STUCK_MS;
  }

  /** Writes without waiting. Calls `onWritten` when all is in the pipe; never, if the process ends before. */
  write(pieces: readonly Uint8Array[], onWritten?: () => void): void { // hot: per batch
    if (this.#unwritten === 0) this.#waitsSince = performance.now();
    let left = 0;
    const onSlice = () => {
      if (--this.#unwritten > 0) this.#waitsSince = performance.now();
      if (--left === 0) onWritten?.();
    };
    for (const piece of pieces) {
      for (let at = 0; at < piece.byteLength; at += SLICE_BYTES) {
        left++;
        this.#unwritten++;
        this.#stdin.write(piece.subarray(at, at + SLICE_BYTES)).then(onSlice, () => {});
      }
    }
  }

  async #watch(child: Launched): Promise<Deno.CommandStatus> {
    const stdout = child.stdout.getReader({ mode: "byob" });
    const stderr = child.stderr.getReader();
    const reads = Promise.all([this.#readParcels(stdout), this.#readText(stderr)]);
    const status = await child.status;
    // Programs that a task has started may hold the pipes open.
    const timer = setTimeout(() => {
      stdout.cancel().catch(() => {});
      stderr.cancel().catch(() => {});
    }, LAST_WORDS_MS);
    await reads;
    clearTimeout(timer);
    this.#stdin.close().catch(() => {});
    return status;
  }

  async #readParcels(stream: ReadableStreamBYOBReader): Promise<void> {
    const reader = new ParcelReader(async (view) => {
      const { value, done } = await stream.read(view);
      return done ? undefined : value;
    });
    for (;;) {
      let act: () => void;
      try {
        const given = await reader.next();
        if (given === undefined) return;
        act = this.#listener.read(given);
      } catch (error) {
        this.#listener.onUnreadable(error);
        return await stream.cancel().catch(() => {});
      }
      act();
    }
  }

  async #readText(stream: ReadableStreamDefaultReader<Uint8Array>): Promise<void> {
    const decoder = new TextDecoder();
    for (let { value } = await stream.read(); value !== undefined; { value } = await stream.read()) {
      this.lastWords = (this.lastWords + decoder.decode(value, { stream: true })).slice(-LAST_WORDS);
      this.#listener.onText(value);
    }
  }
}

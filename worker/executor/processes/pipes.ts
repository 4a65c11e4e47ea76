/**
 * The worker's end of the pipes to a process that runs tasks: stdin for commands, stdout for reports, and
 * stderr.
 */

import type { Launched } from "./launch.ts";
import { type IpcMessage, IpcReader } from "./ipc_framing.ts";

/** Number of trailing stderr characters that are kept to explain a crash. */
const STDERR_TAIL_LENGTH = 4096;
/** Maximum milliseconds to keep reading the pipes after the process has exited. */
const DRAIN_MS = 500;
/** Large chunks are written in slices of this size in bytes, so that the reader's progress is visible. */
const SLICE_BYTES = 4 * 2 ** 20;
/** A process that reads no slice for 5 s counts as stuck, as after SIGSTOP. */
const STUCK_MS = 5000;

/** Callbacks of {@linkcode Pipes}. */
export interface PipeListener {
  /** Validates a message, and returns a function that handles it. If validation throws, reading stops. */
  read(message: IpcMessage): () => void;
  /** Called if stdout has a malformed message, or `read` threw. */
  onUnreadable(error: unknown): void;
  /** Called when the process writes to its stderr. */
  onText(bytes: Uint8Array): void;
}

/** The pipes of one process. */
export class Pipes {
  /** Settles when the process has exited, and its output has been read. */
  readonly ended: Promise<Deno.CommandStatus>;
  /** The tail of the process's stderr. */
  stderrTail = "";
  readonly #stdin: WritableStreamDefaultWriter<Uint8Array>;
  readonly #listener: PipeListener;
  /** Number of slices that wait for room in the pipe. */
  #unwritten = 0;
  /** `performance.now()` when the oldest of those slices started to wait. */
  #waitsSince = 0;

  /** Starts reading the process's output. */
  constructor(child: Launched, listener: PipeListener) {
    this.#listener = listener;
    this.#stdin = child.stdin.getWriter();
    this.#stdin.closed.catch(() => {}); // the exit is reported through the process's status
    this.ended = this.#watch(child);
  }

  /** Whether the process has read none of its pending input for `STUCK_MS`. */
  get isStuck(): boolean {
    return this.#unwritten > 0 && performance.now() - this.#waitsSince > STUCK_MS;
  }

  /**
   * Queues chunks for writing. Calls `onWritten` once all are in the pipe, unless the process exits first.
   */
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
    const reads = Promise.all([this.#readMessages(stdout), this.#readText(stderr)]);
    const status = await child.status;
    // Stop reading after a while, because subprocesses of a task may hold the pipes open.
    const timer = setTimeout(() => {
      stdout.cancel().catch(() => {});
      stderr.cancel().catch(() => {});
    }, DRAIN_MS);
    await reads;
    clearTimeout(timer);
    this.#stdin.close().catch(() => {});
    return status;
  }

  async #readMessages(stream: ReadableStreamBYOBReader): Promise<void> {
    const reader = new IpcReader(async (view) => {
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
      this.stderrTail = (this.stderrTail + decoder.decode(value, { stream: true })).slice(
        -STDERR_TAIL_LENGTH,
      );
      this.#listener.onText(value);
    }
  }
}

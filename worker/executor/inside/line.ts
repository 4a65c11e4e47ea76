/**
 * The line between the main thread and an executor thread: a port for everything, and beside it, in each
 * direction, shared memory for one small batch. That wakes the other end in half the time.
 *
 * @module
 */

import type { MessagePort } from "node:worker_threads";
import { listenTo, type PackedBytes } from "./packing.ts";

/** Bytes of text and frames that the shared memory takes. */
const ROOM = 32 * 1024;

/** Numbers before them. */
const Cell = {
  /** Batches left here so far; both ends wait for a change. */
  left: 0,
  /** Those of them that were taken. */
  taken: 1,
  /** Messages of this direction that came by the port. */
  heard: 2,
  /** Those that were sent by it. */
  posted: 3,
  /** Messages that were sent either way; `takeWithin` waits for a change. */
  sent: 4,
  /** Bytes of the frames. */
  frames: 5,
  /** Bytes of the text behind them. */
  text: 6,
} as const;
const HEAD = 4 * 7;

/** Bytes of the memory of a line. */
export const LINE_BYTES = 2 * (HEAD + ROOM);

// Tasks run in the same realm, and may replace what is global.
const { load, store, add, notify, wait, waitAsync } = Atomics;
const encoder = new TextEncoder();
const encodeInto = encoder.encodeInto.bind(encoder);
const decoder = new TextDecoder();
const decode = decoder.decode.bind(decoder);

/** A message that the shared memory can take, if it is small. */
interface Batch {
  readonly text: string;
  readonly bytes: PackedBytes;
}

/** One direction of a line, seen from either end. */
class Tray {
  readonly cells: Int32Array<SharedArrayBuffer>;
  readonly #room: Uint8Array<SharedArrayBuffer>;
  #scratch: Uint8Array<ArrayBuffer> | undefined = undefined;

  constructor(memory: SharedArrayBuffer, at: number) {
    this.cells = new Int32Array(memory, at, HEAD / 4);
    this.#room = new Uint8Array(memory, at + HEAD, ROOM);
  }

  /** Whether all that was sent by the port has been heard. */
  get isPortEmpty(): boolean {
    return load(this.cells, Cell.heard) === load(this.cells, Cell.posted);
  }

  /** Leaves a batch, if it fits and the last one was taken. */
  leave({ text, bytes: { arena, buffers, headers } }: Batch): boolean { // hot: per batch
    const { cells } = this;
    const frames = arena.byteLength;
    if (buffers.length > 0 || headers.length > 0 || frames + text.length > ROOM) return false;
    const left = load(cells, Cell.left);
    if (load(cells, Cell.taken) !== left) return false;
    this.#scratch ??= new Uint8Array(ROOM); // not shared, as a text can't be encoded into shared memory
    const { read, written } = encodeInto(text, this.#scratch);
    if (read < text.length || frames + written > ROOM) return false;
    this.#room.set(new Uint8Array(arena));
    this.#room.set(this.#scratch.subarray(0, written), frames);
    cells[Cell.frames] = frames;
    cells[Cell.text] = written;
    store(cells, Cell.left, left + 1 | 0);
    notify(cells, Cell.left);
    return true;
  }

  /** Takes the batch that was left, if there is one. */
  take(): Batch | undefined { // hot: per batch
    const { cells } = this;
    const left = load(cells, Cell.left);
    if (load(cells, Cell.taken) === left) return undefined;
    const frames = cells[Cell.frames] as number;
    const copy = this.#room.slice(0, frames + (cells[Cell.text] as number)) as Uint8Array<ArrayBuffer>;
    store(cells, Cell.taken, left);
    const text = decode(copy.subarray(frames));
    return { text, bytes: { arena: copy.buffer, buffers: [], headers: [] } };
  }
}

/** One end of a line. */
export class Line<Sent extends { readonly op: string }, Heard extends { readonly op: string }> {
  readonly #port: MessagePort;
  readonly #out: Tray;
  readonly #in: Tray;
  readonly #batchOps: readonly [sent: string, heard: string];
  readonly #postMessage: MessagePort["postMessage"];
  #onMessage: (message: Heard) => void = () => {};
  #isClosed = false;

  /**
   * @param port This end of the channel.
   * @param memory Shared by both ends; {@linkcode LINE_BYTES} long.
   * @param isMain Whether this is the main thread.
   */
  constructor(port: MessagePort, memory: SharedArrayBuffer, isMain: boolean) {
    this.#port = port;
    this.#postMessage = port.postMessage.bind(port);
    const trays = [new Tray(memory, 0), new Tray(memory, LINE_BYTES / 2)] as const;
    [this.#out, this.#in] = isMain ? trays : [trays[1], trays[0]];
    this.#batchOps = isMain ? ["run", "outcomes"] : ["outcomes", "run"];
  }

  /** Sends a message; `moved` buffers are no longer ours. */
  post(message: Sent, moved: ArrayBuffer[] = []): void {
    // A batch must not overtake what is still on its way through the port.
    const out = this.#out;
    if (message.op !== this.#batchOps[0] || !out.isPortEmpty || !out.leave(message as unknown as Batch)) {
      add(out.cells, Cell.posted, 1);
      this.#postMessage(message, moved);
    }
    add(out.cells, Cell.sent, 1);
    notify(out.cells, Cell.sent);
  }

  /**
   * Stops this thread until a batch is left in the shared memory, and takes it. That saves turns of the event
   * loop. Returns without one after `ms`, or when something comes by the port.
   */
  takeWithin(ms: number): void { // hot: per batch
    const { cells } = this.#in;
    const sent = load(cells, Cell.sent); // first, so that nothing can come unnoticed
    const isEmpty = load(cells, Cell.left) === load(cells, Cell.taken) && this.#in.isPortEmpty;
    if (isEmpty) wait(cells, Cell.sent, sent, ms);
    this.take();
  }

  /** Calls `onMessage` with what arrives, in the order in which it was sent. */
  listen(onMessage: (message: Heard) => void): void {
    this.#onMessage = onMessage;
    listenTo<Heard>(this.#port, (message) => {
      this.take(); // it was left before
      add(this.#in.cells, Cell.heard, 1);
      onMessage(message);
    });
    void this.#watch();
  }

  async #watch(): Promise<void> {
    const { cells } = this.#in;
    while (!this.#isClosed) {
      const change = waitAsync(cells, Cell.left, load(cells, Cell.taken));
      if (change.async) await change.value;
      this.take();
    }
  }

  /** Takes what was left in the shared memory. To be called at the end: the other end may be gone. */
  take(): void {
    const batch = this.#in.take();
    if (batch !== undefined) this.#onMessage({ op: this.#batchOps[1], ...batch } as unknown as Heard);
  }

  /** Listens to the shared memory no more. */
  close(): void {
    this.#isClosed = true;
    notify(this.#in.cells, Cell.left);
  }
}

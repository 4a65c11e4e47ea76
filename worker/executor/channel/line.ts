/**
 * The channel between the main thread and an executor thread. A `MessagePort` can carry any message. Small
 * batches use a shared-memory mailbox in each direction instead, which wakes the receiver in half the time.
 *
 * @module
 */

import type { MessagePort } from "node:worker_threads";
import { listenTo, type PackedBytes } from "./packing.ts";

/** Capacity of a mailbox in bytes: enough for the short tasks that are queued in a thread. */
const ROOM = 128 * 1024;
/** Bytes of a batch's header: three integers for the size of its frames, the size of its JSON, and its op. */
const SIZES = 12;
/** The ops that a mailbox can carry. The header stores the index in this list. */
const OPS = ["run", "outcomes", "calls"] as const;

/** Indices of the counters in a mailbox's header. */
const Cell = {
  /** Number of batches written. The receiver waits for this counter to change. */
  left: 0,
  /** Number of batches read. */
  taken: 1,
  /** Number of messages received through the port, in this direction. */
  heard: 2,
  /** Number of messages sent through the port, in this direction. */
  posted: 3,
  /** Byte offset of the first unread batch. */
  first: 4,
} as const;
const HEAD = 4 * 5;

/** Size in bytes of a channel's shared memory: one mailbox per direction. */
export const LINE_BYTES = 2 * (HEAD + ROOM);

// Captured at load time: tasks run in the same realm, and may replace globals.
const { load, add, notify, waitAsync } = Atomics;
const encoder = new TextEncoder();
const encodeInto = encoder.encodeInto.bind(encoder);
const decoder = new TextDecoder();
const decode = decoder.decode.bind(decoder);

/** A message that can go through a mailbox if it is small. */
interface Batch {
  readonly op: string;
  readonly text: string;
  readonly bytes: PackedBytes;
}

/** The shared-memory queue for one direction of the channel. Both threads have an instance. */
class Tray {
  readonly cells: Int32Array<SharedArrayBuffer>;
  readonly #room: Uint8Array<SharedArrayBuffer>;
  /** The same memory, viewed as 32-bit integers. */
  readonly #sizes: Int32Array<SharedArrayBuffer>;
  /** Byte offset at which the writer puts the next batch. */
  #end = 0;
  #scratch: Uint8Array<ArrayBuffer> | undefined = undefined;

  constructor(memory: SharedArrayBuffer, at: number) {
    this.cells = new Int32Array(memory, at, HEAD / 4);
    this.#room = new Uint8Array(memory, at + HEAD, ROOM);
    this.#sizes = new Int32Array(memory, at + HEAD, ROOM / 4);
  }

  /** Whether all messages sent through the port have been received. */
  get isPortEmpty(): boolean {
    return load(this.cells, Cell.heard) === load(this.cells, Cell.posted);
  }

  /** Number of unread batches. */
  get waiting(): number {
    return load(this.cells, Cell.left) - load(this.cells, Cell.taken) | 0;
  }

  /** Appends a batch. Returns false if it does not fit. */
  leave({ text, bytes: { arena, buffers, headers } }: Batch, op: number): boolean { // hot: per batch
    const { cells } = this;
    if (this.waiting === 0) this.#end = cells[Cell.first] = 0;
    const frames = arena.byteLength;
    const at = this.#end + SIZES;
    if (buffers.length > 0 || headers.length > 0 || at + frames + text.length > ROOM) return false;
    this.#scratch ??= new Uint8Array(ROOM); // `encodeInto` can't write to shared memory
    const { read, written } = encodeInto(text, this.#scratch);
    if (read < text.length || at + frames + written > ROOM) return false;
    this.#sizes[this.#end / 4] = frames;
    this.#sizes[this.#end / 4 + 1] = written;
    this.#sizes[this.#end / 4 + 2] = op;
    this.#room.set(new Uint8Array(arena), at);
    this.#room.set(this.#scratch.subarray(0, written), at + frames);
    this.#end = aligned(at + frames + written);
    add(cells, Cell.left, 1);
    return true;
  }

  /** Op of the first unread batch. */
  get nextOp(): string {
    return OPS[this.#sizes[this.cells[Cell.first] as number / 4 + 2] as number] as string;
  }

  /** Removes and returns the first unread batch. */
  take(): Batch { // hot: per batch
    const { cells, nextOp: op } = this;
    const first = cells[Cell.first] as number;
    const frames = this.#sizes[first / 4] as number;
    const end = first + SIZES + frames + (this.#sizes[first / 4 + 1] as number);
    const copy = this.#room.slice(first + SIZES, end) as Uint8Array<ArrayBuffer>;
    cells[Cell.first] = aligned(end);
    add(cells, Cell.taken, 1); // once all batches are read, the writer may restart at offset 0
    const text = decode(copy.subarray(frames));
    return { op, text, bytes: { arena: copy.buffer, buffers: [], headers: [] } };
  }
}

/** Same as `OPS.indexOf(op)`, but a task may have replaced `indexOf`. */
function numberOf(op: string): number { // hot: per batch
  for (let i = 0; i < OPS.length; i++) if (OPS[i] === op) return i;
  return -1;
}

/** Rounds an offset up to a multiple of 4. */
function aligned(at: number): number {
  return at + 3 & ~3;
}

/** Message handler. `isLast` is false if another batch with the same op follows immediately. */
type OnMessage<Heard> = (message: Heard, isLast: boolean) => void;

/** One end of the channel between the main thread and an executor thread. */
export class Line<Sent extends { readonly op: string }, Heard extends { readonly op: string }> {
  readonly #port: MessagePort;
  readonly #out: Tray;
  readonly #in: Tray;
  readonly #postMessage: MessagePort["postMessage"];
  #onMessage: OnMessage<Heard> = () => {};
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
  }

  /** Sends a message. The buffers in `moved` may be transferred, and must not be used afterwards. */
  post(message: Sent, moved: ArrayBuffer[] = []): void {
    // A batch in the mailbox must not overtake messages that are still in the port.
    const out = this.#out;
    const op = numberOf(message.op);
    if (op >= 0 && out.isPortEmpty && out.leave(message as unknown as Batch, op)) {
      notify(out.cells, Cell.left);
    } else {
      add(out.cells, Cell.posted, 1);
      this.#postMessage(message, moved);
    }
  }

  /** Calls `onMessage` with each incoming message, in the order of sending. */
  listen(onMessage: OnMessage<Heard>): void {
    this.#onMessage = onMessage;
    listenTo<Heard>(this.#port, (message) => {
      this.take(); // batches in the mailbox were sent earlier
      add(this.#in.cells, Cell.heard, 1);
      onMessage(message, true);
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

  /** Delivers all unread batches. Call it a last time after the other thread has exited. */
  take(): void {
    for (let count = this.#in.waiting; count > 0; count--) {
      const batch = this.#in.take();
      this.#onMessage(batch as unknown as Heard, count === 1 || this.#in.nextOp !== batch.op);
    }
  }

  /** Stops watching the mailbox. */
  close(): void {
    this.#isClosed = true;
    notify(this.#in.cells, Cell.left);
  }
}

/**
 * The line between the main thread and an executor thread: a port for everything, and beside it, in each
 * direction, shared memory for small batches. That wakes the other end in half the time.
 *
 * @module
 */

import type { MessagePort } from "node:worker_threads";
import { listenTo, type PackedBytes } from "./packing.ts";

/** Bytes of batches that the shared memory takes: enough for the short tasks that wait in a thread. */
const ROOM = 128 * 1024;
/** Each batch begins with three numbers: the bytes of its frames, of the text behind them, and its op. */
const SIZES = 12;
/** The ops of batches, by these numbers. */
const OPS = ["run", "outcomes", "calls"] as const;

/** Counters in the head of a tray. */
const Cell = {
  /** Batches left here so far; both ends wait for a change. */
  left: 0,
  /** Those of them that were taken. */
  taken: 1,
  /** Messages of this direction that came by the port. */
  heard: 2,
  /** Those that were sent by it. */
  posted: 3,
  /** Where the first batch is that was not taken. */
  first: 4,
} as const;
const HEAD = 4 * 5;

/** Bytes of the memory of a line. */
export const LINE_BYTES = 2 * (HEAD + ROOM);

// Tasks run in the same realm, and may replace what is global.
const { load, add, notify, waitAsync } = Atomics;
const encoder = new TextEncoder();
const encodeInto = encoder.encodeInto.bind(encoder);
const decoder = new TextDecoder();
const decode = decoder.decode.bind(decoder);

/** A message that the shared memory can take, if it is small. */
interface Batch {
  readonly op: string;
  readonly text: string;
  readonly bytes: PackedBytes;
}

/** One direction of a line, seen from either end. */
class Tray {
  readonly cells: Int32Array<SharedArrayBuffer>;
  readonly #room: Uint8Array<SharedArrayBuffer>;
  /** The same memory as numbers. */
  readonly #sizes: Int32Array<SharedArrayBuffer>;
  /** Where the writer puts the next batch. */
  #end = 0;
  #scratch: Uint8Array<ArrayBuffer> | undefined = undefined;

  constructor(memory: SharedArrayBuffer, at: number) {
    this.cells = new Int32Array(memory, at, HEAD / 4);
    this.#room = new Uint8Array(memory, at + HEAD, ROOM);
    this.#sizes = new Int32Array(memory, at + HEAD, ROOM / 4);
  }

  /** Whether all that was sent by the port has been heard. */
  get isPortEmpty(): boolean {
    return load(this.cells, Cell.heard) === load(this.cells, Cell.posted);
  }

  /** Number of batches that were left, and not taken yet. */
  get waiting(): number {
    return load(this.cells, Cell.left) - load(this.cells, Cell.taken) | 0;
  }

  /** Leaves a batch behind those that wait, if it fits. */
  leave({ text, bytes: { arena, buffers, headers } }: Batch, op: number): boolean { // hot: per batch
    const { cells } = this;
    if (this.waiting === 0) this.#end = cells[Cell.first] = 0;
    const frames = arena.byteLength;
    const at = this.#end + SIZES;
    if (buffers.length > 0 || headers.length > 0 || at + frames + text.length > ROOM) return false;
    this.#scratch ??= new Uint8Array(ROOM); // not shared, as a text can't be encoded into shared memory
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

  /** Op of the first of the batches that wait. */
  get nextOp(): string {
    return OPS[this.#sizes[this.cells[Cell.first] as number / 4 + 2] as number] as string;
  }

  /** Takes that batch. */
  take(): Batch { // hot: per batch
    const { cells, nextOp: op } = this;
    const first = cells[Cell.first] as number;
    const frames = this.#sizes[first / 4] as number;
    const end = first + SIZES + frames + (this.#sizes[first / 4 + 1] as number);
    const copy = this.#room.slice(first + SIZES, end) as Uint8Array<ArrayBuffer>;
    cells[Cell.first] = aligned(end);
    add(cells, Cell.taken, 1); // from now on the writer may begin at the front again
    const text = decode(copy.subarray(frames));
    return { op, text, bytes: { arena: copy.buffer, buffers: [], headers: [] } };
  }
}

/** As `OPS.indexOf`, which a task may have replaced. */
function numberOf(op: string): number { // hot: per batch
  for (let i = 0; i < OPS.length; i++) if (OPS[i] === op) return i;
  return -1;
}

/** Returns the next place at which a number can be. */
function aligned(at: number): number {
  return at + 3 & ~3;
}

/** Gets a message. If a batch of the same op follows in this turn, `isLast` is false. */
type OnMessage<Heard> = (message: Heard, isLast: boolean) => void;

/** One end of a line. */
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

  /** Sends a message; `moved` buffers are no longer ours. */
  post(message: Sent, moved: ArrayBuffer[] = []): void {
    // A batch must not overtake what is still on its way through the port.
    const out = this.#out;
    const op = numberOf(message.op);
    if (op >= 0 && out.isPortEmpty && out.leave(message as unknown as Batch, op)) {
      notify(out.cells, Cell.left);
    } else {
      add(out.cells, Cell.posted, 1);
      this.#postMessage(message, moved);
    }
  }

  /** Calls `onMessage` with what arrives, in the order in which it was sent. */
  listen(onMessage: OnMessage<Heard>): void {
    this.#onMessage = onMessage;
    listenTo<Heard>(this.#port, (message) => {
      this.take(); // it was left before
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

  /** Hands on all batches that wait. To be called once more when the other end is gone. */
  take(): void {
    for (let count = this.#in.waiting; count > 0; count--) {
      const batch = this.#in.take();
      this.#onMessage(batch as unknown as Heard, count === 1 || this.#in.nextOp !== batch.op);
    }
  }

  /** Listens to the shared memory no more. */
  close(): void {
    this.#isClosed = true;
    notify(this.#in.cells, Cell.left);
  }
}

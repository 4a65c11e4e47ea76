/**
 * The channel between the main thread and an executor thread. A `MessagePort` can carry any message. Small
 * batches use a shared-memory mailbox in each direction instead, which wakes the receiver in half the time.
 */

import type { MessagePort } from "node:worker_threads";
import { listenTo } from "./messages.ts";
import type { PackedBytes } from "./batch_format.ts";

/** Capacity of a mailbox in bytes: enough for the short tasks that are queued in a thread. */
const CAPACITY = 128 * 1024;
/** Bytes of a batch's header: three integers for the size of its frames, the size of its JSON, and its op. */
const BATCH_HEADER_BYTES = 12;
/** The ops that a mailbox can carry. The header stores the index in this list. */
const OPS = ["run", "outcomes", "calls"] as const;

/** Indices of the counters in a mailbox's header. */
const Counter = {
  /** Number of batches written. The receiver waits for this counter to change. */
  writes: 0,
  /** Number of batches read. */
  reads: 1,
  /** Number of messages received through the port, in this direction. */
  received: 2,
  /** Number of messages sent through the port, in this direction. */
  posted: 3,
  /** Byte offset of the first unread batch. */
  first: 4,
} as const;
const MAILBOX_HEADER_BYTES = 4 * 5;

/** Size in bytes of a channel's shared memory: one mailbox per direction. */
export const CHANNEL_BYTES = 2 * (MAILBOX_HEADER_BYTES + CAPACITY);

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
class Mailbox {
  readonly counters: Int32Array<SharedArrayBuffer>;
  readonly #data: Uint8Array<SharedArrayBuffer>;
  /** The same memory, viewed as 32-bit integers. */
  readonly #sizes: Int32Array<SharedArrayBuffer>;
  /** Byte offset at which the writer puts the next batch. */
  #end = 0;
  #scratch: Uint8Array<ArrayBuffer> | undefined = undefined;

  constructor(memory: SharedArrayBuffer, at: number) {
    this.counters = new Int32Array(memory, at, MAILBOX_HEADER_BYTES / 4);
    this.#data = new Uint8Array(memory, at + MAILBOX_HEADER_BYTES, CAPACITY);
    this.#sizes = new Int32Array(memory, at + MAILBOX_HEADER_BYTES, CAPACITY / 4);
  }

  /** Whether all messages sent through the port have been received. */
  get isPortEmpty(): boolean {
    return load(this.counters, Counter.received) === load(this.counters, Counter.posted);
  }

  /** Number of unread batches. */
  get waiting(): number {
    return load(this.counters, Counter.writes) - load(this.counters, Counter.reads) | 0;
  }

  /** Appends a batch. Returns false if it does not fit. */
  write({ text, bytes: { arena, buffers, headers } }: Batch, op: number): boolean { // hot: per batch
    const { counters } = this;
    if (this.waiting === 0) this.#end = counters[Counter.first] = 0;
    const frames = arena.byteLength;
    const at = this.#end + BATCH_HEADER_BYTES;
    if (buffers.length > 0 || headers.length > 0 || at + frames + text.length > CAPACITY) return false;
    this.#scratch ??= new Uint8Array(CAPACITY); // `encodeInto` can't write to shared memory
    const { read, written } = encodeInto(text, this.#scratch);
    if (read < text.length || at + frames + written > CAPACITY) return false;
    this.#sizes[this.#end / 4] = frames;
    this.#sizes[this.#end / 4 + 1] = written;
    this.#sizes[this.#end / 4 + 2] = op;
    this.#data.set(new Uint8Array(arena), at);
    this.#data.set(this.#scratch.subarray(0, written), at + frames);
    this.#end = aligned(at + frames + written);
    add(counters, Counter.writes, 1);
    return true;
  }

  /** Op of the first unread batch. */
  get nextOp(): string {
    return OPS[this.#sizes[this.counters[Counter.first] as number / 4 + 2] as number] as string;
  }

  /** Removes and returns the first unread batch. */
  take(): Batch { // hot: per batch
    const { counters, nextOp: op } = this;
    const first = counters[Counter.first] as number;
    const frames = this.#sizes[first / 4] as number;
    const end = first + BATCH_HEADER_BYTES + frames + (this.#sizes[first / 4 + 1] as number);
    const copy = this.#data.slice(first + BATCH_HEADER_BYTES, end) as Uint8Array<ArrayBuffer>;
    counters[Counter.first] = aligned(end);
    add(counters, Counter.reads, 1); // once all batches are read, the writer may restart at offset 0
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
type OnMessage<Received> = (message: Received, isLast: boolean) => void;

/** One end of the channel between the main thread and an executor thread. */
export class ThreadChannel<Sent extends { readonly op: string }, Received extends { readonly op: string }> {
  readonly #port: MessagePort;
  readonly #out: Mailbox;
  readonly #in: Mailbox;
  readonly #postMessage: MessagePort["postMessage"];
  #onMessage: OnMessage<Received> = () => {};
  #isClosed = false;

  /**
   * @param port This end of the channel.
   * @param memory Shared by both ends; {@linkcode CHANNEL_BYTES} long.
   * @param isMain Whether this is the main thread.
   */
  constructor(port: MessagePort, memory: SharedArrayBuffer, isMain: boolean) {
    this.#port = port;
    this.#postMessage = port.postMessage.bind(port);
    const mailboxes = [new Mailbox(memory, 0), new Mailbox(memory, CHANNEL_BYTES / 2)] as const;
    [this.#out, this.#in] = isMain ? mailboxes : [mailboxes[1], mailboxes[0]];
  }

  /** Sends a message. The buffers in `moved` may be transferred, and must not be used afterwards. */
  post(message: Sent, moved: ArrayBuffer[] = []): void {
    // Use the mailbox only if the port is empty, so that a batch can't overtake earlier messages.
    const out = this.#out;
    const op = numberOf(message.op);
    if (op >= 0 && out.isPortEmpty && out.write(message as unknown as Batch, op)) {
      notify(out.counters, Counter.writes);
    } else {
      add(out.counters, Counter.posted, 1);
      this.#postMessage(message, moved);
    }
  }

  /** Calls `onMessage` with each incoming message, in the order of sending. */
  listen(onMessage: OnMessage<Received>): void {
    this.#onMessage = onMessage;
    listenTo<Received>(this.#port, (message) => {
      this.take(); // first deliver the batches in the mailbox, which were sent earlier
      add(this.#in.counters, Counter.received, 1);
      onMessage(message, true);
    });
    void this.#watch();
  }

  async #watch(): Promise<void> {
    const { counters } = this.#in;
    while (!this.#isClosed) {
      const change = waitAsync(counters, Counter.writes, load(counters, Counter.reads));
      if (change.async) await change.value;
      this.take();
    }
  }

  /** Delivers all unread batches. Call it a last time after the other thread has exited. */
  take(): void {
    for (let count = this.#in.waiting; count > 0; count--) {
      const batch = this.#in.take();
      this.#onMessage(batch as unknown as Received, count === 1 || this.#in.nextOp !== batch.op);
    }
  }

  /** Stops watching the mailbox. */
  close(): void {
    this.#isClosed = true;
    notify(this.#in.counters, Counter.writes);
  }
}

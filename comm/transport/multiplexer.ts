/**
 * Multiplexes many byte streams ("channels") over one connection. Opening a channel needs no handshake and no
 * round trip.
 */

import { pauseIfBusy } from "../../internal/async/event_loop_yield.ts";
import { FrameError } from "../../protocol/framing/frames.ts";
import type { ByteStream } from "./byte_stream.ts";
import { Channel, type ChannelHost, Kind } from "./channel.ts";
import { SLICE_BYTES } from "./write_queue.ts";
import { monotonicNow } from "../../internal/async/real_time.ts";

/** Size of a record header: channel id (4 bytes), byte count (3 bytes) and record kind (1 byte). */
const HEAD_BYTES = 8;
const COUNT_MASK = 2 ** 24 - 1;
const ID_MAX = 2 ** 32 - 1;

/** Once a write has this many bytes, the records of further channels wait for the next write. */
const WRITE_BYTES = 4 * SLICE_BYTES;

/**
 * Maximum number of channels that have unsent records. It protects against a peer that keeps opening channels
 * without reading from the connection.
 */
const READY_MAX = 2 ** 18;

/**
 * After every this many records, the read loop yields to the event loop if it has been busy for a long time.
 */
const RECORDS_IN_A_ROW = 64;

const NO_BYTES = new Uint8Array(0);

/** Multiplexes channels over a connection. Only one side opens channels. */
export class Multiplexer {
  /** Resolves when the connection has closed: to the error, or to undefined after a graceful close. */
  readonly ended: Promise<Error | undefined>;
  /** Number of bytes written to the connection. */
  writtenBytes = 0;
  /** Number of bytes read from the connection. */
  readBytes = 0;
  readonly #connection: ByteStream;
  readonly #accept: ((channel: ByteStream) => void) | undefined;
  readonly #host: ChannelHost;
  readonly #channels = new Map<number, Channel>();
  /** Channels that have records to send, in FIFO order. */
  readonly #ready = new Set<Channel>();
  #lastId = 0;
  #isWriting = false;
  /** Write buffer, which is reused because allocating one per write would cost more than the copy. */
  #memory = NO_BYTES;
  #isRetired = false;
  #isOver = false;
  #failure: Error | undefined = undefined;
  readonly #head = new DataView(new ArrayBuffer(HEAD_BYTES));
  #headLength = 0;
  /** Number of payload bytes of the current data record that have not arrived yet. */
  #left = 0;

  /**
   * Takes over a connection, which must have no pending read.
   *
   * @param accept Receives the channels that the peer opens. Absent on the side that opens them.
   */
  constructor(connection: ByteStream, accept?: (channel: ByteStream) => void) {
    this.#connection = connection;
    this.#accept = accept;
    this.#host = {
      connection,
      onReady: (channel) => this.#sendSoon(channel),
      onEnd: (channel) => this.#forget(channel),
    };
    this.ended = this.#read();
  }

  /** Opens a new channel. Returns undefined if the connection is closed or retired. */
  open(): ByteStream | undefined {
    if (this.#isOver || this.#isRetired || this.#lastId === ID_MAX) return undefined;
    const channel = new Channel(++this.#lastId, this.#host, true);
    this.#channels.set(channel.id, channel);
    this.#sendSoon(channel);
    return channel;
  }

  /** Whether any channel is still open. */
  isInUse(): boolean {
    return this.#channels.values().some(({ isAborted }) => !isAborted);
  }

  /** Stops opening channels, and closes the connection once the last channel has closed. */
  retire(): void {
    this.#isRetired = true;
    this.#closeIfDone();
  }

  #closeIfDone(): void {
    if (!this.#isRetired || this.#isOver || this.#isWriting || this.#channels.size > 0) return;
    this.#isOver = true;
    this.#connection.close().catch(() => {}); // no channel is left to report an error to
  }

  #forget(channel: Channel): void {
    this.#channels.delete(channel.id);
    this.#ready.delete(channel);
    this.#closeIfDone();
  }

  #sendSoon(channel: Channel): void { // hot: per batch
    this.#ready.add(channel);
    if (this.#isWriting) return;
    this.#isWriting = true;
    queueMicrotask(() => void this.#write());
  }

  /**
   * Writes until no channel is ready. Records that become ready during one write are batched into the next.
   */
  async #write(): Promise<void> {
    const whenSent: (() => void)[] = [];
    try {
      while (this.#ready.size > 0) {
        const bytes = this.#takeRecords(whenSent);
        this.writtenBytes += bytes.length;
        if (bytes.length > 0) await this.#connection.write([bytes]);
        for (const notify of whenSent.splice(0)) notify();
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      for (const notify of whenSent) notify();
      this.#isWriting = false;
      this.#closeIfDone();
    }
  }

  #takeRecords(whenSent: (() => void)[]): Uint8Array { // hot: per batch
    const records: [id: number, kind: number, value: Uint8Array | number][] = [];
    let length = 0;
    for (const channel of this.#ready) {
      if (length >= WRITE_BYTES) break;
      this.#ready.delete(channel);
      const notify = channel.take((kind, value) => {
        records.push([channel.id, kind, value]);
        length += HEAD_BYTES + (typeof value === "number" ? 0 : value.length);
      });
      if (notify !== undefined) whenSent.push(notify);
    }
    if (length > this.#memory.length) this.#memory = new Uint8Array(2 * length);
    const bytes = this.#memory.subarray(0, length);
    const view = new DataView(bytes.buffer);
    let at = 0;
    for (const [id, kind, value] of records) {
      view.setUint32(at, id, true);
      view.setUint32(at + 4, (kind << 24) | (typeof value === "number" ? value : value.length), true);
      at += HEAD_BYTES;
      if (typeof value === "number") continue;
      bytes.set(value, at);
      at += value.length;
    }
    return bytes;
  }

  #fail(error: unknown): void {
    if (!this.#isOver) this.#failure ??= error instanceof Error ? error : new Error(String(error));
    this.#connection.abort();
  }

  async #read(): Promise<Error | undefined> {
    try {
      let records = 0;
      for (let chunk = await this.#connection.read(); chunk !== null; chunk = await this.#connection.read()) {
        const began = monotonicNow();
        this.readBytes += chunk.length;
        for (let at = 0; at < chunk.length;) { // hot: per batch
          at = this.#left > 0 ? this.#readData(chunk, at) : this.#readHead(chunk, at);
          const pause = ++records % RECORDS_IN_A_ROW === 0 ? pauseIfBusy("go on", began) : undefined;
          if (pause !== undefined) await pause;
        }
      }
    } catch (error) {
      this.#fail(error);
    }
    this.#isOver = true;
    for (const channel of this.#channels.values()) channel.end(this.#failure);
    this.#connection.abort();
    return this.#failure;
  }

  /**
   * Delivers payload bytes to their channel, or drops them if it is closed. Returns the new offset in
   * `chunk`.
   */
  #readData(chunk: Uint8Array, at: number): number {
    const bytes = chunk.subarray(at, at + this.#left);
    this.#left -= bytes.length;
    this.#channels.get(this.#head.getUint32(0, true))?.receive(bytes);
    return at + bytes.length;
  }

  #readHead(chunk: Uint8Array, from: number): number {
    const head = this.#head;
    let at = from;
    while (this.#headLength < HEAD_BYTES && at < chunk.length) {
      head.setUint8(this.#headLength++, chunk[at++] ?? 0);
    }
    if (this.#headLength < HEAD_BYTES) return at;
    this.#headLength = 0;
    this.#handle(head.getUint32(0, true), head.getUint8(7), head.getUint32(4, true) & COUNT_MASK);
    return at;
  }

  #handle(id: number, kind: number, count: number): void {
    if (kind === Kind.open) return this.#admit(id);
    if (id === 0 || id > this.#lastId) {
      throw new FrameError(`Received a record for channel ${id}, which was never opened`);
    }
    if (kind === Kind.data) this.#left = count;
    else if (kind === Kind.credit) this.#channels.get(id)?.addCredit(count);
    else if (kind === Kind.end) this.#channels.get(id)?.end();
    else throw new FrameError(`Channel record has the unknown kind ${kind}`);
  }

  #admit(id: number): void {
    if (this.#accept === undefined) {
      throw new FrameError("The peer opened a channel, but only this side may open channels");
    }
    if (id !== this.#lastId + 1) {
      throw new FrameError(
        `Channel ${id} was opened out of order: the previous channel id was ${this.#lastId}`,
      );
    }
    if (this.#ready.size >= READY_MAX) {
      throw new FrameError("Too many channels are open with data that the peer has not read");
    }
    const channel = new Channel(++this.#lastId, this.#host, false);
    this.#channels.set(id, channel);
    this.#accept(channel);
  }
}

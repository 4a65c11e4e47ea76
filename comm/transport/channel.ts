/**
 * A channel: one of the byte streams that are multiplexed over a connection (`multiplexer.ts`), with
 * credit-based flow control.
 */

import { FrameError } from "../../protocol/framing/frames.ts";
import type { TlsInfo } from "../../security/tls_session_info.ts";
import type { ByteStream, SocketAddress } from "./byte_stream.ts";
import { UnreadBytes } from "./unread_bytes.ts";
import { SLICE_BYTES, WriteQueue } from "./write_queue.ts";

/**
 * Initial flow-control window: the number of bytes that may be sent on a channel before its reader grants
 * more credit. A sender may exceed it by one record. The window keeps a slow reader from blocking other
 * channels.
 */
export const WINDOW_BYTES: number = 2 ** 20;
/** Largest window, which a reader that keeps up is given. It allows 160 MB/s with round trips of 50 ms. */
export const WINDOW_MAX_BYTES: number = 8 * WINDOW_BYTES;

/** Kinds of records on a multiplexed connection (`docs/internals/wire.md`, "Channels"). */
export const Kind = { open: 0, data: 1, credit: 2, end: 3 } as const;

/**
 * Receives a record to send. `value` is the payload of a `data` record, or the byte count of a `credit`
 * record.
 */
export type OnRecord = (kind: number, value: Uint8Array | number) => void;

/** What a channel needs from its multiplexer. */
export interface ChannelHost {
  /** The shared connection. */
  readonly connection: ByteStream;
  /** Signals that the channel has records to send, so that {@linkcode Channel.take} must be called soon. */
  onReady(channel: Channel): void;
  /** Signals that the channel is closed, and accepts no more records. */
  onEnd(channel: Channel): void;
}

/**
 * A multiplexed byte stream. Unlike a socket it cannot be half-closed: either side closes both directions.
 */
export class Channel implements ByteStream {
  /** Id of the channel, unique within its connection. */
  readonly id: number;
  readonly localAddr: SocketAddress;
  readonly remoteAddr: SocketAddress;
  readonly tls?: TlsInfo;
  sentBytes = 0;
  /** Whether this side has aborted the channel. The `end` record may not have been sent yet. */
  isAborted = false;
  readonly #host: ChannelHost;
  readonly #writes = new WriteQueue<PromiseWithResolvers<void>>();
  /** Bytes that may still be sent. */
  #credit = WINDOW_BYTES;
  /** The window of the peer's data. */
  #window = WINDOW_BYTES;
  #windowMax = WINDOW_MAX_BYTES;
  #onUnread: ((bytes: number) => void) | undefined = undefined;
  /** Number of bytes that were read since the window was last adapted. */
  #keptUpBytes = 0;
  /** Whether the reader has waited for data since the last credit. */
  #hasWaited = false;
  readonly #unread = new UnreadBytes();
  /** Number of received bytes for which the peer has not been given new credit yet. */
  #held = 0;
  /** Number of the `#held` bytes that the reader has consumed. */
  #freed = 0;
  #reader: PromiseWithResolvers<Uint8Array | null> | undefined = undefined;
  /** Destination buffer for the next bytes, if the last read provided one. */
  #room: Uint8Array | undefined = undefined;
  /**
   * Sending state of the channel. `new`: the `open` record has not been sent yet. `open`: the `open` record
   * has been sent, but the `end` record has not. `over`: nothing is left to send.
   */
  #stage: "new" | "open" | "over";
  /** Set when this side closes or aborts; reads and writes reject with this error. */
  #error: Error | undefined = undefined;
  /** Set when the shared connection broke. Bytes that arrived earlier can still be read. */
  #broken: Error | undefined = undefined;
  readonly #closed = Promise.withResolvers<void>();

  /** @param isOwn Whether this side opens the channel. */
  constructor(id: number, host: ChannelHost, isOwn: boolean) {
    const { localAddr, remoteAddr, tls } = host.connection;
    this.id = id;
    this.localAddr = localAddr;
    this.remoteAddr = remoteAddr;
    if (tls !== undefined) this.tls = tls;
    this.#host = host;
    this.#stage = isOwn ? "new" : "open";
  }

  read(room?: Uint8Array): Promise<Uint8Array | null> {
    this.#room = undefined;
    if (this.#error !== undefined) return Promise.reject(this.#error);
    const chunk = this.#unread.shift();
    if (chunk !== undefined) return Promise.resolve(this.#consume(chunk));
    if (this.#broken !== undefined) return Promise.reject(this.#broken);
    if (this.#stage === "over") return Promise.resolve(null);
    this.#room = room;
    this.#hasWaited = true;
    return (this.#reader = Promise.withResolvers()).promise;
  }

  watchUnread(windowBytes: number, onUnread: (bytes: number) => void): void {
    this.#windowMax = Math.min(Math.max(Math.floor(windowBytes), this.#window), WINDOW_MAX_BYTES);
    this.#onUnread = onUnread;
  }

  #consume(chunk: Uint8Array): Uint8Array {
    if (this.#error === undefined) this.#onUnread?.(this.#unread.length);
    this.#freed += chunk.length;
    if (this.#hasCreditToGive) this.#host.onReady(this);
    return chunk;
  }

  get #hasCreditToGive(): boolean {
    return this.#stage === "open" && this.#freed >= WINDOW_BYTES / 4;
  }

  write(chunks: readonly Uint8Array[]): Promise<void> {
    const error = this.#error ?? this.#broken;
    if (error !== undefined) return Promise.reject(error);
    // Writes after a graceful close by the peer succeed without sending anything; see `end`.
    if (this.#stage === "over") return Promise.resolve();
    const waiter = Promise.withResolvers<void>();
    if (this.#writes.push(chunks, waiter)) this.#host.onReady(this);
    else waiter.resolve();
    return waiter.promise;
  }

  close(): Promise<void> {
    this.#stop(new Error("Connection was closed by this side"));
    return this.#closed.promise;
  }

  abort(reason: Error = new Error("Connection was aborted by this side")): void {
    this.isAborted = true;
    this.#stop(reason);
    for (const { reject } of this.#writes.clear()) reject(reason);
    this.#closed.resolve();
  }

  #stop(reason: Error): void {
    this.#error ??= reason;
    this.#unread.clear();
    this.#reader?.reject(this.#error);
    this.#reader = undefined;
    if (this.#stage !== "over") this.#host.onReady(this);
  }

  /**
   * Passes the channel's next records to the multiplexer, which copies them synchronously. Passes at most one
   * slice of data, so that channels share the connection fairly.
   *
   * @returns A callback, if any, to run once these records are sent.
   */
  take(send: OnRecord): (() => void) | undefined { // hot: per batch
    if (this.#stage === "over") return undefined;
    if (this.#stage === "new") send(Kind.open, 0);
    this.#stage = "open";
    if (this.#hasCreditToGive) {
      send(Kind.credit, this.#freed + this.#resizeWindow());
      this.#held -= this.#freed;
      this.#freed = 0;
    }
    if (this.#credit > 0) this.#takeSlice(send);
    if (!this.#writes.isEmpty) {
      if (this.#credit > 0) this.#host.onReady(this);
    } else if (this.#error !== undefined) {
      send(Kind.end, 0);
      this.#stage = "over";
      this.#host.onEnd(this);
      return this.#closed.resolve;
    }
    return undefined;
  }

  /**
   * Adapts the window before credit is given, and returns the change in bytes. The window doubles with each
   * round trip while the reader waits for data, and shrinks while data waits for the reader.
   */
  #resizeWindow(): number {
    const before = this.#window;
    this.#keptUpBytes += this.#freed;
    if (this.#unread.length > WINDOW_BYTES) {
      this.#window = Math.max(before - this.#freed, WINDOW_BYTES);
      this.#keptUpBytes = 0;
    } else if (this.#hasWaited) {
      this.#window = Math.min(before + this.#keptUpBytes, 2 * before, this.#windowMax);
      this.#keptUpBytes = 0;
    }
    this.#hasWaited = false;
    return this.#window - before;
  }

  #takeSlice(send: OnRecord): void {
    let slice: Uint8Array | undefined;
    try {
      slice = this.#writes.take();
    } catch (error) {
      return this.abort(error as TypeError); // part of a message is lost, so the peer cannot resynchronize
    }
    if (slice === undefined) return;
    send(Kind.data, slice);
    this.#credit -= slice.length;
    this.sentBytes += slice.length;
    for (const { resolve } of this.#writes.sent()) resolve();
  }

  /**
   * Receives bytes from the peer. They are valid only during the call.
   *
   * @throws {FrameError} If the peer exceeded its credit.
   */
  receive(bytes: Uint8Array): void { // hot: per batch
    this.#held += bytes.length;
    if (this.#held > this.#window + SLICE_BYTES) {
      throw new FrameError("A channel received more bytes than its flow-control credit");
    }
    if (this.#error !== undefined) {
      // Discard the bytes, but keep granting credit. Otherwise both sides could deadlock if they close with
      // unsent data.
      this.#consume(bytes);
      return;
    }
    this.#store(bytes);
    const chunk = this.#reader && this.#unread.shift();
    if (chunk === undefined) return this.#onUnread?.(this.#unread.length);
    this.#reader?.resolve(this.#consume(chunk));
    this.#reader = undefined;
  }

  #store(bytes: Uint8Array): void {
    const room = this.#room;
    const fits = room !== undefined && bytes.length <= room.length;
    this.#room = fits ? room.subarray(bytes.length) : undefined;
    if (!fits) return this.#unread.pushCopy(bytes);
    room.set(bytes);
    this.#unread.push(room.subarray(0, bytes.length));
  }

  /** Adds the credit that the peer granted after reading `bytes` bytes. */
  addCredit(bytes: number): void {
    this.#credit = Math.min(this.#credit + bytes, WINDOW_MAX_BYTES);
    if (!this.#writes.isEmpty) this.#host.onReady(this);
  }

  /**
   * Called when the peer closed the channel or the whole connection, or the connection broke with `error`.
   */
  end(error?: Error): void {
    this.#stage = "over";
    this.#broken = error;
    this.#host.onEnd(this);
    if (error === undefined) this.#reader?.resolve(null);
    else this.#reader?.reject(error);
    this.#reader = undefined;
    // After a graceful close, writes succeed: a failed write would abort the comm before it has read the
    // peer's last messages.
    for (const { resolve, reject } of this.#writes.clear()) {
      if (error === undefined) resolve();
      else reject(error);
    }
    this.#closed.resolve();
  }
}

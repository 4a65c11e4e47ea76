/**
 * One of the byte streams that share a link (`carrier.ts`).
 *
 * @module
 */

import { Fifo } from "../../internal/collections/fifo.ts";
import { FrameError } from "../../protocol/framing/frames.ts";
import type { TlsInfo } from "../../security/peer.ts";
import type { ByteStream, SocketAddress } from "./byte_stream.ts";
import { SLICE_BYTES, Slices } from "./slices.ts";

/**
 * Bytes that may be sent on a channel before its reader has given credit for more; the last slice may go
 * beyond that. So a reader that waits holds up no other channel.
 */
export const WINDOW_BYTES: number = 2 ** 20;

/** Kinds of records on a carrier (`docs/wire.md`, "Channels"). */
export const Kind = { open: 0, data: 1, credit: 2, end: 3 } as const;

/** Takes a record to send. `value` is the bytes of `data`, and their number for `credit`. */
export type OnRecord = (kind: number, value: Uint8Array | number) => void;

/** What a channel needs from its carrier. */
export interface ChannelHost {
  /** The link that is shared. */
  readonly link: ByteStream;
  /** The channel has records to send: {@linkcode Channel.take} is to be called soon. */
  onReady(channel: Channel): void;
  /** It takes no more records. */
  onEnd(channel: Channel): void;
}

/** A channel. Unlike a socket it is never half open: an end from either side is that of both directions. */
export class Channel implements ByteStream {
  /** Its number on its carrier. */
  readonly id: number;
  readonly localAddr: SocketAddress;
  readonly remoteAddr: SocketAddress;
  readonly tls?: TlsInfo;
  sentBytes = 0;
  /** Whether this side has aborted it. Its end may still have to be sent. */
  isAborted = false;
  readonly #host: ChannelHost;
  readonly #writes = new Slices<PromiseWithResolvers<void>>();
  /** Bytes that may still be sent. */
  #credit = WINDOW_BYTES;
  readonly #unread = new Fifo<Uint8Array>();
  /** Bytes that have come, and for which the peer was not given credit yet. */
  #held = 0;
  /** Those of them that were read. */
  #freed = 0;
  #reader: PromiseWithResolvers<Uint8Array | null> | undefined = undefined;
  /** Where the next bytes belong, if the last read has said so. */
  #room: Uint8Array | undefined = undefined;
  /** The peer has to hear of it (`new`), or of its end; or there is nothing more to say (`over`). */
  #stage: "new" | "open" | "over";
  /** Why this side reads and writes no more. */
  #error: Error | undefined = undefined;
  /** Why the link broke. What came before can still be read. */
  #broken: Error | undefined = undefined;
  readonly #closed = Promise.withResolvers<void>();

  /** @param isOwn Whether this side opens it. */
  constructor(id: number, host: ChannelHost, isOwn: boolean) {
    const { localAddr, remoteAddr, tls } = host.link;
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
    if (chunk !== undefined) return Promise.resolve(this.#handOut(chunk));
    if (this.#broken !== undefined) return Promise.reject(this.#broken);
    if (this.#stage === "over") return Promise.resolve(null);
    this.#room = room;
    return (this.#reader = Promise.withResolvers()).promise;
  }

  #handOut(chunk: Uint8Array): Uint8Array {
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
    if (this.#stage === "over") return Promise.resolve(); // see `end`
    const waiter = Promise.withResolvers<void>();
    if (this.#writes.push(chunks, waiter)) this.#host.onReady(this);
    else waiter.resolve();
    return waiter.promise;
  }

  close(): Promise<void> {
    this.#stop(new Error("Link was closed by this side"));
    return this.#closed.promise;
  }

  abort(reason: Error = new Error("Link was aborted by this side")): void {
    this.isAborted = true;
    this.#stop(reason);
    for (const { reject } of this.#writes.clear()) reject(reason);
    this.#closed.resolve();
  }

  #stop(reason: Error): void {
    this.#error ??= reason;
    this.#unread.drop(this.#unread.size);
    this.#reader?.reject(this.#error);
    this.#reader = undefined;
    if (this.#stage !== "over") this.#host.onReady(this);
  }

  /**
   * Gives its next records to the carrier, which copies them at once. There is one slice of data at most, so
   * that channels take turns.
   *
   * @returns What to call when these records were sent, if anything.
   */
  take(send: OnRecord): (() => void) | undefined { // hot: per batch
    if (this.#stage === "over") return undefined;
    if (this.#stage === "new") send(Kind.open, 0);
    this.#stage = "open";
    if (this.#hasCreditToGive) {
      send(Kind.credit, this.#freed);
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

  #takeSlice(send: OnRecord): void {
    let slice: Uint8Array | undefined;
    try {
      slice = this.#writes.take();
    } catch (error) {
      return this.abort(error as TypeError); // the peer can't find the next message
    }
    if (slice === undefined) return;
    send(Kind.data, slice);
    this.#credit -= slice.length;
    this.sentBytes += slice.length;
    for (const { resolve } of this.#writes.sent()) resolve();
  }

  /**
   * Takes bytes of the peer, which are valid during the call.
   *
   * @throws {FrameError} If the peer had no credit for them.
   */
  receive(bytes: Uint8Array): void { // hot: per batch
    this.#held += bytes.length;
    if (this.#held > WINDOW_BYTES + SLICE_BYTES) {
      throw new FrameError("A channel got more than its credit");
    }
    if (this.#error !== undefined) {
      this.#handOut(bytes); // else two sides that close with much to say would wait for each other
      return;
    }
    const chunk = this.#copyOf(bytes);
    if (this.#reader === undefined) return this.#unread.push(chunk);
    this.#reader.resolve(this.#handOut(chunk));
    this.#reader = undefined;
  }

  #copyOf(bytes: Uint8Array): Uint8Array {
    const room = this.#room;
    const fits = room !== undefined && bytes.length <= room.length;
    this.#room = fits ? room.subarray(bytes.length) : undefined;
    if (!fits) return new Uint8Array(bytes);
    room.set(bytes);
    return room.subarray(0, bytes.length);
  }

  /** The peer has read so many bytes. */
  addCredit(bytes: number): void {
    this.#credit = Math.min(this.#credit + bytes, WINDOW_BYTES);
    if (!this.#writes.isEmpty) this.#host.onReady(this);
  }

  /** The peer has ended it, or the whole link; or the link broke with `error`. */
  end(error?: Error): void {
    this.#stage = "over";
    this.#broken = error;
    this.#host.onEnd(this);
    if (error === undefined) this.#reader?.resolve(null);
    else this.#reader?.reject(error);
    this.#reader = undefined;
    // After an orderly end no write fails: the comm would stop reading, and lose the peer's last words.
    for (const { resolve, reject } of this.#writes.clear()) {
      if (error === undefined) resolve();
      else reject(error);
    }
    this.#closed.resolve();
  }
}

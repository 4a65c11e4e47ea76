/**
 * Comms over byte streams, for `tcp://` and `tls://`. Source: `distributed/comm/tcp.py`.
 *
 * A failed read or write drops the connection, because it is unknown how much was transferred. A message that
 * is correctly framed but cannot be decoded does not: `read` rejects with the reason, and the next message
 * can still be read.
 */

import { FairQueue } from "../../internal/async/fair_queue.ts";
import { pauseIfBusy } from "../../internal/async/event_loop_yield.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { sum } from "../../internal/sum.ts";
import type { Grant } from "../../protocol/messages/types/access_grant.ts";
import { encodeFrames, type FrameMemory, FrameReader } from "../../protocol/framing/frames.ts";
import type { DecodeLimits } from "../../protocol/msgpack/decode_limits.ts";
import {
  decodeLimits,
  decodeMessage,
  encodeMessage,
  type EncodeOptions,
} from "../../protocol/framing/message.ts";
import type { MessageLimits } from "../../protocol/framing/message_limits.ts";
import { vettedForPython } from "../../protocol/values/untrusted_payloads.ts";
import { TlsRefusedError } from "../../security/tls_errors.ts";
import type { ByteStream } from "../transport/byte_stream.ts";
import { Multiplexer } from "../transport/multiplexer.ts";
import type { Channels, Comm, HandshakeInfo, HandshakeStamp, RelayedPeer, SpliceWatcher } from "./comm.ts";
import type { PeerCertificate, TlsInfo } from "../../security/tls_session_info.ts";
import type { CommOptions } from "./connection_options.ts";
import { CommClosed } from "./errors.ts";
import { messageOf } from "../../internal/errors.ts";
import {
  ClosedBeforeHandshake,
  formsFor,
  HandshakeError,
  handshakeInfo,
  isPython,
  negotiate,
  parseHandshake,
  releaseMismatch,
  SpeaksTlsError,
} from "./handshake.ts";
import { decodeFairly, decodeFromPython } from "./large_messages.ts";
import { DEFAULT_CONNECTION_LIMITS, type FullConnectionLimits } from "./limits/limits.ts";
import { type CommMessageLimits, messageLimitsFor, NO_MESSAGE_LIMITS } from "./message_limits.ts";
import { monotonicNow } from "../../internal/async/real_time.ts";

/** Maximum number of entries of one map in a request. Responses and graphs can have more. */
const MAP_ENTRIES = 250_000;

/**
 * If reading a chunk took longer than this many milliseconds, the read has already yielded to the event loop,
 * so no extra pause is needed.
 */
const SLOW_MS = 10;

/** Fair scheduling of requests among peers, shared by all roles in this process. */
const turns = new FairQueue();

/** Options of a comm over a byte stream. */
export interface StreamCommOptions {
  /** Limits on the peer's messages. */
  readonly limits?: Partial<FullConnectionLimits> | undefined;
  /** Whether the peer opened the connection. */
  readonly isAccepted: boolean;
  /** Address of the local end. */
  readonly localAddress: Address;
  /** Address of the peer. */
  readonly peerAddress: Address;
  readonly peerIp?: string | undefined;
  /** Compression that this side offers. */
  readonly compression: string | null;
  readonly silenceTimeout?: number | undefined;
  readonly shardBytes?: number | undefined;
  readonly memory?: FrameMemory | undefined;
  /** Overrides fields of this side's handshake message. */
  readonly handshake?: Partial<HandshakeInfo> | undefined;
  /** Whether this side's handshake, from {@linkcode encodedHandshake}, was already sent. Default: false. */
  readonly isHandshakeSent?: boolean | undefined;
  /** Aborted when the handshake times out, which drops the connection. */
  readonly signal?: AbortSignal | undefined;
}

/** Returns this side's handshake message, and the size limits that it announces to the peer. */
function ownTerms(options: StreamCommOptions, grant?: Grant) {
  const { localAddress, peerAddress, compression, silenceTimeout: silence } = options;
  const limits = { ...DEFAULT_CONNECTION_LIMITS, ...options.limits };
  const ours = messageLimitsFor(limits, grant, options.isAccepted);
  const more = {
    limits: ours,
    ...silence !== undefined && { silence },
  };
  const local = { ...handshakeInfo(localAddress, peerAddress, compression, more), ...options.handshake };
  return { limits, ours, local };
}

/**
 * Returns this side's handshake for the peer at the far end of a relayed connection.
 *
 * @param isAccepted Whether that peer is the caller.
 * @param grant Rights of that peer.
 */
export function relayedHandshake(options: CommOptions, isAccepted: boolean, grant?: Grant): HandshakeInfo {
  const unknown = "" as Address; // addresses only decide whether compression is offered
  const ends = { localAddress: unknown, peerAddress: unknown, compression: null, isAccepted };
  return { ...ownTerms({ ...options, ...ends }, grant).local, compression: options.compression ?? null };
}

function decodingFor(limits: FullConnectionLimits, isAccepted: boolean, peer: HandshakeInfo): DecodeLimits {
  const mapEntries = isAccepted ? MAP_ENTRIES : Infinity;
  return decodeLimits({ depth: limits.messageDepth, mapEntries, forms: formsFor(peer) });
}

function bytesOf(local: HandshakeInfo): readonly Uint8Array[] {
  return encodeFrames(encodeMessage(local, { compression: null }));
}

/** Returns the encoded handshake of the dialling side, for callers that need it before they connect. */
export function encodedHandshake(
  options: StreamCommOptions & { readonly compression: null },
): readonly Uint8Array[] {
  return bytesOf(ownTerms(options).local);
}

/**
 * Returns an encoded handshake again, with the sandbox or the job of the code that sends it.
 *
 * @throws {Error} If `encoded` is not a whole handshake of this package, or the permissions don't fit.
 */
export function withStamp(encoded: Uint8Array, stamp: HandshakeStamp): readonly Uint8Array[] {
  const { handshakeFrames: frames, handshakeBytes: bytes } = DEFAULT_CONNECTION_LIMITS;
  const reader = new FrameReader({ frames, bytes });
  reader.push(encoded);
  const message = reader.next();
  const { javascript, ...rest } = parseHandshake(message && decodeMessage(message));
  if (javascript === undefined) {
    throw new HandshakeError("a sandboxed task or a job can't connect as a Python peer");
  }
  const chunks = bytesOf({ ...rest, javascript: { ...javascript, ...stamp } });
  if (sum(chunks, (chunk) => chunk.length) <= bytes) return chunks;
  throw new HandshakeError(
    `the task's permissions exceed the ${bytes} bytes of a handshake: name fewer paths and hosts`,
  );
}

/**
 * Exchanges handshakes on `stream` and returns the comm. The peer's handshake is limited to a few KiB.
 *
 * @throws {ClosedBeforeHandshake} If the peer disconnected first.
 * @throws {HandshakeError} If the peer's first message is not a compatible handshake.
 */
export async function openStreamComm(stream: ByteStream, options: StreamCommOptions): Promise<Comm> {
  const { signal } = options;
  const { limits, ours, local } = ownTerms(options, stream.tls?.peer.grant);
  const onAbort = () => stream.abort();
  signal?.addEventListener("abort", onAbort, { once: true });
  try {
    signal?.throwIfAborted();
    const handshakeLimits = { frames: limits.handshakeFrames, bytes: limits.handshakeBytes };
    const reader = new FrameReader(handshakeLimits, options.memory, !options.isAccepted);
    const [first, written] = await Promise.allSettled([
      readFirst(stream, reader),
      options.isHandshakeSent === true ? undefined : stream.write(bytesOf(local)),
    ]);
    signal?.throwIfAborted();
    // Report a read error first, because it explains more than the write error.
    if (first.status === "rejected") throw first.reason;
    if (written.status === "rejected") throw closedEarly(stream, messageOf(written.reason), written.reason);
    const remote = parseHandshake(first.value);
    // Only the dialling side compares releases here. A server does so at each request, so that it can log the
    // refusal and reply with it.
    const fault = options.isAccepted ? undefined : releaseMismatch(remote);
    if (fault !== undefined) throw new HandshakeError(fault);
    const { compression: negotiated } = negotiate(local, remote);
    const decoding = decodingFor(limits, options.isAccepted, remote);
    return new StreamComm(stream, reader, {
      options,
      peerInfo: remote,
      compression: negotiated,
      ours,
      decoding,
    });
  } catch (error) {
    stream.abort();
    throw signal?.aborted === true ? signal.reason : error;
  } finally {
    signal?.removeEventListener("abort", onAbort);
  }
}

async function readFirst(stream: ByteStream, reader: FrameReader): Promise<unknown> {
  let seen = 0;
  for (;;) {
    let chunk: Uint8Array | null;
    try {
      chunk = await stream.read();
    } catch (cause) {
      throw cause instanceof TlsRefusedError ? cause : closedEarly(stream, messageOf(cause), cause, seen > 0);
    }
    if (chunk === null) throw closedEarly(stream, "the peer closed the connection", undefined, seen > 0);
    if (seen === 0 && looksLikeTls(chunk)) {
      throw new SpeaksTlsError(
        `the other end speaks TLS, but this connection is plain TCP: use "tls://" at both ends`,
      );
    }
    if (seen === 0 && looksLikeHttp(chunk)) {
      throw new HandshakeError(
        "the other end speaks HTTP, such as a dashboard: use the address of the scheduler, which its log shows " +
          'after "Scheduler at"; its port is usually 8786',
      );
    }
    seen += chunk.length;
    try {
      reader.push(chunk);
      const frames = reader.next();
      if (frames !== undefined) return decodeMessage(frames);
    } catch (cause) {
      throw new HandshakeError(`the other end does not speak Dask's protocol: ${messageOf(cause)}`, {
        cause,
      });
    }
  }
}

function closedEarly(
  stream: ByteStream,
  message: string,
  cause?: unknown,
  hasBegun?: boolean,
): ClosedBeforeHandshake {
  return new ClosedBeforeHandshake(message, stream.tls !== undefined, { cause }, hasBegun);
}

/**
 * Whether `chunk` starts with a TLS alert or handshake record. A Dask message is very unlikely to start with
 * the same bytes.
 */
function looksLikeTls(chunk: Uint8Array): boolean {
  return (chunk[0] === 0x15 || chunk[0] === 0x16) && chunk[1] === 3 && (chunk[2] ?? 0) <= 4 &&
    chunk.length >= 3;
}

/** Whether `chunk` starts with an HTTP response. */
function looksLikeHttp(chunk: Uint8Array): boolean {
  return new TextDecoder().decode(chunk.subarray(0, 7)) === "HTTP/1.";
}

/** The parameters negotiated in the handshake. They also apply to the connection's channels. */
interface Terms {
  readonly options: Omit<StreamCommOptions, "signal">;
  readonly peerInfo: HandshakeInfo;
  readonly compression: string | null;
  readonly ours: CommMessageLimits;
  readonly decoding: DecodeLimits;
}

class StreamComm implements Comm {
  readonly localAddress: Address;
  readonly peerAddress: Address;
  readonly peerInfo: HandshakeInfo;
  tls?: TlsInfo;
  readonly carrier: Comm | undefined;
  readonly #terms: Terms;
  readonly #stream: ByteStream;
  readonly #reader: FrameReader;
  readonly #ours: CommMessageLimits;
  readonly #theirs: CommMessageLimits;
  #use: keyof CommMessageLimits = "request";
  #encoding: EncodeOptions;
  #decoding: DecodeLimits;
  #reading = false;
  /** Number of bytes that were written to the stream so far. */
  #writtenBytes: number;
  #receivedBytes = 0;
  /** The multiplexer, which takes over reading and writing after `startMultiplexing`. */
  #channels: Multiplexer | undefined = undefined;
  #ended: CommClosed | undefined = undefined;
  #closing: Promise<void> | undefined = undefined;

  constructor(stream: ByteStream, reader: FrameReader, terms: Terms, carrier?: Comm) {
    const { options: ends, peerInfo, compression, ours, decoding } = terms;
    this.#terms = terms;
    this.carrier = carrier;
    this.localAddress = ends.localAddress;
    this.peerAddress = ends.peerAddress;
    this.peerInfo = peerInfo;
    if (stream.tls !== undefined) this.tls = stream.tls;
    this.#stream = stream;
    this.#writtenBytes = stream.sentBytes;
    this.#reader = reader;
    this.#ours = ours;
    this.#theirs = peerInfo.javascript?.limits ?? NO_MESSAGE_LIMITS;
    reader.limits = ours.request;
    this.#encoding = {
      compression,
      limits: this.#theirs.request,
      vet: isPython(peerInfo) ? vettedForPython : undefined,
      ...ends.shardBytes !== undefined && { shardBytes: ends.shardBytes },
    };
    this.#decoding = { ...decoding, values: ours.request.values, isUntrusted: this.#isJoinedWorker() };
  }

  actAs(peer: PeerCertificate): void {
    if (this.tls !== undefined) this.tls = { ...this.tls, peer };
    this.#decoding = { ...this.#decoding, isUntrusted: this.#isJoinedWorker() };
  }

  /** Whether the peer has a certificate from joining, and is not a client, which may run code anyway. */
  #isJoinedWorker(): boolean {
    const peer = this.tls?.peer;
    return peer?.joined !== undefined && !(this.#terms.options.isAccepted && peer.grant?.role === "client");
  }

  get peerIp(): string | undefined {
    return this.#terms.options.peerIp;
  }

  get peerLimits(): MessageLimits {
    return this.#theirs[this.#use];
  }

  pause(): Promise<void> | undefined {
    return pauseIfBusy("go on");
  }

  turn(peer: string): Promise<void> | undefined {
    return turns.enter(peer);
  }

  charge<T>(peer: string, work: () => T): T { // hot: per request
    const began = monotonicNow();
    const result = work();
    turns.charge(peer, monotonicNow() - began);
    return result;
  }

  becomeStream(): void {
    this.#use = "stream";
    this.#reader.limits = this.#ours.stream;
    this.#encoding = { ...this.#encoding, limits: this.#theirs.stream, forms: this.#decoding.forms };
    this.#decoding = { ...this.#decoding, values: this.#ours.stream.values, mapEntries: Infinity };
  }

  /** Throws unless the stream is open and at the end of a message, so that another reader can take over. */
  #checkIdle(next: string): void {
    if (this.#ended !== undefined) throw this.#ended;
    if (this.#reader.isInside) throw this.#fail(`"${this.peerAddress}" sent data before ${next} started`);
  }

  redirect({ address: peerAddress, info: peerInfo, isCaller, certificate, isJoined }: RelayedPeer): Comm {
    this.#checkIdle("relaying");
    const options = { ...this.#terms.options, peerAddress, peerIp: undefined, isAccepted: isCaller };
    const { limits, ours } = ownTerms(options, certificate?.grant);
    const compression = peerInfo.compression === options.compression ? options.compression : null;
    const terms = { options, peerInfo, compression, ours, decoding: decodingFor(limits, isCaller, peerInfo) };
    const reader = new FrameReader(ours.request, options.memory, !isCaller);
    const comm = new StreamComm(this.#stream, reader, terms, this.carrier);
    comm.#writtenBytes = this.#writtenBytes;
    if (certificate !== undefined) comm.actAs(certificate);
    if (isJoined === true) comm.#decoding = { ...comm.#decoding, isUntrusted: true };
    return comm;
  }

  async splice(other: Comm, watcher?: SpliceWatcher): Promise<void> {
    if (!(other instanceof StreamComm)) return [this, other].forEach((comm) => comm.abort());
    await Promise.all([this.#forwardTo(other, watcher), other.#forwardTo(this, watcher)]);
  }

  async #forwardTo(other: StreamComm, watcher: SpliceWatcher | undefined): Promise<void> {
    try {
      this.#checkIdle("relaying");
      if (watcher) this.#stream.watchUnread?.(watcher.windowBytes, (bytes) => watcher.onQueued(other, bytes));
      for (let chunk = await this.#stream.read(); chunk !== null; chunk = await this.#stream.read()) {
        this.#receivedBytes += chunk.byteLength;
        watcher?.onForwarded(chunk.byteLength);
        await other.#send([chunk]);
      }
      await other.close();
    } catch {
      // A comm that is closing still has bytes to deliver. Both peers report the error themselves.
      if (!this.closed) this.abort();
      if (!other.closed) other.abort();
    }
  }

  startMultiplexing(accept?: (channel: Comm) => void): Channels {
    this.#checkIdle("multiplexing");
    const { options: { memory, isAccepted }, ours } = this.#terms;
    const commOf = (channel: ByteStream) =>
      new StreamComm(channel, new FrameReader(ours.request, memory, !isAccepted), this.#terms, this);
    const carrier = this.#channels = new Multiplexer(
      this.#stream,
      accept && ((channel) => accept(commOf(channel))),
    );
    return {
      ended: carrier.ended,
      open() {
        const channel = carrier.open();
        return channel && commOf(channel);
      },
      isInUse: () => carrier.isInUse(),
      retire: () => carrier.retire(),
      abort: () => this.abort(),
    };
  }

  get closed(): boolean {
    return this.#ended !== undefined;
  }

  get sentBytes(): number {
    return this.#stream.sentBytes;
  }

  get receivedBytes(): number {
    return this.#receivedBytes + (this.#channels?.readBytes ?? 0);
  }

  get queuedBytes(): number {
    return this.#writtenBytes + (this.#channels?.writtenBytes ?? 0) - this.#stream.sentBytes;
  }

  async read(): Promise<unknown> {
    if (this.#ended !== undefined) throw this.#ended;
    if (this.#reading) throw new TypeError(`Cannot read from "${this.peerAddress}": another read is pending`);
    this.#reading = true;
    try {
      let frames = this.#framesOf(undefined);
      if (frames === undefined && !this.#reader.isInside) { // hot: most messages come in one chunk
        let chunk: Uint8Array | null;
        try {
          chunk = await this.#stream.read();
        } catch (error) {
          throw this.#broke(error);
        }
        frames = this.#framesOf(chunk);
      }
      frames ??= await this.#restOfMessage();
      const pause = pauseIfBusy("begin");
      if (pause !== undefined) await pause;
      if (this.#ended !== undefined) throw this.#ended; // closed during the pause
      const decode = isPython(this.peerInfo) ? decodeFromPython : decodeFairly;
      const message = decode(frames, this.#decoding, this.#isClosed);
      if (!(message instanceof Promise)) return message;
      const decoded: unknown = await message;
      if (this.#ended !== undefined) throw this.#ended;
      return decoded;
    } finally {
      this.#reading = false;
    }
  }

  readonly #isClosed = (): boolean => this.closed;

  /** Reads the remaining chunks of a partially received message. */
  async #restOfMessage(): Promise<Uint8Array[]> {
    let [began, last] = [-Infinity, -Infinity];
    for (;;) {
      // Yield to the event loop periodically. A fast peer always has the next chunk ready, and would
      // otherwise starve all other peers.
      const now = monotonicNow();
      if (now - last > SLOW_MS) began = now;
      const pause = pauseIfBusy("go on", began);
      if (pause !== undefined) await pause;
      last = monotonicNow();
      let chunk: Uint8Array | null;
      try {
        chunk = await this.#stream.read(this.#reader.room);
      } catch (error) {
        throw this.#broke(error);
      }
      const frames = this.#framesOf(chunk);
      if (frames !== undefined) return frames;
    }
  }

  #broke(error: unknown): CommClosed {
    return this.#fail(`Connection to "${this.peerAddress}" broke: ${messageOf(error)}`, error);
  }

  /**
   * Feeds a chunk to the frame reader, and returns the frames of the next message if it is complete.
   *
   * @param chunk The bytes read; null at the end of the stream; undefined to use only buffered chunks.
   */
  #framesOf(chunk: Uint8Array | null | undefined): Uint8Array[] | undefined {
    if (chunk === null) {
      const where = this.#reader.isInside ? " in the middle of a message" : "";
      throw this.#fail(`Connection to "${this.peerAddress}" was closed by the peer${where}`);
    }
    try {
      if (chunk !== undefined) {
        this.#receivedBytes += chunk.byteLength;
        this.#reader.push(chunk);
      }
      return this.#reader.next();
    } catch (error) {
      throw this.#fail(`Connection to "${this.peerAddress}" dropped: ${messageOf(error)}`, error);
    }
  }

  write(message: unknown): Promise<void> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    let chunks: readonly Uint8Array[];
    try {
      chunks = this.#encode(message);
    } catch (error) {
      return Promise.reject(error); // nothing was sent, so the comm stays open
    }
    return this.#send(chunks); // a separate method, so that `message` can be freed while its bytes are queued
  }

  prepare(message: unknown): () => Promise<void> {
    const chunks = this.#encode(message);
    return () => this.#send(chunks);
  }

  #encode(message: unknown): readonly Uint8Array[] {
    return encodeFrames(encodeMessage(message, this.#encoding));
  }

  #send(chunks: readonly Uint8Array[]): Promise<void> { // hot: per batch
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    for (let i = 0; i < chunks.length; i++) this.#writtenBytes += chunks[i]?.byteLength ?? 0;
    return this.#stream.write(chunks).then(undefined, this.#writeFailed);
  }

  readonly #writeFailed = (error: unknown): never => {
    throw this.#fail(`Cannot write to "${this.peerAddress}": ${messageOf(error)}`, error);
  };

  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    if (this.#ended !== undefined) return;
    this.#ended = this.#byThisSide("closed");
    await this.#stream.close();
  }

  sendKeepAliveProbe(): void {
    this.#stream.sendKeepAliveProbe?.();
  }

  abort(reason?: CommClosed): void {
    this.#ended ??= reason ?? this.#byThisSide("aborted");
    this.#stream.abort();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #byThisSide(what: string): CommClosed {
    return new CommClosed(this.peerAddress, `Connection to "${this.peerAddress}" was ${what} by this side`);
  }

  /** Aborts the connection with an error, unless it is already closed. Returns the error that closed it. */
  #fail(message: string, cause?: unknown): CommClosed {
    if (this.#ended === undefined) {
      this.#ended = new CommClosed(this.peerAddress, message, cause === undefined ? undefined : { cause });
      this.#stream.abort();
    }
    return this.#ended;
  }
}

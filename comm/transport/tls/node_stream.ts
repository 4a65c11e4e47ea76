/**
 * A {@linkcode ByteStream} over a `node:tls` socket. The peer has passed the TLS policy, unless the listener
 * accepts unauthenticated peers.
 */

import type { TLSSocket } from "node:tls";
import type { ByteStream, SocketAddress } from "../byte_stream.ts";
import type { TlsInfo } from "../../../security/tls_session_info.ts";
import type { ReceiveBuffer } from "./receive_buffer.ts";
import { WriteQueue } from "../write_queue.ts";
import { asRefusal, type TlsPeer } from "../../../security/tls_errors.ts";
import { clearTimeout, setTimeout } from "../../../internal/async/real_time.ts";

/**
 * Milliseconds that the peer has to close its side after we closed ours. Dropping the socket immediately
 * could make the kernel discard data that the peer has not read; without a limit, a hung peer would block
 * `close`.
 */
const LINGER_MS = 1000;

/** A byte stream over a `node:tls` socket. */
export class NodeStream implements ByteStream {
  readonly localAddr: SocketAddress;
  readonly remoteAddr: SocketAddress;
  readonly tls?: TlsInfo;
  sentBytes = 0;
  readonly #socket: TLSSocket;
  readonly #receiveBuffer: ReceiveBuffer;
  readonly #closed: Promise<void>;
  readonly #slices = new WriteQueue<PromiseWithResolvers<void>>();
  /**
   * The slice that is being written. Slices are written one at a time, because Deno drops the rest of a
   * pending write when a second write starts.
   */
  #sending: Uint8Array | undefined = undefined;
  #endsWhenSent = false;
  #error: Error | undefined;
  /** Whether {@linkcode NodeStream.sendKeepAliveProbe} may trigger TCP keep-alive probes. */
  readonly #keepsAlive: boolean;
  /** Seconds of idleness before a keep-alive probe. */
  #idleSeconds = 10;
  #linger: ReturnType<typeof setTimeout> | undefined;

  /** @param tls Details of a peer that passed the policy; undefined for an unauthenticated peer. */
  constructor(
    socket: TLSSocket,
    receiveBuffer: ReceiveBuffer,
    tls: TlsInfo | undefined,
    peer: TlsPeer,
    keepsAlive: boolean,
  ) {
    this.#socket = socket;
    // Without `allowHalfOpen`, writes fail once the peer closes its side, and the peer's last messages are
    // lost.
    socket.allowHalfOpen = true;
    this.#keepsAlive = keepsAlive;
    this.#receiveBuffer = receiveBuffer;
    if (tls !== undefined) this.tls = tls;
    this.localAddr = { hostname: socket.localAddress ?? "", port: socket.localPort ?? 0 };
    this.remoteAddr = { hostname: socket.remoteAddress ?? "", port: socket.remotePort ?? 0 };
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#closed = promise;
    socket.on("end", () => receiveBuffer.end());
    // Check whether an error is a refusal: with TLS 1.3, a peer refuses our certificate only after the
    // handshake.
    socket.on("error", (error: Error) => {
      this.#fail(asRefusal(error, peer, "open"));
      socket.destroy(); // a socket with `allowHalfOpen` does not close by itself
    });
    socket.on("close", () => {
      clearTimeout(this.#linger);
      receiveBuffer.end();
      this.#fail(new Error(`Connection to "${peer.address}" is closed`));
      resolve();
    });
  }

  read(room?: Uint8Array): Promise<Uint8Array | null> {
    return this.#receiveBuffer.read(room);
  }

  // hot: per batch
  write(chunks: readonly Uint8Array[]): Promise<void> {
    if (this.#error !== undefined) return Promise.reject(this.#error);
    const waiter = Promise.withResolvers<void>();
    if (!this.#slices.push(chunks, waiter)) waiter.resolve();
    else if (this.#sending === undefined) this.#sendNext();
    return waiter.promise;
  }

  /**
   * Triggers a TCP keep-alive probe by changing the socket's keep-alive idle time. Linux sends a probe
   * immediately if the connection has already been idle for longer than the new value.
   */
  sendKeepAliveProbe(): void {
    if (!this.#keepsAlive) return;
    this.#idleSeconds = this.#idleSeconds === 1 ? 2 : 1;
    this.#socket.setKeepAlive(true, this.#idleSeconds * 1000);
  }

  #sendNext(): void { // hot: per batch
    try {
      this.#sending = this.#slices.take();
    } catch (error) {
      return this.abort(error as TypeError); // part of a message is lost, so the peer cannot resynchronize
    }
    if (this.#sending !== undefined) this.#socket.write(this.#sending, this.#written);
    else if (this.#endsWhenSent) this.#end();
  }

  readonly #written = (error: Error | null | undefined): void => { // hot: per batch
    // After a write error, reject the pending writes and leave `#sending` set, so that nothing more is sent.
    // The socket's error event follows, and closes the stream.
    if (error !== undefined && error !== null) return this.#failWrites(error);
    this.sentBytes += this.#sending?.length ?? 0;
    for (const { resolve } of this.#slices.sent()) resolve();
    this.#sendNext();
  };

  #end(): void {
    this.#endsWhenSent = false;
    this.#socket.end(() => this.#startLinger());
  }

  close(): Promise<void> {
    if (this.#error === undefined) {
      this.#error = new Error("Connection was closed by this side");
      // Keep reading and discarding incoming data, so that we notice when the peer closes.
      this.#receiveBuffer.discard(this.#error);
      if (this.#sending === undefined) this.#end();
      else this.#endsWhenSent = true;
    }
    return this.#closed;
  }

  abort(reason: Error = new Error("Connection was aborted by this side")): void {
    this.#fail(reason);
    this.#socket.destroy();
  }

  /** Called when everything is sent. Destroys the socket if the peer does not close its side in time. */
  #startLinger(): void {
    if (!this.#socket.destroyed) this.#linger = setTimeout(() => this.#socket.destroy(), LINGER_MS);
  }

  #fail(error: Error): void {
    this.#error ??= error;
    this.#receiveBuffer.fail(this.#error);
    this.#failWrites(error);
  }

  #failWrites(error: Error): void {
    for (const { reject } of this.#slices.clear()) reject(this.#error ?? error);
  }
}

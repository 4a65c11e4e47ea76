/**
 * The interface of links that carry bytes.
 *
 * Invariant: a stream is ready when it is handed out. If it has `tls`, both certificates were verified and
 * the policy (`security/policy.ts`) passed before the first byte was read or written.
 *
 * @module
 */

import type { TlsInfo } from "../security/peer.ts";

/** Address of one end of a connection. */
export interface SocketAddress {
  /** IP address, without brackets. */
  readonly hostname: string;
  /** TCP port. */
  readonly port: number;
}

/**
 * A connected socket. One reader; writes may overlap and keep the order of the calls.
 *
 * Every failure after the link was up is an `Error` with the reason in its message; nothing is emitted
 * anywhere else.
 */
export interface ByteStream {
  /** This end. */
  readonly localAddr: SocketAddress;
  /** The other end. */
  readonly remoteAddr: SocketAddress;
  /** TLS facts; absent on a plain socket, and for strangers (`TlsTransport.listenToStrangers`). */
  readonly tls?: TlsInfo;
  /** Bytes of writes that the operating system has taken, or a buffer that is bounded. */
  readonly sentBytes: number;
  /**
   * Next bytes, at least one; `null` when the peer ended its side. One call at a time.
   *
   * The chunk belongs to the stream and is valid until the next call of `read`: copy what is kept longer.
   *
   * @param room Where the next bytes belong. A stream may write them there to save a copy, and then returns
   * the beginning of `room`. Until the next call it may write more bytes behind them. TLS streams ignore it.
   *
   * @throws {Error} If the link broke, or was aborted or closed by this side.
   */
  read(room?: Uint8Array): Promise<Uint8Array | null>;
  /**
   * Sends `chunks` back to back. Resolves when they were handed to the operating system or a bounded buffer
   * has room again: that is the back-pressure. They may not be changed before it settles; after that nobody
   * reads them.
   *
   * @throws {Error} If the link ended; how much of `chunks` was sent is unknown then.
   */
  write(chunks: readonly Uint8Array[]): Promise<void>;
  /**
   * Sends what was written, ends this side, and resolves once the socket is gone. A peer that never reads can
   * delay that for ever: `abort` cuts it short. Idempotent.
   */
  close(): Promise<void>;
  /**
   * Has the operating system ask the peer's for a sign of life, unless data is on the way. After ten calls
   * without an answer the connection breaks. Absent where there is no way to do that.
   */
  askMachine?(): void;
  /** Ends the connection at once; pending reads and writes reject. Idempotent. */
  abort(): void;
}

/**
 * The `ByteStream` interface: a connection that carries raw bytes.
 *
 * Invariant: a stream is ready for use when a transport returns it. If it has `tls`, both certificates were
 * verified and the policy (`security/handshake_policy.ts`) passed before the first byte was read or written.
 */

import type { TlsInfo } from "../../security/tls_session_info.ts";

/** Address of one end of a connection. */
export interface SocketAddress {
  /** IP address, without brackets. */
  readonly hostname: string;
  /** TCP port. */
  readonly port: number;
}

/**
 * A connected socket. It has one reader; writes may overlap, and are sent in call order.
 *
 * Once connected, failures are reported only by rejected reads and writes, with the reason in the `Error`'s
 * message. There are no error events.
 */
export interface ByteStream {
  /** Address of the local end. */
  readonly localAddr: SocketAddress;
  /** Address of the peer. */
  readonly remoteAddr: SocketAddress;
  /**
   * Details of the TLS session; absent on plain sockets, and for unauthenticated peers
   * (`TlsTransport.listenUnauthenticated`).
   */
  readonly tls?: TlsInfo;
  /** Number of written bytes that the operating system, or a bounded buffer, has accepted. */
  readonly sentBytes: number;
  /**
   * Returns the next bytes, at least one; `null` once the peer has closed its side. Calls must not overlap.
   *
   * The chunk belongs to the stream, and is valid only until the next `read`; copy it to keep it longer.
   * Its memory is reused for other connections, whose bytes the rest of `chunk.buffer` may hold.
   *
   * @param room Optional destination buffer. To save a copy, a stream may read into it and return a prefix of
   * it. Until the next call, the stream may write further bytes after that prefix.
   *
   * @throws {Error} If the connection broke, or was aborted or closed by this side.
   */
  read(room?: Uint8Array): Promise<Uint8Array | null>;
  /**
   * Sends `chunks` back to back. Resolves when they were handed to the operating system or a bounded buffer
   * has room again, which provides back-pressure. The chunks must not be modified until the promise settles.
   *
   * @throws {Error} If the connection closed; it is then unknown how much of `chunks` was sent.
   */
  write(chunks: readonly Uint8Array[]): Promise<void>;
  /**
   * Flushes pending writes, closes this side, and resolves once the socket is released. A peer that never
   * reads can delay this forever; use `abort` to stop waiting. Idempotent.
   */
  close(): Promise<void>;
  /**
   * Makes the operating system send a TCP keep-alive probe, unless data is in flight. After ten unanswered
   * probes the connection breaks. Absent if the transport cannot do this.
   */
  sendKeepAliveProbe?(): void;
  /**
   * Keeps the flow-control window at most at `windowBytes`, though never below its initial size, and reports
   * the number of unread bytes whenever it changes. Absent if the operating system holds unread bytes.
   */
  watchUnread?(windowBytes: number, onUnread: (bytes: number) => void): void;
  /** Drops the connection immediately; pending reads and writes reject. Idempotent. */
  abort(): void;
}

/**
 * Number of connections that the operating system accepts for a listener while its process is busy or
 * stopped: the default maximum of Linux. It must hold the liveness probes of all peers, about four from each.
 */
export const LISTEN_BACKLOG = 4096;

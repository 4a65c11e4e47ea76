/**
 * The interface between `comm/` and the TLS implementation. `node_tls.ts` implements it, because Deno's
 * native TLS can neither require client certificates nor trust only a single CA.
 */

import type { ByteStream, SocketAddress } from "../byte_stream.ts";
import type { TlsContext } from "../../../security/live/tls_context.ts";

/** Where to dial, and with which certificate. */
export interface TlsDialOptions {
  /** Name or address of the peer. It is not compared with the peer's certificate, and not sent as SNI. */
  readonly hostname: string;
  /** Name that is sent as SNI, for proxies that route by it. It does not change which peers are trusted. */
  readonly sni?: string | undefined;
  /** TCP port of the peer. */
  readonly port: number;
  /** Certificate of this end, and CAs that it trusts. */
  readonly context: TlsContext;
  /** Role that the peer must have under the `authorization` rules. Default: scheduler or worker. */
  readonly expect?: "scheduler" | "worker" | undefined;
  /** Cancels the dial; the promise rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Called when TCP is connected, before the TLS handshake; only if `hostname` is an IP address. */
  readonly onConnect?: (() => void) | undefined;
}

/** Where to listen, with which certificate, and what to do with peers. */
export interface TlsListenOptions {
  /** Address to bind; `0.0.0.0` or `::` for all. */
  readonly hostname: string;
  /** TCP port; 0 picks a free port. */
  readonly port: number;
  /** Certificate of this end, and CAs that it trusts. */
  readonly context: TlsContext;
  /** Whether join tokens may connect, if `context` has a token issuer. @default {false} */
  readonly acceptsTokens?: boolean | undefined;
  /** Time a peer has for the TLS handshake, in milliseconds. @default {10_000} */
  readonly handshakeTimeoutMs?: number | undefined;
  /**
   * Whether `host` may start a handshake; if not, the connection is dropped. Each admitted connection leads
   * to a call of `onConnection`, `onRefused` or `onLeft`. Default: all hosts may.
   */
  readonly admit?: ((host: string) => boolean) | undefined;
  /** Called with the stream of a peer that passed the policy. Must not throw. */
  readonly onConnection: (stream: ByteStream) => void;
  /**
   * Called for a peer that was refused, or disconnected during the handshake. Must not throw.
   *
   * @param reason A {@linkcode TlsRefusedError} in most cases.
   * @param peer `host:port` of the peer.
   * @param costMs Estimated CPU time that the peer cost, in milliseconds.
   */
  readonly onRefused: (reason: Error, peer: string, costMs: number) => void;
  /**
   * Called for a peer that disconnected without sending anything, such as a port check, or that cancelled its
   * handshake. Must not throw. Default: such peers are passed to `onRefused`.
   *
   * @param peer `host:port` of the peer.
   * @param costMs As for `onRefused`; absent if the peer did not start a handshake.
   */
  readonly onLeft?: ((peer: string, costMs?: number) => void) | undefined;
}

/** A bound listener. */
export interface TlsListener {
  /** The bound address, with the actual port. */
  readonly addr: SocketAddress;
  /** Stops accepting, and drops incomplete handshakes. Accepted streams stay open. Idempotent. */
  close(): Promise<void>;
}

/** Opens and accepts mutually authenticated connections. */
export interface TlsTransport {
  /**
   * Connects, performs mutual TLS, and checks the peer against the policy.
   *
   * With TLS 1.3 the peer may still refuse *us* after this resolves. Only its first message proves that it
   * accepted our certificate.
   *
   * @throws {TlsRefusedError} If TLS failed; `final` says whether retrying is pointless.
   * @throws {Error} If there was no connection (`code` `ECONNREFUSED`, `ENOTFOUND`, …), or `signal`'s reason.
   */
  dial(options: TlsDialOptions): Promise<ByteStream>;
  /**
   * Listens for peers, which must present a certificate from our CA.
   *
   * @throws {SecurityError} If no peer could ever connect with the cipher suites that `context` allows.
   * @throws {Error} If the address can't be bound.
   */
  listen(options: TlsListenOptions): Promise<TlsListener>;
  /**
   * Listens for unauthenticated peers, such as health probes, which must be given almost no information.
   * Their streams have no `tls`, and never become comms.
   *
   * @throws {Error} If the address can't be bound.
   */
  listenUnauthenticated(options: TlsListenOptions): Promise<TlsListener>;
}

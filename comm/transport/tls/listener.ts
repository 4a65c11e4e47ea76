/**
 * The TLS listener, built on `node:tls`. It accepts peers or refuses them with a reason, and measures the CPU
 * time that each refusal costs.
 */

import { createServer, type Server as TlsServer, type TLSSocket } from "node:tls";
import { type AddressInfo, createServer as createTcpServer, isIP, type Server, type Socket } from "node:net";
import { systemClock } from "../../../internal/async/clock.ts";
import { codeOf } from "../../../internal/errors.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { checkListenerCiphers } from "../../../security/ciphers/ciphers.ts";
import { isRsa } from "../../../security/material/keys.ts";
import { asRefusal, TlsRefusedError, wrongKey } from "../../../security/tls_errors.ts";
import type { TlsPeer } from "../../../security/tls_errors.ts";
import type { PresentedCertificates } from "../../../security/x509/peer_chain.ts";
import { LISTEN_BACKLOG, type SocketAddress } from "../byte_stream.ts";
import {
  authenticatedStream,
  diagnosedRefusal,
  hostPort,
  own,
  tlsOptions,
  unauthenticatedStream,
} from "./socket_to_stream.ts";
import { HandshakeCost } from "./handshake_cost.ts";
import { ReceiveBuffer } from "./receive_buffer.ts";
import { checkServerInternals } from "./missing_api_warning.ts";
import {
  acceptAgain,
  aroundReceiving,
  bytesRead,
  guardCertificates,
  lacksKey,
  presentedCertificates,
  rawOf,
  sentNothing,
  tlsAbove,
} from "./node_internals.ts";
import type { NodeStream } from "./node_stream.ts";
import type { TlsListener, TlsListenOptions } from "./tls_transport.ts";
import { withoutPool } from "../../../internal/buffer_pool.ts";

/** Default timeout of the TLS handshake, in milliseconds. */
const HANDSHAKE_TIMEOUT_MS = 10_000;

/**
 * Milliseconds between attempts to revive a listener that stopped after a failed accept; see `acceptAgain`.
 */
const ACCEPT_AGAIN_MS = 1000;

/** Error code for the TLS alert of a peer that cancelled its handshake; see `cancelHandshake`. */
const CANCELED = "ERR_SSL_TLSV1_ALERT_USER_CANCELLED";

export async function listenTls(options: TlsListenOptions): Promise<TlsListener> {
  const { ciphers, minVersion, maxVersion, certificate } = options.context;
  checkListenerCiphers({ ciphers, minVersion, maxVersion, rsa: isRsa(certificate) });
  const listener = new NodeListener(options, false);
  await listener.bind();
  return listener;
}

export async function listenUnauthenticated(options: TlsListenOptions): Promise<TlsListener> {
  const listener = new NodeListener(options, true);
  await listener.bind();
  return listener;
}

/**
 * State of a TLS handshake in progress. It is kept apart from the socket, because a refused socket no longer
 * exposes its peer's address and certificates.
 */
class Handshake {
  /** The TCP socket. */
  readonly raw: Socket;
  /** `host:port` of the peer. */
  readonly address: string;
  /** The certificates that the peer presented; absent until the handshake is complete. */
  shown: PresentedCertificates | undefined;
  /**
   * Returns whether the handshake failed because the peer does not have the private key of its certificate.
   */
  isKeyWrong: (error: Error) => boolean = () => false;
  /** Accumulates the CPU time of all work that the peer causes. */
  readonly cost: HandshakeCost = new HandshakeCost();
  /** Stops timing the TLS layer's processing of the peer's bytes. */
  stopTiming: () => void = () => {};

  constructor(raw: Socket) {
    this.raw = raw;
    this.address = hostPort(raw.remoteAddress ?? "unknown", raw.remotePort ?? 0);
  }

  /** CPU time that the peer has cost so far, in milliseconds. */
  get costMs(): number {
    return this.cost.total(bytesRead(this.raw));
  }
}

class NodeListener implements TlsListener {
  readonly #options: TlsListenOptions;
  /** Whether peers need no certificate. */
  readonly #isUnauthenticated: boolean;
  readonly #handshakes = new Map<unknown, Handshake>();
  readonly #tls: TlsServer;
  /**
   * The TCP server that accepts connections and passes them to the TLS server. Rejecting a peer at this stage
   * takes less than half of the CPU time that it takes once TLS has started.
   */
  readonly #gate: Server;
  #addr: SocketAddress = { hostname: "", port: 0 };
  #unsubscribe: (() => void) | undefined;
  #stopWaking: (() => void) | undefined;
  #closing = false;

  constructor(options: TlsListenOptions, isUnauthenticated: boolean) {
    this.#options = options;
    this.#isUnauthenticated = isUnauthenticated;
    this.#tls = withoutPool(() =>
      createServer({
        ...tlsOptions(options.context, options),
        requestCert: !isUnauthenticated,
        handshakeTimeout: options.handshakeTimeoutMs ?? HANDSHAKE_TIMEOUT_MS,
      })
    );
    this.#tls.on("secureConnection", (socket: TLSSocket) => this.#secured(socket));
    this.#tls.on("tlsClientError", (error: Error, socket: TLSSocket) => this.#failed(error, socket));
    this.#gate = createTcpServer((raw: Socket) => this.#arrived(raw));
  }

  /** Starts to listen. */
  async bind(): Promise<void> {
    await bound(this.#gate, this.#options);
    const { address, port } = this.#gate.address() as AddressInfo;
    this.#addr = { hostname: address, port };
    this.#gate.on("error", (error: Error) => this.#refuse(error, "unknown")); // the listener keeps running
    checkServerInternals(this.#gate);
    this.#stopWaking = systemClock.every(ACCEPT_AGAIN_MS, () => acceptAgain(this.#gate, LISTEN_BACKLOG));
    const { context } = this.#options;
    this.#unsubscribe = context.onChange(() =>
      withoutPool(() => this.#tls.setSecureContext(tlsOptions(context, this.#options)))
    );
  }

  get addr(): SocketAddress {
    return this.#addr;
  }

  close(): Promise<void> {
    if (this.#closing) return Promise.resolve();
    this.#closing = true;
    this.#unsubscribe?.();
    this.#stopWaking?.();
    this.#gate.close(); // not awaited: it would wait for accepted connections, which stay open
    for (const { raw } of this.#handshakes.values()) raw.destroy();
    this.#handshakes.clear();
    return Promise.resolve();
  }

  #arrived(raw: Socket): void {
    raw.on("error", () => {}); // reported by `tlsClientError`
    if (this.#options.admit?.(raw.remoteAddress ?? "unknown") === false) {
      this.#options.context.refusals.keptOut++;
      raw.destroy();
      return;
    }
    const handshake = new Handshake(raw);
    this.#handshakes.set(raw, handshake);
    this.#tls.emit("connection", raw);
    const socket = tlsAbove(raw);
    if (socket === undefined) return;
    guardCertificates(socket);
    handshake.isKeyWrong = lacksKey(socket);
    handshake.stopTiming = aroundReceiving(socket, (receive) => handshake.cost.spend(receive));
    // Capture the certificates before `node:tls` verifies them and possibly destroys the socket.
    socket.prependOnceListener(
      "secure",
      () => handshake.cost.spend(() => handshake.shown = presentedCertificates(socket)),
    );
  }

  #secured(socket: TLSSocket): void {
    const raw = rawOf(socket);
    const handshake = this.#handshakes.get(raw);
    this.#handshakes.delete(raw);
    handshake?.stopTiming();
    const address = hostPort(socket.remoteAddress ?? "unknown", socket.remotePort ?? 0);
    const receiveBuffer = new ReceiveBuffer();
    const { context, onConnection } = this.#options;
    const peer = this.#peerOf(address);
    const make = (): NodeStream =>
      this.#isUnauthenticated
        ? unauthenticatedStream(socket, receiveBuffer, context, peer)
        : authenticatedStream(socket, receiveBuffer, context, peer, this.#options);
    let stream: NodeStream;
    try {
      stream = handshake === undefined ? make() : handshake.cost.spend(make);
    } catch (error) {
      socket.on("error", () => {}); // ignore further errors of the refused socket
      socket.destroy();
      this.#refuse(error instanceof Error ? error : new Error(String(error)), address, handshake);
      return;
    }
    // First drain the data that arrived with the end of the handshake, to keep the byte order.
    for (let early; (early = socket.read()) !== null;) receiveBuffer.push(early);
    socket.on("data", (chunk: Uint8Array) => receiveBuffer.push(chunk));
    onConnection(stream);
  }

  #failed(error: Error, socket: TLSSocket): void {
    const raw = rawOf(socket);
    const handshake = this.#handshakes.get(raw);
    const address = handshake?.address ?? "unknown";
    this.#handshakes.delete(raw);
    socket.on("error", () => {});
    socket.destroy(); // a handshake time-out leaves it open
    const { onLeft } = this.#options;
    if (onLeft !== undefined && codeOf(error) === "ECONNRESET" && sentNothing(raw)) {
      if (!this.#closing) onLeft(address);
      return;
    }
    const refused = verdict(socket);
    if (onLeft !== undefined && refused === undefined && codeOf(error) === CANCELED) {
      if (!this.#closing) onLeft(address, handshake?.costMs ?? 0);
      return;
    }
    const peer = this.#peerOf(address);
    const find = (): Error => this.#reason(error, refused, handshake, peer);
    this.#refuse(handshake === undefined ? find() : handshake.cost.spend(find), address, handshake);
  }

  /**
   * Returns the most specific reason why a handshake failed.
   *
   * @param refused The TLS layer's verification error for the peer's certificate, if that is the reason.
   */
  #reason(error: Error, refused: Error | undefined, handshake: Handshake | undefined, peer: TlsPeer): Error {
    if (refused !== undefined) {
      return diagnosedRefusal(handshake?.shown, refused, this.#options.context, peer, this.#options) ??
        refused;
    }
    return handshake?.isKeyWrong(error) === true ? wrongKey(peer, error) : error;
  }

  #refuse(error: Error, address: string, handshake?: Handshake): void {
    if (this.#closing) return;
    const { context, onRefused } = this.#options;
    const refusal = asRefusal(error, this.#peerOf(address), "handshake");
    context.refusals.add(
      refusal instanceof TlsRefusedError ? refusal.kind : "handshake",
      address,
      refusal.message,
    );
    onRefused(refusal, address, handshake?.costMs ?? 0);
  }

  #peerOf(address: string): TlsPeer {
    return { way: "accept", address, own: own(this.#options.context) };
  }
}

/**
 * Returns why a client's certificate failed verification. `node:tls` stores this on the socket, while its
 * error says only "socket hang up".
 */
function verdict(socket: TLSSocket): Error | undefined {
  const code: unknown = socket.authorizationError;
  if (typeof code !== "string" && !(code instanceof Error)) return undefined;
  return Object.assign(new Error("Client certificate refused"), { code: String(code) });
}

function bound(
  server: Server,
  { hostname, port }: Pick<TlsListenOptions, "hostname" | "port">,
): Promise<void> {
  const host = hostPort(hostname, port);
  // Check the network permission for an IP address first, because `node:net` would throw an error that can't
  // be caught. Host names are left to `node:net`.
  if (isIP(hostname) !== 0 && !runtime.may({ name: "net", host })) {
    return Promise.reject(runtime.notAllowed(`Cannot listen on "${host}": add --allow-net`));
  }
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const failed = (cause: Error) => {
    reject(new Error(`Cannot listen on "${host}": ${cause.message}`, { cause }));
  };
  server.once("error", failed);
  server.listen({ host: hostname, port, backlog: LISTEN_BACKLOG }, () => {
    server.off("error", failed);
    resolve();
  });
  return promise;
}

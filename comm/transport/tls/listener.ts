/**
 * Listens on `node:tls`: accepts peers, or refuses them with the reason, and measures what refusals cost.
 *
 * @module
 */

import { createServer, type Server as TlsServer, type TLSSocket } from "node:tls";
import { type AddressInfo, createServer as createTcpServer, isIP, type Server, type Socket } from "node:net";
import { systemClock } from "../../../internal/async/clock.ts";
import { codeOf } from "../../../internal/errors.ts";
import { runtime } from "../../../internal/runtime.ts";
import { checkListenerCiphers } from "../../../security/ciphers/ciphers.ts";
import { isRsa } from "../../../security/material/keys.ts";
import { asRefusal, TlsRefusedError, wrongKey } from "../../../security/verdict.ts";
import type { TlsPeer } from "../../../security/verdict.ts";
import type { ShownCertificates } from "../../../security/x509/peer_chain.ts";
import type { SocketAddress } from "../byte_stream.ts";
import { found, handOut, handOutStranger, hostPort, own, tlsOptions } from "./hand_out.ts";
import { HandshakeCost } from "./handshake_cost.ts";
import { Inbox } from "./inbox.ts";
import { checkServerInternals } from "./missing_internals.ts";
import {
  acceptAgain,
  aroundReceiving,
  bytesRead,
  guardCertificates,
  lacksKey,
  rawOf,
  saidNothing,
  shownCertificates,
  tlsAbove,
} from "./node_internals.ts";
import type { NodeStream } from "./node_stream.ts";
import type { TlsListener, TlsListenOptions } from "./tls_transport.ts";

/** Time a peer has for the TLS handshake unless the listener says otherwise. */
const HANDSHAKE_TIMEOUT_MS = 10_000;

/** Milliseconds for which a listener may accept nobody after a failure; see `acceptAgain`. */
const ACCEPT_AGAIN_MS = 1000;

/** Length of the queue of peers that are not accepted yet: the default of `node:net`. */
const BACKLOG = 511;

/** Code of the alert of a peer that did not wait for the answer; see `cancelHandshake`. */
const CANCELED = "ERR_SSL_TLSV1_ALERT_USER_CANCELLED";

/** See `TlsTransport.listen`. */
export async function listenTls(options: TlsListenOptions): Promise<TlsListener> {
  const { ciphers, minVersion, maxVersion, certificate } = options.context;
  checkListenerCiphers({ ciphers, minVersion, maxVersion, rsa: isRsa(certificate) });
  const listener = new NodeListener(options, false);
  await listener.bind();
  return listener;
}

/** See `TlsTransport.listenToStrangers`. */
export async function listenToStrangers(options: TlsListenOptions): Promise<TlsListener> {
  const listener = new NodeListener(options, true);
  await listener.bind();
  return listener;
}

/** A peer in its handshake. A refused socket no longer has this data. */
class Handshake {
  /** The TCP socket. */
  readonly raw: Socket;
  /** `host:port` of the peer. */
  readonly address: string;
  /** What the peer showed; absent until its handshake is complete. */
  shown: ShownCertificates | undefined;
  /** Whether its handshake failed because the peer does not have its certificate's key. */
  isKeyWrong: (error: Error) => boolean = () => false;
  /** Work that the peer causes is done by way of this. */
  readonly cost: HandshakeCost = new HandshakeCost();
  /** Ends the timing of what TLS does with the peer's bytes. */
  stopTiming: () => void = () => {};

  constructor(raw: Socket) {
    this.raw = raw;
    this.address = hostPort(raw.remoteAddress ?? "unknown", raw.remotePort ?? 0);
  }

  /** Milliseconds of this thread that the peer took until now. */
  get costMs(): number {
    return this.cost.total(bytesRead(this.raw));
  }
}

class NodeListener implements TlsListener {
  readonly #options: TlsListenOptions;
  /** Whether peers need no certificate. */
  readonly #isForStrangers: boolean;
  readonly #handshakes = new Map<unknown, Handshake>();
  readonly #tls: TlsServer;
  /** Refusing a peer before TLS begins costs less than half. */
  readonly #gate: Server;
  #addr: SocketAddress = { hostname: "", port: 0 };
  #unsubscribe: (() => void) | undefined;
  #stopWaking: (() => void) | undefined;
  #closing = false;

  constructor(options: TlsListenOptions, isForStrangers: boolean) {
    this.#options = options;
    this.#isForStrangers = isForStrangers;
    this.#tls = createServer({
      ...tlsOptions(options.context),
      requestCert: !isForStrangers,
      handshakeTimeout: options.handshakeTimeoutMs ?? HANDSHAKE_TIMEOUT_MS,
    });
    this.#tls.on("secureConnection", (socket: TLSSocket) => this.#secured(socket));
    this.#tls.on("tlsClientError", (error: Error, socket: TLSSocket) => this.#failed(error, socket));
    this.#gate = createTcpServer((raw: Socket) => this.#arrived(raw));
  }

  /** Starts to listen. */
  async bind(): Promise<void> {
    await bound(this.#gate, this.#options);
    const { address, port } = this.#gate.address() as AddressInfo;
    this.#addr = { hostname: address, port };
    this.#gate.on("error", (error: Error) => this.#refuse(error, "unknown")); // the listener goes on
    checkServerInternals(this.#gate);
    this.#stopWaking = systemClock.every(ACCEPT_AGAIN_MS, () => acceptAgain(this.#gate, BACKLOG));
    const { context } = this.#options;
    this.#unsubscribe = context.onChange(() => this.#tls.setSecureContext(tlsOptions(context)));
  }

  get addr(): SocketAddress {
    return this.#addr;
  }

  close(): Promise<void> {
    if (this.#closing) return Promise.resolve();
    this.#closing = true;
    this.#unsubscribe?.();
    this.#stopWaking?.();
    this.#gate.close(); // its callback waits for accepted links, which live on
    for (const { raw } of this.#handshakes.values()) raw.destroy();
    this.#handshakes.clear();
    return Promise.resolve();
  }

  #arrived(raw: Socket): void {
    raw.on("error", () => {}); // `tlsClientError` tells it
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
    // Before the verdict on it.
    socket.prependOnceListener(
      "secure",
      () => handshake.cost.spend(() => handshake.shown = shownCertificates(socket)),
    );
  }

  #secured(socket: TLSSocket): void {
    const raw = rawOf(socket);
    const handshake = this.#handshakes.get(raw);
    this.#handshakes.delete(raw);
    handshake?.stopTiming();
    const address = hostPort(socket.remoteAddress ?? "unknown", socket.remotePort ?? 0);
    const inbox = new Inbox();
    const { context, onConnection } = this.#options;
    const peer = this.#peerOf(address);
    const make = (): NodeStream =>
      this.#isForStrangers
        ? handOutStranger(socket, inbox, context, peer)
        : handOut(socket, inbox, context, peer, undefined);
    let stream: NodeStream;
    try {
      stream = handshake === undefined ? make() : handshake.cost.spend(make);
    } catch (error) {
      socket.on("error", () => {}); // it is gone, whatever it still says
      socket.destroy();
      this.#refuse(error instanceof Error ? error : new Error(String(error)), address, handshake);
      return;
    }
    // What came with the end of the handshake must not be overtaken.
    for (let early; (early = socket.read()) !== null;) inbox.push(early);
    socket.on("data", (chunk: Uint8Array) => inbox.push(chunk));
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
    if (onLeft !== undefined && codeOf(error) === "ECONNRESET" && saidNothing(raw)) {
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
   * Returns why a handshake failed, as exactly as can be told.
   *
   * @param refused The TLS layer's verdict on the peer's certificate, if that is the reason.
   */
  #reason(error: Error, refused: Error | undefined, handshake: Handshake | undefined, peer: TlsPeer): Error {
    if (refused !== undefined) {
      return found(handshake?.shown, refused, this.#options.context, peer) ?? refused;
    }
    return handshake?.isKeyWrong(error) === true ? wrongKey(peer, error) : error;
  }

  #refuse(error: Error, address: string, handshake?: Handshake): void {
    if (this.#closing) return;
    const { context, onRefused } = this.#options;
    const refusal = asRefusal(error, this.#peerOf(address), "handshake");
    context.refusals[refusal instanceof TlsRefusedError ? refusal.kind : "handshake"]++;
    onRefused(refusal, address, handshake?.costMs ?? 0);
  }

  #peerOf(address: string): TlsPeer {
    return { way: "accept", address, own: own(this.#options.context) };
  }
}

/**
 * Returns why our verification refused a client, which `node:tls` tells beside an error that says "socket
 * hang up".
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
  // `node:net` would throw where nobody can catch it, and end the program. Names are left to it.
  if (isIP(hostname) !== 0 && !runtime.may({ name: "net", host })) {
    return Promise.reject(runtime.notAllowed(`Cannot listen on "${host}": add --allow-net`));
  }
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const failed = (cause: Error) => {
    reject(new Error(`Cannot listen on "${host}": ${cause.message}`, { cause }));
  };
  server.once("error", failed);
  server.listen({ host: hostname, port }, () => {
    server.off("error", failed);
    resolve();
  });
  return promise;
}

/** Listening: each accepted connection becomes a {@linkcode Comm} after TLS and Dask's handshake. */

import { isIP } from "node:net";
import { getLogger } from "../../runtime/config/logging.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { SecurityError } from "../../security/material/errors.ts";
import { addressHost, formatAddress, parseAddress, type ParsedAddress, type Scheme } from "./address.ts";
import { Admission } from "./limits/admission.ts";
import type { FullConnectionLimits } from "./limits/limits.ts";
import type { ByteStream, SocketAddress } from "../transport/byte_stream.ts";
import type { Listener } from "./comm.ts";
import { AddressError } from "./errors.ts";
import { marked, messageOf } from "../../internal/errors.ts";
import { acceptComm, type AcceptOptions, handOver, onLeft } from "./accept.ts";
import { isLoopback } from "./host_resolution.ts";
import { contactHost } from "./network_interfaces.ts";
import { listenInproc } from "./inproc.ts";
import { checkEncryption } from "./connection_options.ts";
import { RateLimitedLog } from "./rate_limited_log.ts";
import { unencryptedListenerWarning } from "./plaintext_policy.ts";
import { listenTcp } from "../transport/tcp.ts";
import { isLinkLocal, NO_LINK_LOCAL } from "../transport/tls/link_local.ts";
import type { TlsTransport } from "../transport/tls/tls_transport.ts";
import { ACCEPT_RESERVE, hasFreeDescriptors, OUT_OF_DESCRIPTORS } from "./descriptor_reserve.ts";
import { nodeTls } from "../transport/tls/node_tls.ts";
import { monotonicNow } from "../../internal/async/real_time.ts";

const logger = getLogger("distributed.comm");
const peers = RateLimitedLog.warnings(logger);

/** Options of a listener. */
export interface ListenOptions extends AcceptOptions {
  /** Called for each refused peer, in addition to logging it. */
  readonly onRefused?: ((reason: unknown, peer: string) => void) | undefined;
  /** Host of the contact address if this listens on all interfaces. Default: see {@linkcode contactHost}. */
  readonly contactHost?: string | undefined;
  /** Closes the listener when aborted. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Listens at `address`. The default port is 0, a free port. Refused or silent peers are logged, and do not
 * delay others. Logs a warning if other machines can connect without encryption.
 *
 * @throws {AddressError} If the address is invalid.
 * @throws {SecurityError} If the options forbid plain TCP, or have no certificates for TLS.
 * @throws {Deno.errors.AddrInUse} If the port is taken.
 * @throws {AddressError} If the address can't be bound for another reason.
 */
export async function listen(address: string, options: ListenOptions): Promise<Listener> {
  const parsed = parseAddress(address);
  checkEncryption("listen on", address, parsed, options);
  const { signal } = options;
  signal?.throwIfAborted();
  const listener = parsed.scheme === "inproc"
    ? listenInproc(address as Address, (comm) => handOver(comm, options))
    : await bind(parsed, options).catch((error) => refuseAddress(address, error));
  if (parsed.scheme === "tcp" && !isLoopback(addressHost(listener.listenAddress))) {
    logger.warning(unencryptedListenerWarning(listener.listenAddress));
  }
  if (signal === undefined) return listener;
  const onAbort = () => void listener.close();
  signal.addEventListener("abort", onAbort, { once: true });
  const close = (): Promise<void> => {
    signal.removeEventListener("abort", onAbort);
    return listener.close();
  };
  return {
    listenAddress: listener.listenAddress,
    contactAddress: listener.contactAddress,
    close,
    [Symbol.asyncDispose]: close,
  };
}

function bind(parsed: ParsedAddress, options: ListenOptions): Promise<Listener> {
  // Tokens are accepted only for comms, where every request is checked against the peer's grant.
  const listenTls: TlsTransport["listen"] = (tls) => nodeTls.listen({ ...tls, acceptsTokens: true });
  return listenBy(listenTls, parsed, options, (stream, { limits, ended, refuse }) => {
    return acceptComm(stream, parsed.scheme, { ...options, limits }, ended, refuse);
  });
}

/** Options of a listener for raw byte streams. */
export type StreamListenOptions = Pick<ListenOptions, "context" | "limits" | "onRefused" | "contactHost">;

/** Context that is passed along with each accepted byte stream. */
export interface Accepted {
  /** Limits on peers. */
  readonly limits: FullConnectionLimits;
  /** Aborted when the listener closes. */
  readonly ended: AbortSignal;
  /** Logs why a peer is refused, and charges the refusal to its host's rate limit. */
  readonly refuse: (reason: unknown, peer: string) => void;
}

/**
 * Listens for byte streams that have passed the rate limits and, with TLS, the certificate checks. `take`
 * handles a stream, and resolves to whether the peer followed the protocol; if so, its host counts as known.
 */
export function listenForStreams(
  parsed: ParsedAddress,
  options: StreamListenOptions,
  take: (stream: ByteStream, accepted: Accepted) => Promise<boolean>,
): Promise<Listener> {
  return listenBy(nodeTls.listen, parsed, options, take);
}

/**
 * Like {@linkcode listenForStreams}, but does not require a client certificate. The caller must reveal almost
 * nothing to such a peer, and must never turn its stream into a comm.
 */
export function listenUnauthenticated(
  parsed: ParsedAddress,
  options: StreamListenOptions,
  take: (stream: ByteStream, accepted: Accepted) => Promise<boolean>,
): Promise<Listener> {
  return listenBy(nodeTls.listenUnauthenticated, parsed, options, take);
}

async function listenBy(
  listenTls: TlsTransport["listen"],
  parsed: ParsedAddress,
  options: StreamListenOptions,
  take: (stream: ByteStream, accepted: Accepted) => Promise<boolean>,
): Promise<Listener> {
  const { scheme, host, port = 0 } = parsed;
  const handshakes = new AsyncTaskGroup();
  const hostname = host === "" || host === "*" ? "0.0.0.0" : host;
  const admission = new Admission(options.limits);
  const { limits } = admission;
  const handshakeTimeoutMs = limits.handshakeTimeout;
  let where = formatAddress(scheme, hostname, port); // updated with the actual port after binding
  const refuse = (reason: unknown, peer: string, costMs?: number) => {
    admission.refused(addressHost(peer), monotonicNow(), costMs);
    peers.about(peer, `Refused a connection from ${peer} on ${where}: ${messageOf(reason)}`);
    options.onRefused?.(reason, peer);
  };
  const admit = (peerHost: string): boolean => {
    const now = monotonicNow();
    if (admission.admit(peerHost, now)) {
      if (hasFreeDescriptors(ACCEPT_RESERVE)) return true;
      admission.settled(peerHost);
      peers.write(peerHost, `Refused a connection from ${peerHost} on ${where}: ${OUT_OF_DESCRIPTORS}`);
      return false;
    }
    if (admission.shouldLog(peerHost, now)) {
      peers.write(
        peerHost,
        `Rate-limiting ${peerHost} on ${where}: it connects too fast, was refused too often, ` +
          `or too many handshakes are in progress or were refused. If the host is trusted, raise ` +
          `accepts-per-second, handshakes-per-host or handshakes in distributed.comm.limits`,
      );
    }
    return false;
  };
  const onConnection = (stream: ByteStream) => {
    const peerHost = stream.remoteAddr.hostname;
    const started = handshakes.add(async (ended) => {
      if (await take(stream, { limits, ended, refuse })) admission.proved(peerHost);
      admission.settled(peerHost);
    });
    if (!started) stream.abort();
  };
  const { context } = options;
  // Unreachable: `checkEncryption` has already rejected this case.
  if (scheme === "tls" && context === undefined) {
    throw new TypeError("Cannot listen over TLS: no certificates were given");
  }
  const bound = scheme === "tls" && context !== undefined
    ? await listenTls({
      hostname,
      port,
      context,
      handshakeTimeoutMs,
      admit,
      onConnection,
      onLeft: (peer, costMs) => {
        const peerHost = addressHost(`${scheme}://${peer}`);
        admission.settled(peerHost);
        // Charge an abandoned handshake like a refused one: it costs as much CPU time, and anybody can cause
        // it.
        if (costMs !== undefined) admission.refused(peerHost, monotonicNow(), costMs);
        onLeft(`${scheme}://${peer}`);
      },
      onRefused: (reason, peer, costMs) => {
        admission.settled(addressHost(`${scheme}://${peer}`));
        refuse(reason, `${scheme}://${peer}`, costMs);
      },
    })
    : listenTcp({
      hostname,
      port,
      onConnection: (stream) => {
        if (admit(stream.remoteAddr.hostname)) onConnection(stream);
        else stream.abort();
      },
      onAcceptError: (error) =>
        logger.error(`Cannot accept a connection on tcp://${hostname}, trying again: ${messageOf(error)}`),
    });
  // Keep the requested host name if it has an interface suffix ("fe80::1%eth0"). A link-local address needs
  // that suffix, and the OS omits it from the bound address.
  const addr = { hostname: hostname.includes("%") ? hostname : bound.addr.hostname, port: bound.addr.port };
  where = formatAddress(scheme, addr.hostname, addr.port);
  return new StreamListener(scheme, { addr, close: () => bound.close() }, handshakes, options.contactHost);
}

/** Returns the error for a port that is taken. */
export function addressInUse(message: string, cause: unknown): Error {
  return marked(new Deno.errors.AddrInUse(message, { cause }), "EADDRINUSE");
}

/** Error codes for binding to an address that this machine does not have. Deno's TLS reports `EINVAL`. */
const NO_ADDRESS: ReadonlySet<unknown> = new Set(["EADDRNOTAVAIL", "EINVAL"]);

/** Rethrows a bind error in a form that is the same for all transports. */
export function refuseAddress(address: string, error: unknown): never {
  const fault = systemFaultOf(error);
  if (fault === "unpermitted" || error instanceof SecurityError) throw error;
  if (fault === "in use" || systemCode(error) === "EADDRINUSE") {
    throw addressInUse(
      `Cannot listen on "${address}": another program uses this port; choose another, or 0 for any`,
      error,
    );
  }
  const parsed = parseAddress(address);
  const why = isIP(parsed.host) !== 0 && NO_ADDRESS.has(systemCode(error))
    ? whyNoAddress(parsed)
    : messageOf(error);
  throw new AddressError(address, `Cannot listen on "${address}": ${why}`, { cause: error });
}

function whyNoAddress({ scheme, host }: ParsedAddress): string {
  if (isLinkLocal(host) && scheme === "tls") return NO_LINK_LOCAL;
  if (isLinkLocal(host) && !host.includes("%")) {
    return `${host} is a link-local address, which needs its interface, as in fe80::1%eth0`;
  }
  return `this machine has no address ${host}. Listen on one of its addresses, or on all interfaces (0.0.0.0); to ` +
    "advertise a different address to peers, set the contact address";
}

/** Returns the OS error code of `error` or of its cause. */
function systemCode(error: unknown): unknown {
  if (!(error instanceof Error)) return undefined;
  return "code" in error ? error.code : systemCode(error.cause);
}

class StreamListener implements Listener {
  readonly listenAddress: Address;
  readonly contactAddress: Address;
  readonly #bound: { close(): Promise<void> };
  readonly #handshakes: AsyncTaskGroup;
  #closing: Promise<void> | undefined = undefined;

  constructor(
    scheme: Scheme,
    bound: { readonly addr: SocketAddress; close(): Promise<void> },
    handshakes: AsyncTaskGroup,
    defaultHost: string | undefined,
  ) {
    const { hostname, port } = bound.addr;
    this.listenAddress = formatAddress(scheme, hostname, port);
    this.contactAddress = formatAddress(scheme, contactHost(hostname, defaultHost), port);
    this.#bound = bound;
    this.#handshakes = handshakes;
  }

  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    await this.#bound.close();
    await this.#handshakes.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/**
 * Builds and parses the handshake, the first message on a connection (`distributed/comm/core.py`,
 * `handshake_info` and `handshake_configuration`). Each side sends its handshake without waiting for the
 * other's.
 *
 * @module
 */

import { EVENT_LOOP } from "../../internal/async/event_loop_id.ts";
import { described } from "../../internal/options/options.ts";
import { isRecord, type RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { COMPACT_FORMS } from "../../protocol/messages/streams/compact_forms.ts";
import type { CompactForms } from "../../protocol/msgpack/compact_forms.ts";
import type { HandshakeInfo, JavascriptHandshake } from "./comm.ts";
import { sameHost } from "./host_resolution.ts";
import { parseMessageLimits } from "./message_limits.ts";
import { LIMITS_FEATURE } from "../../protocol/messages/types/task_limit.ts";
import { JOURNAL_FEATURE } from "../../protocol/messages/types/journal.ts";

/** Highest pickle protocol that our roles read. */
export const PICKLE_PROTOCOL = 5;

/**
 * Version of this package's additions to Dask's wire protocol (`docs/wire.md`). It must not change, because
 * existing peers refuse any other number. To extend the protocol, add a name to {@linkcode FEATURES}.
 */
export const WIRE_VERSION = 22;

/**
 * Names of the optional protocol extensions that this package supports. A role uses an extension with a peer
 * only if both have announced it; see {@linkcode sharedFeatures}.
 */
export const FEATURES: readonly string[] = [
  LIMITS_FEATURE,
  "cancel-request",
  "dashboard-proxy",
  JOURNAL_FEATURE,
];

/** Options that both sides agreed on in the handshake. They apply to outgoing messages. */
export interface Negotiated {
  /** The lower of the two sides' pickle protocols. */
  readonly pickleProtocol: number;
  /** The compression if both sides offered the same one; otherwise null. */
  readonly compression: string | null;
}

/** The peer's first message is not Dask's handshake. */
export class HandshakeError extends Error {
  /** Class name. */
  override readonly name: string = "HandshakeError";
}

/** The peer responded with TLS on a plain TCP connection. */
export class SpeaksTlsError extends HandshakeError {
  /** Class name. */
  override readonly name = "SpeaksTlsError";
}

/**
 * The peer closed the connection before sending its handshake. Over TLS, this can mean that it refused us.
 */
export class ClosedBeforeHandshake extends Error {
  /** Class name. */
  override readonly name = "ClosedBeforeHandshake";
  /** Whether the TLS handshake succeeded on this side. */
  readonly afterTls: boolean;
  /** Whether the peer had sent part of a message. */
  readonly hasBegun: boolean;

  /** Creates the error. */
  constructor(message: string, afterTls: boolean, options?: ErrorOptions, hasBegun = false) {
    super(message, options);
    this.afterTls = afterTls;
    this.hasBegun = hasBegun;
  }
}

/**
 * Returns this side's handshake message. As in Dask, it offers no compression to a peer on the same host.
 *
 * @param compression From `distributed.comm.compression`, resolved to a name or null.
 * @param more Additional fields for peers that run this package. Default: none.
 */
export function handshakeInfo(
  localAddress: string,
  peerAddress: string,
  compression: string | null,
  more: Omit<JavascriptHandshake, "protocol" | "wire" | "features"> = {},
): HandshakeInfo {
  return {
    compression: compression === null || sameHost(localAddress, peerAddress) ? null : compression,
    python: [0, 0, 0],
    "pickle-protocol": PICKLE_PROTOCOL,
    javascript: { protocol: 1, wire: WIRE_VERSION, features: FEATURES, loop: EVENT_LOOP, ...more },
  };
}

/**
 * Parses the peer's first message. Unknown keys are ignored.
 *
 * @throws {HandshakeError} If it is not a handshake.
 */
export function parseHandshake(message: unknown): HandshakeInfo {
  if (!isRecord(message)) {
    throw new HandshakeError(`the first message is not a handshake but ${describe(message)}`);
  }
  const compression = message["compression"];
  if (compression !== null && typeof compression !== "string") {
    throw new HandshakeError(
      `"compression" of the handshake is ${describe(compression)}, not a name or nil`,
    );
  }
  const pickleProtocol = message["pickle-protocol"];
  if (typeof pickleProtocol !== "number" || !Number.isInteger(pickleProtocol)) {
    throw new HandshakeError(
      `"pickle-protocol" of the handshake is ${describe(pickleProtocol)}, not an integer: ` +
        `versions of dask and distributed may not be in sync`,
    );
  }
  const python = message["python"];
  const javascript = message["javascript"];
  return {
    compression,
    python: Array.isArray(python) ? python.filter((part) => typeof part === "number") : [],
    "pickle-protocol": pickleProtocol,
    ...isRecord(javascript) && javascript["protocol"] === 1 && { javascript: parseJavascript(javascript) },
  };
}

function parseJavascript(javascript: RawMessage): JavascriptHandshake {
  const { wire, loop, silence } = javascript as { readonly [field in "wire" | "loop" | "silence"]?: unknown };
  const features = javascript["features"];
  const limits = parseMessageLimits(javascript["limits"]);
  return {
    protocol: 1,
    wire: typeof wire === "number" ? wire : 1, // release 0.1.0 does not send this field
    ...Array.isArray(features) && { features: features.filter((name) => typeof name === "string") },
    ...limits !== undefined && { limits },
    ...typeof loop === "string" && { loop },
    ...typeof silence === "number" && silence > 0 && { silence },
  };
}

/** Returns why a peer's wire version is incompatible, or undefined. Python peers are always compatible. */
export function wireFault({ javascript }: HandshakeInfo): string | undefined {
  if (javascript === undefined || javascript.wire === WIRE_VERSION) return undefined;
  return `the other end speaks version ${javascript.wire} of the wire protocol, but this end speaks version ${WIRE_VERSION}: ` +
    `run the same release of @dask/distributed at both ends`;
}

/**
 * Returns the features that may be used with a peer, in both directions: those that both sides announced.
 *
 * @param peer The `peerInfo` of a comm.
 * @param own The features that this side announced. Default: {@linkcode FEATURES}.
 */
export function sharedFeatures(peer: HandshakeInfo, own: readonly string[] = FEATURES): ReadonlySet<string> {
  return new Set(own.filter((name) => peer.javascript?.features?.includes(name)));
}

/** Returns the compact message encodings that a peer supports, if any. */
export function formsFor({ javascript }: HandshakeInfo): CompactForms | undefined {
  return javascript?.wire === WIRE_VERSION ? COMPACT_FORMS : undefined;
}

/** Whether the peer runs Python's Dask rather than this package. */
export function isPython({ javascript }: HandshakeInfo): boolean {
  return javascript === undefined;
}

/** Whether the peer runs in this thread's event loop, so that both are always busy at the same time. */
export function sharesEventLoop({ javascript }: HandshakeInfo): boolean {
  return javascript?.loop === EVENT_LOOP;
}

/**
 * Returns the options that both sides support. Each side computes the same result from the two handshakes.
 */
export function negotiate(local: HandshakeInfo, remote: HandshakeInfo): Negotiated {
  return {
    pickleProtocol: Math.min(local["pickle-protocol"], remote["pickle-protocol"]),
    compression: local.compression === remote.compression ? local.compression : null,
  };
}

function describe(value: unknown): string {
  if (value === null) return "nil";
  if (value === undefined) return "missing";
  if (Array.isArray(value)) return "an array";
  return typeof value === "object" ? "a map" : described(value);
}

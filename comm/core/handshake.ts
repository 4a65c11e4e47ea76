/**
 * Builds and parses the handshake, the first message on a connection (`distributed/comm/core.py`,
 * `handshake_info` and `handshake_configuration`). Each side sends its handshake without waiting for the
 * other's.
 */

import { EVENT_LOOP } from "../../internal/async/event_loop_id.ts";
import { described } from "../../internal/options/described.ts";
import { isSameMinorRelease, VERSION } from "../../internal/versions.ts";
import { isRecord, type RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { isJobTicket } from "../../protocol/messages/requests/detached_jobs.ts";
import { permissionsFrom } from "../../protocol/messages/types/permissions.ts";
import { COMPACT_FORMS } from "../../protocol/messages/streams/compact_forms.ts";
import type { CompactForms } from "../../protocol/msgpack/compact_forms.ts";
import type { HandshakeInfo, JavascriptHandshake } from "./comm.ts";
import { sameHost } from "./host_resolution.ts";
import { parseMessageLimits } from "./message_limits.ts";

/** Highest pickle protocol that our roles read. */
export const PICKLE_PROTOCOL = 5;

/** Matches a semantic version. A peer's version appears in logs, so nothing else is accepted as one. */
const VERSION_FORMAT = /^\d+\.\d+\.\d[\w.+-]{0,40}$/;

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
  more: Omit<JavascriptHandshake, "protocol" | "wire" | "version"> = {},
): HandshakeInfo {
  return {
    compression: compression === null || sameHost(localAddress, peerAddress) ? null : compression,
    python: [0, 0, 0],
    "pickle-protocol": PICKLE_PROTOCOL,
    javascript: { protocol: 1, wire: 22, version: VERSION, loop: EVENT_LOOP, ...more },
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
    ...isRecord(javascript) && { javascript: parseJavascript(javascript) },
  };
}

function parseJavascript(javascript: RawMessage): JavascriptHandshake {
  const { version, loop, silence, sandbox, job } = javascript;
  const limits = parseMessageLimits(javascript["limits"]);
  return {
    protocol: 1,
    ...typeof version === "string" && VERSION_FORMAT.test(version) && { version },
    ...limits !== undefined && { limits },
    ...typeof loop === "string" && { loop },
    ...typeof silence === "number" && silence > 0 && { silence },
    ...sandbox !== undefined && { sandbox: permissionsFrom(sandbox) ?? {} },
    ...isJobTicket(job) && { job: { id: job.id, secret: job.secret } },
  };
}

/** Returns why a peer's release is refused, or undefined. Python peers are not compared. */
export function releaseMismatch({ javascript }: HandshakeInfo): string | undefined {
  if (javascript === undefined || isSameMinorRelease(javascript.version)) return undefined;
  return `the other end runs @dask/distributed ${
    javascript.version ?? "0.2 or earlier"
  }, and this end runs ` +
    `${VERSION}. The scheduler, workers and clients of a cluster need the same minor release: upgrade the ` +
    "older end";
}

/** Returns the compact message encodings that a peer supports, if any. */
export function formsFor(peer: HandshakeInfo): CompactForms | undefined {
  return isPython(peer) ? undefined : COMPACT_FORMS;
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

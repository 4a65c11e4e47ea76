/**
 * Size limits on a peer's messages. They depend on the peer's rights and on how the connection is used, both
 * of which are known before a message is decoded. Each end announces its limits in the handshake.
 */

import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import type { Grant } from "../../protocol/messages/types/access_grant.ts";
import {
  type MessageLimits,
  OBSERVER,
  REQUEST_VALUES,
  UNLIMITED,
} from "../../protocol/framing/message_limits.ts";
import type { FullConnectionLimits } from "./limits/limits.ts";

/** Message limits of one end of a connection. */
export interface CommMessageLimits {
  /** Limits while the connection carries requests and responses. */
  readonly request: MessageLimits;
  /** Limits once the connection has become a stream. */
  readonly stream: MessageLimits;
}

/** No limits: for peers that announced none, and for in-process comms. */
export const NO_MESSAGE_LIMITS: CommMessageLimits = { request: UNLIMITED, stream: UNLIMITED };

/**
 * Minimum limits that every peer running this package accepts. If a peer announces lower limits, these are
 * used instead.
 */
const LEAST: MessageLimits = { bytes: 65_536, frames: 16, values: 10_000 };

/**
 * Returns the limits on a peer's messages.
 *
 * @param grant Rights of the peer; undefined if all peers have full rights.
 * @param isAccepted Whether the peer opened the connection, and so sends requests. Otherwise it sends
 * responses, which can be large because they may describe the whole cluster.
 */
export function messageLimitsFor(
  limits: FullConnectionLimits,
  grant: Grant | undefined,
  isAccepted: boolean,
): CommMessageLimits {
  const stream = { bytes: limits.messageBytes, frames: limits.messageFrames, values: limits.messageValues };
  if (!isAccepted) return { request: stream, stream };
  if (grant?.role === "join" || (grant?.role === "client" && grant.access === "observe")) {
    const least = atMost(stream, OBSERVER);
    return { request: least, stream: least };
  }
  return { request: atMost(stream, { ...UNLIMITED, values: REQUEST_VALUES }), stream };
}

function atMost(limits: MessageLimits, most: MessageLimits): MessageLimits {
  return {
    bytes: Math.min(limits.bytes, most.bytes),
    frames: Math.min(limits.frames, most.frames),
    values: Math.min(limits.values, most.values),
  };
}

/** Parses the limits in a peer's handshake. A missing or invalid limit counts as unlimited. */
export function parseMessageLimits(value: unknown): CommMessageLimits | undefined {
  if (!isRecord(value)) return undefined;
  return { request: limitsOf(value["request"]), stream: limitsOf(value["stream"]) };
}

function limitsOf(value: unknown): MessageLimits {
  const announced = isRecord(value) ? value : {};
  const limit = (name: keyof MessageLimits): number => {
    const number = announced[name];
    return typeof number === "number" && number >= 1 ? Math.max(number, LEAST[name]) : Infinity;
  };
  return { bytes: limit("bytes"), frames: limit("frames"), values: limit("values") };
}

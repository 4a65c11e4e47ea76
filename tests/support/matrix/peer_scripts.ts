/**
 * Scripts for TLS peers that know nothing of Dask: the bytes to send and to expect, so that our roles treat
 * them as ordinary peers.
 */

import { PICKLE_PROTOCOL } from "../../../comm/core/handshake.ts";
import { VERSION } from "../../../internal/versions.ts";
import { encodeFrames } from "../../../protocol/framing/frames.ts";
import { encodeMessage } from "../../../protocol/framing/message.ts";
import { serializeValue } from "../../../protocol/values/serialize.ts";
import type { Role } from "./roles.ts";
import { registration } from "../peers/registration.ts";

/** Characters of the value that workers give each other and clients. */
export const VALUE_LENGTH = 2000;

/** What one end sends, and what it waits for. */
export interface Script {
  /** Handshake and message. */
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** The other end's message, as it looks between the bytes of it. */
  readonly expected: RegExp;
}

const HANDSHAKE = {
  padding: "-".repeat(100), // so that its length, which comes first, is no letter
  compression: null,
  python: [0, 0, 0],
  "pickle-protocol": PICKLE_PROTOCOL,
  javascript: { protocol: 1, version: VERSION },
};

function script(message: unknown, expected: RegExp, before: readonly unknown[] = []): Script {
  const parts = [HANDSHAKE, ...before, message].flatMap((one) => encodeFrames(encodeMessage(one)));
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  // A letter in the beginning is a command to `openssl`, as if a person typed it.
  if (/[A-Za-z]/.test(String.fromCharCode(bytes[0] ?? 0))) throw new Error("openssl would obey this");
  return { bytes, expected };
}

/** Returns the first messages of a `role` that connects to `whom`. */
export function requestOf(role: Role, whom: Role, key: string): Script {
  if (whom === "worker") return script({ op: "get_data", keys: [key], who: null, reply: true }, /v{100}/);
  return role === "client"
    ? script({ op: "register-client", client: `Client-${key}`, versions: {}, reply: false }, /stream-start/)
    : script({ ...registration("tls://127.0.0.1:9", key), status: "running" }, /heartbeat-interval/);
}

/** What the end that `role` dialled as `whom` answers. */
export function answerOf(role: Role, whom: Role, key: string): Script {
  if (whom === "worker") {
    const data = { [key]: serializeValue("v".repeat(VALUE_LENGTH)) };
    return script({ status: "OK", data }, /get_data/);
  }
  if (role === "client") return script([{ op: "stream-start" }], /register-client/);
  const registered = { status: "OK", time: 0, "heartbeat-interval": 60, "worker-plugins": {} };
  return script(registered, /register-worker/, [{ revoked: [] }]); // after the reply to `get_trust`
}

/** Records the peers that a role refused, for its metrics and its dashboard. */

import { printable } from "../../internal/escape_for_display.ts";
import type { RefusedPeer } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { RefusalKind } from "../tls_errors.ts";

/** Maximum number of refusals that are kept. */
const KEPT_MAX = 200;
/** Maximum number of characters that are kept of a reason, parts of which the peer controls. */
const REASON_MAX = 1000;

/** Counters of refusals by reason, and the latest refusals. */
export class Refusals {
  /** Peers that failed the TLS handshake or the TLS policy. */
  handshake = 0;
  /** Number of peers that were refused because their certificate is revoked. */
  revoked = 0;
  /** Number of peers whose certificate matches no authorization rule, or has the wrong role. */
  unauthorized = 0;
  /** Number of requests that were refused because the peer may not use the operation. */
  operation = 0;
  /** Open connections that were closed because their peer is no longer trusted. */
  ended = 0;
  /** Connections that were rejected before their handshake because of rate limits. */
  keptOut = 0;
  /** The latest refusals, newest first. Those by rate limits are left out, because they come in floods. */
  readonly latest: RefusedPeer[] = [];

  /** Counts and keeps the refusal of the peer at `address`, which may have a scheme. */
  add(kind: RefusalKind | "operation" | "ended", address: string, reason: string): void {
    this[kind]++;
    const refusal = {
      time: Date.now() / 1000,
      address: address.replace(/^\w+:\/\//, ""),
      reason: printable(reason.slice(0, REASON_MAX)),
    };
    if (this.latest.unshift(refusal) > KEPT_MAX) this.latest.pop();
  }

  /** Counts and keeps the refusal of the operation `op`, for which the peer lacks the rights. */
  addOperation(address: string, op: string, reason: string): void {
    this.add("operation", address, `The request "${op}" was refused: ${reason}`);
  }
}

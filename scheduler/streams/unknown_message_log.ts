/** Logs messages that a scheduler does not understand. */

import type { Comm } from "../../comm/core/comm.ts";
import type { RateLimitedLog } from "../../comm/core/rate_limited_log.ts";
import { faultOf } from "../../comm/rpc/disconnect_reason.ts";
import type { StreamEnd } from "../../comm/rpc/handle_stream.ts";

/** Maximum number of unknown operations that are logged for each stream. */
const SKIPPED_LOGGED_MAX = 10;

/** Returns a function that logs each unsupported operation on a stream once. */
export function unsupportedOpLogger(log: RateLimitedLog, comm: Comm, who: string): (op: string) => void {
  const logged = new Set<string>();
  return (op) => {
    if (logged.has(op) || logged.size === SKIPPED_LOGGED_MAX) return;
    logged.add(op);
    const text = `Ignored "${op}" from ${who}: this scheduler does not support that operation`;
    log.about(comm.peerAddress, text);
  };
}

/** Logs why a stream ended, if the cause was an invalid message from the peer. */
export function logInvalidMessage(log: RateLimitedLog, { error }: StreamEnd, comm: Comm, who: string): void {
  const cause = faultOf(error);
  if (cause === undefined) return;
  log.about(
    comm.peerAddress,
    `Dropped ${who}: ${cause.message} (limits are set in distributed.comm.limits)`,
  );
}

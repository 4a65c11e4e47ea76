/** Classifies why a stream ended: a lost connection, or an invalid message from the peer. */

import { CommAuthError, CommClosed } from "../core/errors.ts";
import { FrameError } from "../../protocol/framing/frames.ts";
import { MsgpackError } from "../../protocol/framing/message.ts";
import { TlsRefusedError } from "../../security/tls_errors.ts";

/** Returns the framing or decoding error that ended a stream; undefined if it ended for another reason. */
export function faultOf(error: unknown): Error | undefined {
  const cause = error instanceof CommClosed ? error.cause : error;
  return cause instanceof FrameError || cause instanceof MsgpackError ? cause : undefined;
}

/**
 * Whether the connection was merely lost, so that reconnecting may help: no message was invalid, and neither
 * side refused the other's certificate.
 */
export function isConnectionLoss(error: unknown): boolean {
  if (!(error instanceof CommClosed) || error instanceof CommAuthError) return false;
  return !(error.cause instanceof TlsRefusedError) && faultOf(error) === undefined;
}

/**
 * Why a stream ended: the link broke, or a peer did something wrong.
 *
 * @module
 */

import { CommAuthError, CommClosed } from "../core/errors.ts";
import { FrameError } from "../../protocol/framing/frames.ts";
import { MsgpackError } from "../../protocol/framing/message.ts";
import { TlsRefusedError } from "../../security/verdict.ts";

/** Returns what was wrong with the message that ended a stream; undefined if none did. */
export function faultOf(error: unknown): Error | undefined {
  const cause = error instanceof CommClosed ? error.cause : error;
  return cause instanceof FrameError || cause instanceof MsgpackError ? cause : undefined;
}

/**
 * Whether the link broke: neither end wanted that, no message was wrong, and both certificates are still
 * trusted. Then another link may do.
 */
export function isBreak(error: unknown): boolean {
  if (!(error instanceof CommClosed) || error instanceof CommAuthError) return false;
  return !(error.cause instanceof TlsRefusedError) && faultOf(error) === undefined;
}

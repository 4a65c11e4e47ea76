/**
 * Messages that are too large to be decoded in one go: others have their turn in between.
 *
 * @module
 */

import { Gate } from "../../internal/async/gate.ts";
import { pauseIfBusy } from "../../internal/async/turns.ts";
import { decodeMessage, decodeMessageInSlices } from "../../protocol/framing/message.ts";
import type { DecodeLimits } from "../../protocol/msgpack/decode_limits.ts";

/** Bytes of a message that is decoded in one go. As each can be a value, that takes some milliseconds. */
const SMALL_BYTES = 64 * 1024;
/** Only one at a time, because a message takes up to sixty times its size while it is handled. */
const large = new Gate(1);

/**
 * Decodes a message, at once if it is small.
 *
 * @param isOver Whether nobody waits for it any more. Then the result is undefined.
 * @throws {MsgpackError} If it is no message, or exceeds `limits`.
 */
export function decodeFairly(
  frames: readonly Uint8Array[],
  limits: DecodeLimits,
  isOver: () => boolean,
): unknown { // hot: per message
  let bytes = 0;
  for (let i = 0; i < frames.length && bytes <= SMALL_BYTES; i++) bytes += frames[i]?.byteLength ?? 0;
  return bytes <= SMALL_BYTES ? decodeMessage(frames, limits) : decodeInTurns(frames, limits, isOver);
}

async function decodeInTurns(
  frames: readonly Uint8Array[],
  limits: DecodeLimits,
  isOver: () => boolean,
): Promise<unknown> {
  const decoding = decodeMessageInSlices(frames, limits);
  // The first slice is enough for a message whose bytes are payloads.
  const first = decoding.next();
  if (first.done === true) return first.value;
  await large.enter();
  try {
    for (;;) {
      await pauseIfBusy("go on");
      if (isOver()) return void decoding.return(undefined);
      const slice = decoding.next();
      if (slice.done === true) return slice.value;
    }
  } finally {
    large.leave();
  }
}

/** Decodes large messages in slices, yielding to the event loop in between so that other peers are served. */

import { ConcurrencyLimiter } from "../../internal/async/concurrency_limiter.ts";
import { pauseIfBusy } from "../../internal/async/event_loop_yield.ts";
import { decodeMessage, decodeMessageInSlices } from "../../protocol/framing/message.ts";
import { hasUserData, replaceUserData } from "../../protocol/messages/types/user_data.ts";
import type { DecodeLimits } from "../../protocol/msgpack/decode_limits.ts";

/**
 * Maximum size in bytes of a message that is decoded without yielding to the event loop. Even in the worst
 * case of one value per byte, decoding it takes only a few milliseconds.
 */
const SMALL_BYTES = 64 * 1024;
/**
 * Lets only one large message be decoded at a time, because a decoded message can take 60 times its encoded
 * size in memory.
 */
const large = new ConcurrencyLimiter(1);

/**
 * Decodes a message: synchronously if it is small; otherwise in slices, returning a promise.
 *
 * @param isCancelled Whether the message is no longer needed. If so, the result is undefined.
 * @throws {MsgpackError} If the frames are not a valid message, or exceed `limits`.
 */
export function decodeFairly(
  frames: readonly Uint8Array[],
  limits: DecodeLimits,
  isCancelled: () => boolean,
): unknown { // hot: per message
  let bytes = 0;
  for (let i = 0; i < frames.length && bytes <= SMALL_BYTES; i++) bytes += frames[i]?.byteLength ?? 0;
  return bytes <= SMALL_BYTES ? decodeMessage(frames, limits) : decodeInSlices(frames, limits, isCancelled);
}

/**
 * Like {@linkcode decodeFairly}, for a message from Python. The user's data in it is decoded a second time,
 * without loss, so that Python gets it back unchanged. Other fields need JavaScript's ordinary types.
 */
export function decodeFromPython(
  frames: readonly Uint8Array[],
  limits: DecodeLimits,
  isCancelled: () => boolean,
): unknown { // hot: per message
  const message = decodeFairly(frames, limits, isCancelled);
  if (!(message instanceof Promise) && !hasUserData(message)) return message;
  return Promise.resolve(message).then(async (decoded) => {
    if (hasUserData(decoded)) {
      const lossless = await decodeInSlices(frames, { ...limits, isLossless: true }, isCancelled);
      if (lossless !== undefined) replaceUserData(decoded, lossless);
    }
    return decoded;
  });
}

async function decodeInSlices(
  frames: readonly Uint8Array[],
  limits: DecodeLimits,
  isCancelled: () => boolean,
): Promise<unknown> {
  const decoding = decodeMessageInSlices(frames, limits);
  // Decode the first slice before waiting for the `large` limiter, because one slice is enough for a message
  // that consists mostly of opaque payloads.
  const first = decoding.next();
  if (first.done === true) return first.value;
  await large.enter();
  try {
    for (;;) {
      await pauseIfBusy("go on");
      if (isCancelled()) return void decoding.return(undefined);
      const slice = decoding.next();
      if (slice.done === true) return slice.value;
    }
  } finally {
    large.leave();
  }
}

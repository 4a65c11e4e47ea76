/**
 * Keys of tasks: the function's name and a token, as in Dask (`dask.tokenize`, `Client.submit`).
 *
 * A pure task's token is the first half of a SHA-256 of the function's hash and of the arguments as they are
 * sent, so it is the same in every process. The order of properties, of entries in a `Map` and of elements in
 * a `Set` matters, because a function can observe it. A view of memory is hashed with its whole buffer. A
 * Future is hashed by its key.
 */

import { createHash } from "node:crypto";
import { TOKEN_LENGTH } from "../../internal/ids.ts";
import type { Validator } from "../../internal/options/validators.ts";
import { pauseIfBusy } from "../../internal/async/event_loop_yield.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import { KEY_MAX } from "../../protocol/messages/types/keys.ts";
import { keyKind } from "../../protocol/messages/types/name_validators.ts";
import type { Reference } from "../../protocol/messages/types/run_spec.ts";
import { splitFrame } from "../../protocol/framing/payload_shards.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";

/**
 * Number of bytes hashed per call. This bounds the time between event-loop yields, and does not affect keys.
 */
const PIECE_BYTES = 256 * 1024;

/**
 * Returns the token of a pure task.
 *
 * @param permissions The task's permissions as a string, if it has any. Different permissions give a
 * different token.
 */
export function taskToken(
  fn: FunctionHash,
  args: Uint8Array | Serialized,
  references: readonly Reference[],
  permissions = "",
): string { // hot: per task
  const rest = references.length === 0 ? permissions : JSON.stringify(references) + permissions;
  return args instanceof Uint8Array
    ? tokenOf(fn, [args], rest)
    : tokenOf(fn + shapeOf(args), args.frames, rest);
}

/** Returns a token that differs for each pair of a key and a scope. */
export function scopedToken(key: string, scope: string): string {
  return tokenOf(JSON.stringify([key, scope]), [], "");
}

/** Token of a scattered value. */
export function valueToken(value: Serialized): string {
  return tokenOf(shapeOf(value), value.frames, "");
}

/** Like {@linkcode valueToken}, but yields to the event loop between chunks: a gigabyte takes a second. */
export async function valueTokenYielding(
  value: Serialized,
  signal: AbortSignal | undefined,
): Promise<string> {
  const began = performance.now();
  const hash = createHash("sha256").update(shapeOf(value));
  for (const piece of value.frames.flatMap((frame) => splitFrame(frame, PIECE_BYTES))) {
    hash.update(piece);
    await pauseIfBusy("go on", began);
    signal?.throwIfAborted();
  }
  return hash.digest("hex").slice(0, TOKEN_LENGTH);
}

/** Validator for user-chosen key prefixes, which are followed by a dash and a token. */
export const KEY_PREFIX: Validator = keyKind(KEY_MAX - 1 - TOKEN_LENGTH);

/** Joins a key from a name and, if there is one, a token. */
export function keyOf(name: string, token?: string): Key { // hot: per task
  // `join` creates a flat string. A template literal creates a V8 rope, which is slower for every reader.
  return (token === undefined ? name : [name, token].join("-")) as Key;
}

function tokenOf(head: string, frames: readonly Uint8Array[], tail: string): string {
  const hash = createHash("sha256").update(head);
  for (const frame of frames) for (const piece of splitFrame(frame, PIECE_BYTES)) hash.update(piece);
  if (tail !== "") hash.update(tail);
  return hash.digest("hex").slice(0, TOKEN_LENGTH);
}

/**
 * Describes a value's header and frame lengths, so that the same bytes in different frames hash differently.
 */
function shapeOf({ header, frames }: Serialized): string {
  return JSON.stringify([header["serializer"], header["type"], header["sub-header"], frames.map(byteLength)]);
}

function byteLength(frame: Uint8Array): number {
  return frame.byteLength;
}

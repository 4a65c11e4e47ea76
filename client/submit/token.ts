/**
 * Keys of tasks: the function's name and a token, as in Dask (`dask.tokenize`, `Client.submit`).
 *
 * A pure task's token is the first half of a SHA-256 of the function's hash and of the arguments as they are
 * sent, so it is the same in every process. The order of properties, of entries in a `Map` and of elements in
 * a `Set` matters, because a function can observe it. A view of memory is hashed with its whole buffer. A
 * Future is hashed by its key. A long frame counts by the hashes of its pieces, which are faster to make.
 * Only these differ in a process without WebAssembly.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { TOKEN_LENGTH } from "../../internal/ids.ts";
import type { Kind } from "../../internal/kinds.ts";
import { pauseIfBusy } from "../../internal/turns.ts";
import type { FunctionHash, Key } from "../../messages/common.ts";
import { KEY_MAX } from "../../messages/keys.ts";
import { keyKind } from "../../messages/names.ts";
import type { Reference } from "../../messages/run_spec.ts";
import { splitFrame } from "../../protocol/payload.ts";
import type { Serialized } from "../../protocol/serialized.ts";
import { BLAKE3_BYTES_MAX, compileBlake3 } from "../hash/blake3.ts";
import { shortHash } from "../hash/short_hash.ts";

/** Frames of more bytes are long. To change it changes keys (`docs/wire.md`). */
const LONG_BYTES = 64 * 1024;

/**
 * Token of a pure task.
 *
 * @param permissions Text of the permissions that it was given, if any. With others it is another task.
 */
export function taskToken(
  fn: FunctionHash,
  args: Uint8Array | Serialized,
  references: readonly Reference[],
  permissions = "",
): string { // hot: per task
  const rest = references.length === 0 ? permissions : JSON.stringify(references) + permissions;
  const short = args instanceof Uint8Array ? shortHash(fn, args, rest) : undefined;
  if (short !== undefined) return short;
  if (!(args instanceof Uint8Array)) return tokenOf(fn + shapeOf(args), args.frames, rest);
  // The length keeps the hashes of long arguments from colliding with short arguments.
  return tokenOf(args.length > LONG_BYTES ? `${args.length}:${fn}` : fn, [args], rest);
}

/** Token of a scattered value. */
export function valueToken(value: Serialized): string {
  return tokenOf(shapeOf(value), value.frames, "");
}

/** The same token as {@linkcode valueToken}, but the program goes on meanwhile: a gigabyte takes a second. */
export async function valueTokenInTurns(value: Serialized, signal: AbortSignal | undefined): Promise<string> {
  const began = performance.now();
  const hash = createHash("sha256").update(shapeOf(value));
  for (const part of partsOf(value.frames)) {
    hash.update(part);
    await pauseIfBusy("go on", began);
    signal?.throwIfAborted();
  }
  return hash.digest("hex").slice(0, TOKEN_LENGTH);
}

/** Names that a program may choose for keys; a dash and a token follow. */
export const KEY_PREFIX: Kind = keyKind(KEY_MAX - 1 - TOKEN_LENGTH);

/** Joins a key from a name and, if there is one, a token. */
export function keyOf(name: string, token?: string): Key { // hot: per task
  // `join` makes a text in one piece. That of a template stays in parts, and each reader pays for it.
  return (token === undefined ? name : [name, token].join("-")) as Key;
}

function tokenOf(head: string, frames: readonly Uint8Array[], tail: string): string {
  const hash = createHash("sha256").update(head);
  for (const part of partsOf(frames)) hash.update(part);
  return hash.update(tail).digest("hex").slice(0, TOKEN_LENGTH);
}

let hashPiece: ((piece: Uint8Array) => Uint8Array) | undefined;

/** Yields short frames as they are, and of long ones the hash of each piece. */
function* partsOf(frames: readonly Uint8Array[]): Generator<Uint8Array> {
  for (const frame of frames) {
    if (frame.length <= LONG_BYTES) {
      yield frame;
      continue;
    }
    hashPiece ??= blake3OrFallback();
    for (const piece of splitFrame(frame, BLAKE3_BYTES_MAX)) yield hashPiece(piece);
  }
}

function blake3OrFallback(): (piece: Uint8Array) => Uint8Array {
  try {
    return compileBlake3();
  } catch {
    // As with `--jitless`. Such a program makes other keys than the rest, so it shares less work with them.
    return (piece) => createHash("sha256").update(piece).digest();
  }
}

/** Has the lengths, too, so that the same bytes with other boundaries have another hash. */
function shapeOf({ header, frames }: Serialized): string {
  return JSON.stringify([header["serializer"], header["type"], header["sub-header"], frames.map(byteLength)]);
}

function byteLength(frame: Uint8Array): number {
  return frame.byteLength;
}

/**
 * Keys of tasks: the function's name and a token, as in Dask (`dask.tokenize`, `Client.submit`).
 *
 * A pure task's token is the first half of a SHA-256 of the function's hash and of the arguments as they are
 * sent, so it is the same in every process. The order of properties, of entries in a `Map` and of elements in
 * a `Set` matters, because a function can observe it. A view of memory is hashed with its whole buffer. A
 * Future is hashed by its key.
 *
 * @module
 */

import { createHash, type Hash } from "node:crypto";
import type { Ids } from "../../internal/ids.ts";
import type { Kind } from "../../internal/kinds.ts";
import type { FunctionHash, Key } from "../../messages/common.ts";
import { KEY_MAX } from "../../messages/keys.ts";
import { keyKind } from "../../messages/names.ts";
import type { Reference } from "../../messages/run_spec.ts";
import { splitFrame } from "../../protocol/payload.ts";
import type { Serialized } from "../../protocol/serialized.ts";
import { shortHash } from "../functions/short_hash.ts";

/** Number of hexadecimal digits of a token, as in Dask. */
const TOKEN_LENGTH = 32;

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
  const hash = createHash("sha256").update(fn);
  if (args instanceof Uint8Array) addBytes(hash, args);
  else addFrames(hash, args);
  return hash.update(rest).digest("hex").slice(0, TOKEN_LENGTH);
}

/** Token of a scattered value. */
export function valueToken(value: Serialized): string {
  const hash = createHash("sha256");
  addFrames(hash, value);
  return hash.digest("hex").slice(0, TOKEN_LENGTH);
}

/** Values of more bytes are hashed in pieces of this size: a gigabyte takes seconds. */
export const PIECE_BYTES: number = 4 * 2 ** 20;
/** Smaller pieces are not worth the way to another thread. */
const THREAD_BYTES = 64 * 1024;
/** Maximum number of other threads that hash. This one copies each piece for them, and can't feed more. */
const THREADS_MAX = 4;

/**
 * Token of a large scattered value: a hash of the hashes of its pieces. Most processors have instructions
 * for SHA-256, which make it three times as fast as SHA-512.
 *
 * @param inThreads Whether other threads help, and the program goes on meanwhile. The token is the same.
 */
export async function largeValueToken(
  value: Serialized,
  inThreads: boolean,
  signal: AbortSignal | undefined,
): Promise<string> {
  const pieces: Uint8Array[] = [];
  for (const frame of value.frames) {
    for (let at = 0; at < frame.length; at += PIECE_BYTES) pieces.push(frame.subarray(at, at + PIECE_BYTES));
  }
  const digests: Uint8Array[] = [];
  const waiting = pieces.entries();
  /** All of these loops share `waiting`, so each piece is hashed once. */
  const hashBy = async (digest: (piece: Uint8Array) => Uint8Array | Promise<Uint8Array>) => {
    for (const [index, piece] of waiting) {
      signal?.throwIfAborted();
      digests[index] = await (piece.length < THREAD_BYTES ? digestOf(piece) : digest(piece));
    }
  };
  if (inThreads) {
    const threads = Math.min(navigator.hardwareConcurrency, THREADS_MAX);
    await Promise.all(Array.from({ length: threads }, () => hashBy(digestElsewhere)));
  } else await hashBy(digestOf);
  const hash = createHash("sha256").update(shapeOf(value));
  for (const part of digests) hash.update(part);
  return hash.digest("hex").slice(0, TOKEN_LENGTH);
}

function digestOf(piece: Uint8Array): Uint8Array {
  return createHash("sha256").update(piece).digest();
}

async function digestElsewhere(piece: Uint8Array): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", piece as Uint8Array<ArrayBuffer>));
}

/** Random token, for a unique key. */
export function randomToken(ids: Pick<Ids, "uuid">): string {
  return ids.uuid().replaceAll("-", "");
}

/** Names that a program may choose for keys; a dash and a token follow. */
export const KEY_PREFIX: Kind = keyKind(KEY_MAX - 1 - TOKEN_LENGTH);

/** Joins a key from a name and, if there is one, a token. */
export function keyOf(name: string, token?: string): Key { // hot: per task
  // `join` makes a text in one piece. That of a template stays in parts, and each reader pays for it.
  return (token === undefined ? name : [name, token].join("-")) as Key;
}

function addFrames(hash: Hash, value: Serialized): void {
  hash.update(shapeOf(value));
  for (const frame of value.frames) addBytes(hash, frame);
}

/** Node refuses to hash 2 GiB at once. */
function addBytes(hash: Hash, bytes: Uint8Array): void {
  for (const part of splitFrame(bytes, 2 ** 30)) hash.update(part);
}

/** Has the lengths, too, so that the same bytes with other boundaries have another hash. */
function shapeOf({ header, frames }: Serialized): string {
  return JSON.stringify([header["serializer"], header["type"], header["sub-header"], frames.map(byteLength)]);
}

function byteLength(frame: Uint8Array): number {
  return frame.byteLength;
}

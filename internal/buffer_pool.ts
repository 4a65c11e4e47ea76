/**
 * The pool of Node and Deno: one `ArrayBuffer` from which all small `Buffer`s are cut, so that any of them
 * gives access to the others. Secrets must stay out of it, and it must not leave the process. Bun has none.
 */

import { Buffer } from "node:buffer";
import process from "node:process";

/** The size of the pools that were made before a program changed `Buffer.poolSize`. */
const FIRST_SIZE = Buffer.allocUnsafe(1).buffer.byteLength;
/** Maximum bytes that a pool has for alignment, besides `Buffer.poolSize`. */
const PADDING = 256;

/**
 * Calls `body` while each new `Buffer` gets memory of its own. This also covers the copies that `node:tls`,
 * `node:crypto` and `node:fs` make. It ends when `body` returns, even if that is with a promise.
 */
export function withoutPool<T>(body: () => T): T {
  const { poolSize } = Buffer;
  Buffer.poolSize = 0;
  try {
    return body();
  } finally {
    Buffer.poolSize = poolSize;
  }
}

/** Whether `buffer` is the current pool, or an earlier one. */
export function isPool(buffer: ArrayBufferLike): boolean { // hot: per typed array
  // The mark alone is not enough, because Node also marks the memory of native add-ons.
  return hasPoolSize(buffer) &&
    process.getBuiltinModule("node:worker_threads").isMarkedAsUntransferable(buffer);
}

/** Whether `buffer` may be a pool, or a copy of one. */
export function hasPoolSize({ byteLength }: ArrayBufferLike): boolean { // hot: per typed array
  const padding = byteLength - Buffer.poolSize;
  return byteLength === FIRST_SIZE || (padding >= 0 && padding <= PADDING);
}

/** Whether a view shows more of a pool than one `Buffer` can have, which is less than half. */
export function spansPool({ buffer, byteLength }: ArrayBufferView): boolean { // hot: per typed array
  return 2 * byteLength > buffer.byteLength && isPool(buffer);
}

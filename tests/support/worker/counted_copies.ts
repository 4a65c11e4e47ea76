/**
 * Counts bytes of large copies in the thread that imports it. Executor threads of tests run it as their
 * entry.
 */

import { isMainThread } from "node:worker_threads";

/** Smaller copies don't matter. */
const LARGE = 64 * 1024;

/** What was copied in this thread. */
export const copied: { bytes: number } = { bytes: 0 };

/** Where a task finds {@linkcode copied}. */
// In the test's own thread, the global would be copied to the tasks that read it.
if (!isMainThread) Reflect.set(globalThis, "copiedForTest", copied);

const typedArray = Object.getPrototypeOf(Uint8Array.prototype) as Uint8Array;
const { set, slice } = typedArray;
typedArray.set = function (this: Uint8Array, source, at) {
  if (source.length >= LARGE) copied.bytes += source.length;
  return set.call(this, source, at);
};
typedArray.slice = function (this: Uint8Array, start, end) {
  const part = slice.call(this, start, end);
  if (part.byteLength >= LARGE) copied.bytes += part.byteLength;
  return part as Uint8Array<ArrayBuffer>;
};

if (!isMainThread) await import("../../../worker/executor/guest/entry.ts");

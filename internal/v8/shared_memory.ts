/**
 * Allocates shared memory for immutable values, and triggers the garbage collection (GC) that frees it.
 *
 * V8 does not count shared memory towards its GC thresholds, and the memory is freed only once every thread
 * has collected its references. So each thread counts the bytes that it has dropped, and triggers a GC when
 * the count is high or the thread is idle.
 *
 * @module
 */

import { getHeapStatistics } from "node:v8";
import { collectGarbage, collectGarbageSync, collectIfQuick, onCollected } from "./garbage_collection.ts";

/**
 * An idle thread triggers a GC once it has dropped this many bytes of shared memory. A GC takes about 20 ms.
 */
const IDLE_BYTES = 32 * 2 ** 20;
/**
 * A thread triggers a GC between two tasks once it has dropped this many bytes. This is higher than
 * `IDLE_BYTES`, because each GC delays the next task.
 */
const BETWEEN_TASKS_BYTES = 128 * 2 ** 20;
/** A thread counts as idle if it drops fewer than this many bytes between two calls of `freeIfIdle`. */
const IDLE_DROP_BYTES = 2 ** 20;
/** Even a busy thread triggers a GC once it has dropped this many bytes. */
const BUSY_BYTES = 512 * 2 ** 20;

/**
 * Minimum size in bytes of a buffer that is recycled for another result. `malloc` reuses smaller ones itself.
 */
export const RECYCLED_BYTES_MIN: number = 128 * 1024;

/** Bytes that this thread has dropped since its last GC. */
let dropped = 0;
/** Value of `dropped` at the last call of {@linkcode freeIfIdle}. */
let droppedBefore = 0;
onCollected(() => dropped = droppedBefore = 0);

/**
 * Allocates zero-filled shared memory.
 *
 * @throws {RangeError} If the allocation fails.
 */
export function sharedMemory(bytes: number): Uint8Array<SharedArrayBuffer> {
  return new Uint8Array(new SharedArrayBuffer(bytes));
}

/** Returns a copy of `bytes` in new shared memory. */
export function sharedCopy(bytes: Uint8Array): Uint8Array<SharedArrayBuffer> {
  const copy = sharedMemory(bytes.byteLength);
  copy.set(bytes);
  return copy;
}

/** Records that this thread has dropped, or is about to drop, its references to `bytes` of shared memory. */
export function noteDropped(bytes: number): void { // hot: per task
  dropped += bytes;
  if (dropped >= BUSY_BYTES) collectGarbage();
}

/** Returns the bytes that this thread has dropped since its last GC. */
export function droppedBytes(): number {
  return dropped;
}

/**
 * Triggers a GC if this thread has dropped enough shared memory. Returns true if so many dropped bytes are
 * still uncollected that the caller should call again when the thread is idle.
 *
 * @param isIdle Whether the thread has had nothing to do for a while.
 */
export function freeDropped(isIdle: boolean): boolean {
  if (dropped >= (isIdle ? IDLE_BYTES : BETWEEN_TASKS_BYTES)) collectGarbage();
  return dropped >= IDLE_BYTES;
}

/**
 * Triggers a GC under memory pressure. The more bytes were dropped, the shorter the cool-down after the last
 * GC: during a full cool-down, garbage could fill a small worker's memory.
 *
 * @param isPaused Whether the worker is paused until memory is freed.
 */
export function makeRoom(isPaused = false): void {
  if (isPaused && dropped >= IDLE_BYTES && collectIfQuick()) return;
  collectGarbage(Math.max(dropped / IDLE_BYTES, 1));
}

/**
 * {@linkcode freeDropped} for periodic calls. The thread counts as idle if it dropped little since the last
 * call.
 */
export function freeIfIdle(): void {
  freeDropped(dropped - droppedBefore < IDLE_DROP_BYTES);
  droppedBefore = dropped;
}

/** Runs a GC when a worker closes, if it has dropped at least 32 MiB and more than the size of the heap. */
export function freeAtEnd(): void {
  if (dropped >= Math.max(IDLE_BYTES, getHeapStatistics().used_heap_size)) collectGarbageSync();
}

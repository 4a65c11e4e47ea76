/**
 * Memory that all threads of a process can read, for values that nobody changes.
 *
 * JavaScript does not count such memory, so it would not look for garbage, however much of it there is. It is
 * freed when no thread refers to it any more. So each thread notes what it has dropped, and looks when that
 * is much, or when it has nothing else to do.
 *
 * @module
 */

import { getHeapStatistics } from "node:v8";
import { collectAtOnce, collectGarbage, collectIfQuick, onCollected } from "./garbage.ts";

/** Bytes of garbage for which it is worth while to look when a thread is idle: that takes some 20 ms. */
const IDLE_BYTES = 32 * 2 ** 20;
/** The same between two tasks: while large results come and go, others would wait for each look. */
const BREAK_BYTES = 128 * 2 ** 20;
/** An idle thread may drop as much between two looks. */
const LITTLE_BYTES = 2 ** 20;
/** Bytes of garbage for which a thread interrupts its work. */
const BUSY_BYTES = 512 * 2 ** 20;

/** Minimum bytes of a buffer that is used for a further result. `malloc` reuses smaller ones by itself. */
export const RECYCLED_BYTES_MIN: number = 128 * 1024;

/** Bytes that this thread has dropped since it looked. */
let dropped = 0;
/** The same at the last call of {@linkcode freeIfIdle}. */
let droppedBefore = 0;
onCollected(() => dropped = droppedBefore = 0);

/**
 * Returns new memory, filled with zeros.
 *
 * @throws {RangeError} If there is none.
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

/** Notes that this thread refers no more to `bytes` of shared memory, or will soon not. */
export function noteDropped(bytes: number): void { // hot: per task
  dropped += bytes;
  if (dropped >= BUSY_BYTES) collectGarbage();
}

/** Returns the bytes that this thread has dropped since its last collection of garbage. */
export function droppedBytes(): number {
  return dropped;
}

/**
 * Frees what was dropped, if it is worth while. Returns whether it will be when the thread is idle.
 *
 * @param isIdle Whether the thread has had nothing to do for a while.
 */
export function freeDropped(isIdle: boolean): boolean {
  if (dropped >= (isIdle ? IDLE_BYTES : BREAK_BYTES)) collectGarbage();
  return dropped >= IDLE_BYTES;
}

/**
 * Frees what was dropped, as memory is scarce. The more it is, the sooner after the last look: while a worker
 * with little memory rests, garbage could take all of it.
 *
 * @param isPaused Whether the worker is paused until there is room.
 */
export function makeRoom(isPaused = false): void {
  if (isPaused && dropped >= IDLE_BYTES && collectIfQuick()) return;
  collectGarbage(Math.max(dropped / IDLE_BYTES, 1));
}

/** As {@linkcode freeDropped}, for calls at intervals: who dropped little since the last one is idle. */
export function freeIfIdle(): void {
  freeDropped(dropped - droppedBefore < LITTLE_BYTES);
  droppedBefore = dropped;
}

/** Frees what a worker has dropped as it ends, unless that is little beside the heap to look through. */
export function freeAtEnd(): void {
  if (dropped >= Math.max(IDLE_BYTES, getHeapStatistics().used_heap_size)) collectAtOnce();
}

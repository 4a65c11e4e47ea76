/**
 * Gives the memory of results that were released or written to disk to tasks and to reads, for new results.
 *
 * Whoever still read that memory would get wrong numbers. So each reader of a result is counted. It is taken
 * off only if it is known to have kept nothing: a finished write, a task that never began, or one that
 * returned at its first attempt. Such a task had a copy, or its function is on the allow-list of
 * `internal/syntax/plain_reads.ts`. All other results become garbage.
 *
 * @module
 */

import { newSize } from "../../internal/v8/buffer_sizes.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { KeyTable } from "../../internal/collections/key_table.ts";
import { noteDropped, RECYCLED_BYTES_MIN, sharedMemory } from "../../internal/v8/shared_memory.ts";
import { sum } from "../../internal/sum.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/common.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { SpareBuffers } from "./spare_buffers.ts";

/** Maximum number of functions of which sizes of results are remembered. */
const FUNCTIONS_MAX = 256;

type Inputs = readonly (readonly [Key, Serialized])[];

/** A task that the executor has. */
interface Run {
  readonly hash: FunctionHash;
  readonly inputs: Inputs;
  /** Sizes of the buffers that it got. */
  readonly spareSizes: readonly number[];
}

/** Knows who may read the large results of one store. */
export class Recycler {
  readonly #spares: SpareBuffers;
  /** Results that have their memory to themselves, each with the number of those who may still read it. */
  readonly #readers = new WeakMap<Serialized, number>();
  /** Sizes of the large frames of each function's last result, if it had some. */
  readonly #sizes = new Map<FunctionHash, readonly number[]>();
  readonly #runs = new KeyTable<Key, Run>();
  /** Bytes of buffers that further tasks may get. */
  #room: number;

  /** Keeps at most `mostBytes` of released results, and has about as much with tasks. */
  constructor(clock: Pick<Clock, "timer">, mostBytes: number) {
    this.#spares = new SpareBuffers(clock, mostBytes);
    this.#room = mostBytes;
  }

  /** Bytes of the buffers that {@linkcode Recycler.clear} would give up. */
  get spareBytes(): number {
    return this.#spares.nbytes;
  }

  /** The store hands a result to anybody: a task, a link or the disk. */
  noteReader(value: Serialized): void { // hot: per input
    this.#count(value, 1);
  }

  /** One who got a result reads it no more, and has handed it to nobody. */
  noteDone(value: Serialized): void {
    this.#count(value, -1);
  }

  /** Returns shared memory for a frame that is read from disk. It may have bytes of an earlier result. */
  memoryFor(nbytes: number): Uint8Array {
    const spare = nbytes < RECYCLED_BYTES_MIN ? undefined : this.#spares.take(nbytes);
    if (spare === undefined) return sharedMemory(nbytes);
    if (spare.length >= nbytes) return spare.subarray(0, nbytes);
    noteDropped(spare.length);
    return sharedMemory(newSize([spare], nbytes)).subarray(0, nbytes);
  }

  /** A result was read from disk into memory of its own, for so many who have waited for it. */
  noteReadBack(value: Serialized, readers: number): void {
    if (value.nbytes >= RECYCLED_BYTES_MIN) this.#readers.set(value, readers);
  }

  /** A result has left the store's memory. */
  release(value: Serialized): void { // hot: per task
    if (value.nbytes < RECYCLED_BYTES_MIN || this.#readers.get(value) !== 0) return noteDropped(value.nbytes);
    this.#readers.delete(value);
    for (const frame of value.frames) {
      if (frame.length >= RECYCLED_BYTES_MIN) this.#spares.add(new Uint8Array(frame.buffer));
      else noteDropped(frame.length);
    }
  }

  /** Notes a result of a function, whose next one may be alike. */
  learn(hash: FunctionHash, result: Serialized): void {
    const sizes = largeFrames(result).map(({ length }) => length);
    if (sizes.length === 0) return void this.#sizes.delete(hash);
    if (this.#sizes.size === FUNCTIONS_MAX) this.#sizes.clear();
    this.#sizes.set(hash, sizes);
  }

  /** A task goes to the executor. Returns buffers for its result; undefined if nothing of it is large. */
  begin(key: Key, hash: FunctionHash, inputs: Inputs): Uint8Array[] | undefined { // hot: per task
    const sizes = this.#sizes.size === 0 ? undefined : this.#sizes.get(hash);
    if (sizes === undefined && !inputs.some(isLarge)) return undefined;
    const wanted = this.#room > 0 ? sizes : undefined;
    const spares = wanted?.flatMap((nbytes) => this.#spares.take(nbytes) ?? []) ?? [];
    this.#room -= sum(spares, ({ length }) => length);
    this.#runs.set(key, { hash, inputs, spareSizes: spares.map(({ length }) => length) });
    return spares;
  }

  /**
   * A task has left the executor, in whichever way.
   *
   * @param result Only if neither it nor anything else that the task left refers to memory of other results.
   */
  end(key: Key, result: Serialized | undefined): void { // hot: per task
    const run = this.#runs.size === 0 ? undefined : this.#runs.get(key);
    if (run === undefined) return;
    this.#runs.delete(key);
    const resultSizes = result === undefined
      ? []
      : largeFrames(result).map(({ buffer }) => buffer.byteLength);
    const unmatched = [...resultSizes];
    for (const nbytes of run.spareSizes) {
      this.#room += nbytes;
      const index = unmatched.indexOf(nbytes);
      if (index < 0) noteDropped(nbytes);
      else unmatched.splice(index, 1);
    }
    if (result === undefined) return;
    for (const [, input] of run.inputs) this.#count(input, -1);
    if (resultSizes.length > 0) this.#readers.set(result, 0);
    else this.#sizes.delete(run.hash);
  }

  /** Leaves the spare buffers to the next collection of garbage. */
  clear(): void {
    this.#spares.clear();
  }

  /** Also forgets the tasks that the executor had when it was closed. */
  close(): void {
    this.clear();
    this.#runs.clear();
  }

  #count(value: Serialized, change: number): void { // hot: per input
    const readers = value.nbytes < RECYCLED_BYTES_MIN ? undefined : this.#readers.get(value);
    if (readers !== undefined) this.#readers.set(value, readers + change);
  }
}

function isLarge(input: Inputs[number]): boolean {
  return input[1].nbytes >= RECYCLED_BYTES_MIN;
}

function largeFrames({ frames }: Serialized): Uint8Array[] {
  return frames.filter(({ length }) => length >= RECYCLED_BYTES_MIN);
}

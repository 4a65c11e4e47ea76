/**
 * Reuses the buffers of freed or spilled results for new results and for disk reads.
 *
 * Anything still reading a reused buffer would see corrupt data, so the readers of each result are counted.
 * The count is decremented only for a reader that provably kept no reference to the buffer:
 *
 * - a disk write that has finished;
 * - a task that never started;
 * - a task that succeeded on its first attempt, if it was given a copy of the result, or if its function is
 *   on the allow-list of `analysis/functions/sharing_allow_list.ts`.
 *
 * Results whose count never reaches zero are left to the garbage collector.
 */

import { newSize } from "../../internal/v8/buffer_sizes.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import { RECYCLED_BYTES_MIN, sharedMemory } from "../../internal/v8/shared_memory.ts";
import { type Ledger, processLedger } from "../../runtime/memory/ledger.ts";
import { sum } from "../../internal/sum.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { SpareBuffers } from "./spare_buffers.ts";

/** Maximum number of functions whose result sizes are remembered. */
const FUNCTIONS_MAX = 256;

/** A result, which may be in files. Only those in memory have readers. */
type Sized = Pick<Serialized, "nbytes">;
type Inputs = readonly (readonly [Key, Sized])[];

/** A task that is in the executor. */
interface Run {
  readonly hash: FunctionHash;
  readonly inputs: Inputs;
  /** Sizes of the spare buffers that the task was given. */
  readonly spareSizes: readonly number[];
}

/** Tracks the readers of one store's large results, and recycles buffers that have none. */
export class BufferRecycler {
  readonly #spares: SpareBuffers;
  /** Reader counts of the results that own their buffers exclusively. */
  readonly #readers = new WeakMap<Sized, number>();
  /** Sizes of the large frames in each function's last result, if it had any. */
  readonly #sizes = new Map<FunctionHash, readonly number[]>();
  readonly #runs = new StringMap<Key, Run>();
  readonly #ledger: Ledger;
  readonly #unregister: () => void;

  /** The spare buffers, including those lent to tasks, count towards the cache budget of `ledger`. */
  constructor(clock: Pick<Clock, "timer">, ledger: Ledger = processLedger) {
    this.#spares = new SpareBuffers(clock, ledger);
    this.#ledger = ledger;
    this.#unregister = ledger.register(this.#spares);
  }

  /** Counts a new reader of a result: a task, a transfer or a disk write. */
  noteReader(value: Serialized): void { // hot: per input
    this.#count(value, 1);
  }

  /** Decrements a result's reader count, for a reader that has finished and kept no reference to it. */
  noteDone(value: Sized): void {
    this.#count(value, -1);
  }

  /** Returns shared memory for a frame that is read from disk. It may contain bytes of an earlier result. */
  memoryFor(nbytes: number): Uint8Array {
    const spare = nbytes < RECYCLED_BYTES_MIN ? undefined : this.#spares.take(nbytes);
    if (spare === undefined) return sharedMemory(nbytes);
    if (spare.length >= nbytes) return spare.subarray(0, nbytes);
    this.#ledger.noteDropped(spare.length);
    return sharedMemory(newSize([spare], nbytes)).subarray(0, nbytes);
  }

  /** Tracks a result that was read from disk into its own buffers, with `readers` waiting for it. */
  noteReadBack(value: Serialized, readers: number): void {
    if (value.nbytes >= RECYCLED_BYTES_MIN) this.#readers.set(value, readers);
  }

  /** Called when a result leaves the store's memory. Pools its buffers if it has no readers. */
  release(value: Serialized): void { // hot: per task
    if (value.nbytes < RECYCLED_BYTES_MIN || this.#readers.get(value) !== 0) {
      return this.#ledger.noteDropped(value.nbytes);
    }
    this.#readers.delete(value);
    for (const frame of value.frames) {
      if (frame.length >= RECYCLED_BYTES_MIN) this.#spares.add(new Uint8Array(frame.buffer));
      else this.#ledger.noteDropped(frame.length);
    }
  }

  /** Remembers the frame sizes of a function's result, to predict those of its next one. */
  learn(hash: FunctionHash, result: Serialized): void {
    const sizes = largeFrames(result).map(({ length }) => length);
    if (sizes.length === 0) return void this.#sizes.delete(hash);
    if (this.#sizes.size === FUNCTIONS_MAX) this.#sizes.clear();
    this.#sizes.set(hash, sizes);
  }

  /**
   * Called when a task is sent to the executor. Returns spare buffers for its result; undefined if neither
   * its inputs nor its expected result are large.
   */
  begin(key: Key, hash: FunctionHash, inputs: Inputs): Uint8Array[] | undefined { // hot: per task
    const sizes = this.#sizes.size === 0 ? undefined : this.#sizes.get(hash);
    if (sizes === undefined && !inputs.some(isLarge)) return undefined;
    const spares = sizes?.flatMap((nbytes) => this.#spares.take(nbytes) ?? []) ?? [];
    this.#ledger.addCached(sum(spares, ({ length }) => length));
    this.#runs.set(key, { hash, inputs, spareSizes: spares.map(({ length }) => length) });
    return spares;
  }

  /**
   * Called when a task leaves the executor, with any outcome.
   *
   * @param result The task's result. Pass undefined if the task did not succeed, or if it may have kept a
   * reference to the memory of another result, either in its own result or in other state.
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
      this.#ledger.addCached(-nbytes);
      const index = unmatched.indexOf(nbytes);
      if (index < 0) this.#ledger.noteDropped(nbytes);
      else unmatched.splice(index, 1);
    }
    if (result === undefined) return;
    for (const [, input] of run.inputs) this.#count(input, -1);
    if (resultSizes.length > 0) this.#readers.set(result, 0);
    else this.#sizes.delete(run.hash);
  }

  /** Drops the spare buffers, and forgets the tasks that were still in the executor. */
  close(): void {
    for (const key of [...this.#runs.keys()]) this.end(key, undefined);
    this.#spares.shed();
    this.#unregister();
  }

  #count(value: Sized, change: number): void { // hot: per input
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

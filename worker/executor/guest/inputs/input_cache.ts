/**
 * The decoded inputs that a thread keeps for further tasks, such as a table in which each task looks
 * something up. This module owns only the memory budget; `shared_inputs.ts` decides who may use an entry.
 */

import { setTimeout } from "node:timers";
import type { Cache, Ledger } from "../../../../runtime/memory/ledger.ts";
import type { InputSize } from "./input_size.ts";

/** An entry is dropped if no task has used it for a whole period of this many milliseconds. */
const PERIOD_MS = 2000;

interface Entry<Value> {
  readonly value: Value;
  readonly heapBytes: number;
  readonly totalBytes: number;
  /** Value of the cache's counter at the last use. Reordering a large `Map` at each use would be slower. */
  usedAt: number;
}

/**
 * A cache that drops its least recently used entries. The inputs of the latest task may exceed the budget of
 * the process's caches, because that task needs them in memory anyway.
 */
export class InputCache<Key, Value> implements Cache {
  readonly #entries = new Map<Key, Entry<Value>>();
  readonly #ledger: Ledger;
  readonly #heapLimit: number;
  readonly #later: (act: () => void, ms: number) => unknown;
  #heapBytes = 0;
  #uses = 0;
  #hasTimer = false;

  /**
   * @param heapLimit Bytes of JavaScript heap that all entries may take together. It is never exceeded.
   * @param later Sets a timer. Default: an unref'd one, which is no pending work of a task.
   */
  constructor(
    ledger: Ledger,
    heapLimit: number,
    later: (act: () => void, ms: number) => unknown = (act, ms) => setTimeout(act, ms).unref(),
  ) {
    this.#ledger = ledger;
    this.#heapLimit = heapLimit;
    ledger.register(this);
    this.#later = later;
  }

  /** Returns the value under a key, if there is one, and counts that as a use. */
  get(key: Key): Value | undefined { // hot: per input
    const entry = this.#entries.get(key);
    if (entry !== undefined) entry.usedAt = ++this.#uses;
    return entry?.value;
  }

  /** Drops entries that the next task does not need, until the others are within the limits. */
  trim(isNeeded: (key: Key) => boolean): void {
    this.#evict(isNeeded, () => this.#ledger.cacheRoom >= 0);
  }

  /**
   * Adds a value under a new key, and drops entries that are not needed if the heap is too small for both.
   * Returns false, and drops nothing, if the value can't fit beside the needed entries.
   */
  add(
    key: Key,
    value: Value,
    size: Omit<InputSize, "hasBufferAsLength">,
    isNeeded: (key: Key) => boolean,
  ): boolean {
    const { heapBytes } = size;
    const fits = () => this.#heapBytes + heapBytes <= this.#heapLimit;
    if (!fits()) {
      let neededBytes = heapBytes;
      for (const [other, entry] of this.#entries) if (isNeeded(other)) neededBytes += entry.heapBytes;
      if (neededBytes > this.#heapLimit) return false;
      this.#evict(isNeeded, fits);
    }
    const totalBytes = heapBytes + size.bufferBytes + size.storedBytes;
    this.#entries.set(key, { value, heapBytes, totalBytes, usedAt: ++this.#uses });
    this.#heapBytes += heapBytes;
    this.#ledger.addCached(totalBytes);
    if (!this.#hasTimer) this.#beginPeriod();
    return true;
  }

  /** Drops all entries. */
  shed(): void {
    for (const [key, entry] of this.#entries) this.#drop(key, entry);
  }

  #evict(isNeeded: (key: Key) => boolean, isDone: () => boolean): void {
    if (isDone()) return;
    const unneeded = [...this.#entries].filter(([key]) => !isNeeded(key));
    for (const [key, entry] of unneeded.sort(([, a], [, b]) => a.usedAt - b.usedAt)) {
      this.#drop(key, entry);
      if (isDone()) return;
    }
  }

  #beginPeriod(): void {
    this.#hasTimer = true;
    const usesBefore = this.#uses;
    this.#later(() => {
      this.#hasTimer = false;
      for (const [key, entry] of this.#entries) if (entry.usedAt <= usesBefore) this.#drop(key, entry);
      if (this.#entries.size > 0) this.#beginPeriod();
    }, PERIOD_MS);
  }

  #drop(key: Key, { heapBytes, totalBytes }: Entry<Value>): void {
    this.#entries.delete(key);
    this.#heapBytes -= heapBytes;
    this.#ledger.addCached(-totalBytes);
    this.#ledger.noteDropped(totalBytes);
  }
}

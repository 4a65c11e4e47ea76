/** A result store that never spills to disk. */

import { assert } from "../../internal/assert.ts";
import { processLedger } from "../../runtime/memory/ledger.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { BufferRecycler } from "./buffer_recycler.ts";
import type { Held, Store, StoredBytes } from "./store.ts";
import { parseRangeKey } from "../../protocol/messages/types/part_ranges.ts";
import { type PartRange, rangeOfPayload } from "../../protocol/values/parts.ts";

/** Keeps all results in memory, so every method is synchronous. */
export class MemoryStore implements Store {
  readonly recycler: BufferRecycler | undefined;
  readonly #values = new StringMap<Key, Serialized>();
  #memory = 0;

  /** Creates an empty store. */
  constructor(recycler?: BufferRecycler) {
    this.recycler = recycler;
  }

  get nbytes(): StoredBytes {
    return { memory: this.#memory, disk: 0 };
  }

  get size(): number {
    return this.#values.size;
  }

  keys(): Iterable<Key> {
    return this.#values.keys();
  }

  has(key: Key): boolean {
    return this.#values.has(key);
  }

  set(key: Key, value: Serialized): void { // hot: per task
    this.delete(key);
    this.#values.set(key, value);
    this.#memory += value.nbytes;
  }

  delete(key: Key): void { // hot: per task
    const value = this.#values.get(key);
    if (value === undefined) return;
    this.#values.delete(key);
    this.#memory -= value.nbytes;
    if (this.recycler === undefined) processLedger.noteDropped(value.nbytes);
    else this.recycler.release(value);
    assert(this.#memory >= 0, "The store's byte count is negative");
  }

  clear(): void {
    this.#values.clear();
    processLedger.noteDropped(this.#memory);
    this.#memory = 0;
  }

  take(keys: readonly Key[]): Held { // hot: per task
    const values: (readonly [Key, Serialized])[] = [];
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      const value = this.#values.get(key) ?? this.#rangeOf(key);
      if (value === undefined) continue;
      this.recycler?.noteReader(value);
      values.push([key, value]);
    }
    return new HeldInMemory(values);
  }

  #rangeOf(name: Key): Serialized | undefined {
    const named = parseRangeKey(name);
    const whole = named && this.#values.get(named.key);
    return named && whole && sharedRange(whole, named.range, this.recycler);
  }
}

/** Returns a range of a result in memory. They share their frames, which are then never recycled. */
export function sharedRange(whole: Serialized, range: PartRange, recycler?: BufferRecycler): Serialized {
  recycler?.noteReader(whole);
  return rangeOfPayload(whole, range);
}

/**
 * A {@linkcode Held} for results that are already in memory. Referencing them is enough to keep them there,
 * so disposing of it does nothing.
 */
export class HeldInMemory implements Held {
  readonly values: readonly (readonly [Key, Serialized])[];

  constructor(values: readonly (readonly [Key, Serialized])[]) {
    this.values = values;
  }

  /** Does nothing. */
  [Symbol.dispose](): void {}
}

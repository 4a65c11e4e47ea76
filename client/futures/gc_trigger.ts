/**
 * Triggers garbage collection to free the results of Futures that user code has dropped. JavaScript does not
 * know that a Future stands for memory on a worker, and a program that only waits never collects garbage.
 */

import { sum } from "../../internal/sum.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { CLIENT_COLLECTOR, type Collector } from "./garbage_collector.ts";

/**
 * Results below this size in bytes are not tracked individually. Their sizes are summed, and whenever the sum
 * reaches this size, it is recorded under the key of the latest result.
 */
const LARGE_BYTES = 2 ** 16;
/**
 * Minimum growth of the held results that triggers a garbage collection: in bytes, and in number of results.
 */
const GROWTH_BYTES = 128 * 2 ** 20;
const GROWTH_COUNT = 4;
/**
 * Minimum growth that triggers a garbage collection, as a fraction of the bytes already held. It is well
 * below 1, because workers that hold a large data set have no room for as much garbage again.
 */
const GROWTH_PART = 1 / 4;

/** Collects garbage whenever the results that a client holds have grown by a quarter. */
export class GcTrigger {
  readonly #isWanted: (key: Key) => boolean;
  readonly #collector: Collector;
  /** Number of collections at the last check. */
  #collections: number;
  /** Result sizes in bytes, by key. Some results may have been released since the last check. */
  readonly #sizes = new StringMap<Key, number>();
  /** Total bytes of the small results that are not yet recorded in `#sizes`. */
  #smallBytes = 0;
  #bytesUntilCheck = 0;
  /**
   * The smallest total size and number of results held since the last garbage collection. Growth is measured
   * from this baseline.
   */
  #least = { bytes: 0, count: 0 };

  constructor(isWanted: (key: Key) => boolean, collector: Collector = CLIENT_COLLECTOR) {
    this.#isWanted = isWanted;
    this.#collector = collector;
    this.#collections = collector.count;
  }

  /** Records the size of a result; `Infinity` if the scheduler did not report it. */
  add(key: Key, nbytes: number): void { // hot: per task
    if (nbytes === Infinity) return;
    if (nbytes < LARGE_BYTES) {
      if ((this.#smallBytes += nbytes) < LARGE_BYTES) return;
      [nbytes, this.#smallBytes] = [this.#smallBytes, 0];
    }
    this.#sizes.set(key, nbytes);
    if ((this.#bytesUntilCheck -= nbytes) <= 0) this.#check();
  }

  #check(): void {
    for (const key of this.#sizes.keys()) if (!this.#isWanted(key)) this.#sizes.delete(key);
    const held = { bytes: sum([...this.#sizes.values()], (bytes) => bytes), count: this.#sizes.size };
    this.#bytesUntilCheck = Math.max(held.bytes * GROWTH_PART, GROWTH_BYTES) / 8;
    if (this.#collections !== this.#collector.count) this.#least = held;
    this.#collections = this.#collector.count;
    const bytes = Math.min(this.#least.bytes, held.bytes);
    const count = Math.min(this.#least.count, held.count);
    const hasGrown = held.bytes - bytes >= Math.max(bytes * GROWTH_PART, GROWTH_BYTES) &&
      held.count - count >= GROWTH_COUNT;
    this.#least = { bytes, count };
    if (hasGrown) this.#collector.request();
  }
}

/**
 * Frees results whose Futures a program has dropped. JavaScript does not know that a Future stands for memory
 * on a worker, and a program that only waits collects no garbage
 * (`docs/decisions/0141-clients-collect-garbage.md`).
 *
 * @module
 */

import { sum } from "../../internal/sum.ts";
import { TextMap } from "../../internal/text_map.ts";
import type { Key } from "../../messages/common.ts";

/** Smaller results are not counted. */
const LARGE_BYTES = 2 ** 16;
/** Growth in bytes and in results, below which nothing is collected. */
const GROWTH_BYTES = 128 * 2 ** 20;
const GROWTH_COUNT = 4;

/** Collects garbage each time that the results of a client have doubled. */
export class ForgottenResults {
  readonly #isWanted: (key: Key) => boolean;
  readonly #collect: () => boolean;
  /** Bytes of large results. Some may have been released since the last count. */
  readonly #sizes = new TextMap<Key, number>();
  #bytesUntilCount = 0;
  /** The least that was held since the last collection. */
  #least = { bytes: 0, count: 0 };

  /** @param collect Returns false if it is too soon after the last collection. */
  constructor(isWanted: (key: Key) => boolean, collect: () => boolean = collectHere) {
    this.#isWanted = isWanted;
    this.#collect = collect;
  }

  /** Notes the size of a result; `Infinity` if the scheduler has not told it. */
  add(key: Key, nbytes: number): void { // hot: per task
    if (nbytes < LARGE_BYTES || nbytes === Infinity) return;
    this.#sizes.set(key, nbytes);
    if ((this.#bytesUntilCount -= nbytes) <= 0) this.#count();
  }

  #count(): void {
    for (const key of this.#sizes.keys()) if (!this.#isWanted(key)) this.#sizes.delete(key);
    const held = { bytes: sum([...this.#sizes.values()], (bytes) => bytes), count: this.#sizes.size };
    this.#bytesUntilCount = Math.max(held.bytes, GROWTH_BYTES) / 8;
    const bytes = Math.min(this.#least.bytes, held.bytes);
    const count = Math.min(this.#least.count, held.count);
    const hasGrown = held.bytes - bytes >= Math.max(bytes, GROWTH_BYTES) &&
      held.count - count >= GROWTH_COUNT;
    this.#least = hasGrown && this.#collect() ? held : { bytes, count };
  }
}

/** Loaded when it is needed, as Node's modules for it would slow the start of each client. */
let garbage: typeof import("../../internal/garbage.ts") | undefined;

function collectHere(): boolean {
  const { Bun: bun } = globalThis as { readonly Bun?: { gc(atOnce: boolean): void } };
  if (bun !== undefined) bun.gc(true);
  else if (garbage !== undefined) return garbage.collectGarbage();
  else {
    import("../../internal/garbage.ts").then((loaded) => {
      loaded.collectGarbage();
      garbage = loaded;
    }).catch(() => {}); // then results stay until the runtime collects by itself
  }
  return true;
}

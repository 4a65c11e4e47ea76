/** A multiset that is optimized for holding a single kind of item. */

import { assert } from "../../../../internal/assert.ts";

/**
 * When the kind in `first` is removed, the oldest entry of `others` takes its place only if `others` has at
 * most this number of entries. Finding the oldest entry of a large `Map` is slow in V8, which has to skip all
 * entries that were deleted before it.
 */
const FEW_KINDS = 32;

/**
 * Counts items by kind. Usually there is only one kind, which is stored inline. The scheduler updates these
 * counts whenever a task starts or ends, and the maps of a thousand workers would not fit into the CPU cache.
 */
export class Multiset<Kind> implements Iterable<readonly [kind: Kind, count: number]> {
  /** The oldest kind; undefined if there are no items, or if it was removed while very many others remain. */
  first: Kind | undefined = undefined;
  /** Number of items of the kind `first`. */
  ofFirst = 0;
  /** Counts of the other kinds; null if there are none. */
  others: Map<Kind, number> | null = null;

  /** Returns the number of items of a kind. */
  of(kind: Kind): number {
    return kind === this.first ? this.ofFirst : this.others?.get(kind) ?? 0;
  }

  /** Increments the count of a kind. */
  add(kind: Kind): void { // hot: per task
    if (kind === this.first) {
      this.ofFirst++;
    } else if (this.first === undefined && this.others === null) {
      this.first = kind;
      this.ofFirst = 1;
    } else {
      this.others ??= new Map();
      this.others.set(kind, (this.others.get(kind) ?? 0) + 1);
    }
  }

  /** Decrements the count of a kind. */
  remove(kind: Kind): void { // hot: per task
    const left = this.of(kind) - 1;
    assert(left >= 0, "A count became negative");
    if (kind === this.first) {
      this.ofFirst = left;
      if (left === 0) this.first = undefined;
    } else if (left > 0) this.others?.set(kind, left);
    else this.#drop(kind);
    if (this.first !== undefined || this.others === null || this.others.size > FEW_KINDS) return;
    for (const [next, count] of this.others) {
      this.first = next;
      this.ofFirst = count;
      return this.#drop(next);
    }
  }

  #drop(kind: Kind): void {
    this.others?.delete(kind);
    if (this.others?.size === 0) this.others = null;
  }

  /** Yields each kind with its count, in insertion order. */
  *[Symbol.iterator](): Generator<readonly [kind: Kind, count: number], void, undefined> {
    if (this.first !== undefined) yield [this.first, this.ofFirst];
    if (this.others !== null) yield* this.others;
  }
}

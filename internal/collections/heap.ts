/** An indexed binary heap: a priority queue that supports removal of any item. */

/**
 * An item of a {@linkcode Heap}. The heap keeps the position in the item, so an item can be in only one heap.
 */
export interface HeapItem {
  /** Position in the heap; -1 while not in a heap. Only the heap writes this field. */
  heapIndex: number;
}

/** A priority queue with constant-time `peek`, and logarithmic-time `push` and `remove`. */
export class Heap<T extends HeapItem> {
  readonly #items: T[] = [];
  readonly #isBefore: (left: T, right: T) => boolean;

  /** Creates an empty heap. `isBefore` must be a strict ordering. */
  constructor(isBefore: (left: T, right: T) => boolean) {
    this.#isBefore = isBefore;
  }

  /** Number of items. */
  get size(): number {
    return this.#items.length;
  }

  /** Returns the first item without removing it; `undefined` if the heap is empty. */
  peek(): T | undefined {
    return this.#items[0];
  }

  /** Whether `item` is in this heap. */
  has(item: T): boolean {
    const index = item.heapIndex;
    return index >= 0 && this.#items[index] === item; // V8 treats index -1 as a slow property look-up
  }

  /** Items in no particular order. */
  values(): IterableIterator<T> {
    return this.#items.values();
  }

  /** Adds an item that is in no heap. */
  push(item: T): void {
    this.#items.push(item);
    this.#up(item, this.#items.length - 1);
  }

  /** Removes and returns the first item; `undefined` if the heap is empty. */
  pop(): T | undefined {
    const first = this.#items[0];
    if (first !== undefined) this.remove(first);
    return first;
  }

  /** Removes an item. Returns whether it was in the heap. */
  remove(item: T): boolean {
    if (!this.has(item)) return false;
    const items = this.#items;
    const index = item.heapIndex;
    item.heapIndex = -1;
    const last = items.pop();
    if (last === undefined || last === item) return true;
    if (index > 0 && this.#isBefore(last, items[(index - 1) >> 1] as T)) this.#up(last, index);
    else this.#down(last, index);
    return true;
  }

  #up(item: T, index: number): void {
    const items = this.#items;
    while (index > 0) {
      const above = (index - 1) >> 1;
      const parent = items[above];
      if (parent === undefined || !this.#isBefore(item, parent)) break;
      items[index] = parent;
      parent.heapIndex = index;
      index = above;
    }
    items[index] = item;
    item.heapIndex = index;
  }

  /**
   * Bottom-up sift-down: `item` was the last leaf, so it is moved down to a leaf first, and then sifted up.
   */
  #down(item: T, index: number): void {
    const items = this.#items;
    const { length } = items;
    for (let below = 2 * index + 1; below < length; below = 2 * index + 1) {
      const right = items[below + 1];
      let child = items[below] as T;
      if (right !== undefined && this.#isBefore(right, child)) {
        below++;
        child = right;
      }
      items[index] = child;
      child.heapIndex = index;
      index = below;
    }
    this.#up(item, index);
  }
}

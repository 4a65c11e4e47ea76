/**
 * A binary heap that can also lose items from its middle.
 *
 * @module
 */

/**
 * An item of a {@linkcode Heap}. The heap keeps the position in the item, so an item can be in only one heap.
 */
export interface HeapItem {
  /** Position in the heap, -1 outside. Written by the heap only. */
  heapIndex: number;
}

/** Items in an order; the first is found at once, any is added or removed in logarithmic time. */
export class Heap<T extends HeapItem> {
  readonly #items: T[] = [];
  readonly #isBefore: (left: T, right: T) => boolean;

  /** Makes an empty heap; `isBefore` must be a strict order. */
  constructor(isBefore: (left: T, right: T) => boolean) {
    this.#isBefore = isBefore;
  }

  /** Number of items. */
  get size(): number {
    return this.#items.length;
  }

  /** First item, which stays; `undefined` if there is none. */
  peek(): T | undefined {
    return this.#items[0];
  }

  /** Whether `item` is in this heap. */
  has(item: T): boolean {
    const index = item.heapIndex;
    return index >= 0 && this.#items[index] === item; // to V8, -1 is a name, which it is slow to look up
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

  /** Takes the first item out; `undefined` if there is none. */
  pop(): T | undefined {
    const first = this.#items[0];
    if (first !== undefined) this.remove(first);
    return first;
  }

  /** Removes an item; says whether it was here. */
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

  /** `item` was the last one, so it mostly belongs near the end: it goes there first, and up from there. */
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

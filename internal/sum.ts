/** Sums a number over the items of an array. */

/** Returns the sum of `amount(item)` over all items. */
export function sum<Item>(items: readonly Item[], amount: (item: Item) => number): number {
  let total = 0;
  for (const item of items) total += amount(item);
  return total;
}

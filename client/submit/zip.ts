/**
 * Rows of arguments for `map`: one element of each iterable, until the shortest ends.
 *
 * @module
 */

import { wrongArgument } from "../../internal/errors.ts";
import { described } from "../../internal/options/options.ts";

const FOR_CONSTANTS = "To give all calls the same value, use closure({ value }, (x) => f(x, value))";

/**
 * Validates the iterables of `map`, and returns whether any of them is async.
 *
 * @throws {TypeError} If one is not iterable, or there is none.
 */
export function checkIterables(what: string, iterables: readonly unknown[]): boolean {
  if (iterables.length === 0) {
    throw wrongArgument(`${what} got no iterable; pass one iterable for each parameter of the function`);
  }
  let isAsync = false;
  iterables.forEach((value, i) => {
    if (has(value, Symbol.iterator)) return;
    if (has(value, Symbol.asyncIterator)) isAsync = true;
    else {
      const which = iterables.length === 1 ? "" : `, for parameter ${i + 1}. ${FOR_CONSTANTS}`;
      throw wrongArgument(`${what} takes iterables, such as arrays, not ${described(value)}${which}`);
    }
  });
  return isAsync;
}

function has(value: unknown, method: symbol): boolean {
  return value !== null && value !== undefined &&
    typeof (value as Readonly<Record<symbol, unknown>>)[method] === "function";
}

/**
 * Zips iterables, and applies `take` to each row. Each row is processed before the next one is read, because
 * a generator may reuse the objects that it yields.
 */
export function zip<T>(iterables: readonly Iterable<unknown>[], take: (row: unknown[]) => T): T[] {
  const [first] = iterables;
  if (first !== undefined && iterables.length === 1) return Array.from(first, (value) => take([value]));
  const iterators = iterables.map((iterable) => iterable[Symbol.iterator]());
  const rows: T[] = [];
  const open = new Set(iterators);
  try {
    for (;;) {
      const row: unknown[] = [];
      for (const iterator of iterators) {
        open.delete(iterator); // an iterator that finishes or throws must not be closed
        const next = iterator.next();
        if (next.done === true) return rows;
        open.add(iterator);
        row.push(next.value);
      }
      rows.push(take(row));
    }
  } finally {
    for (const iterator of open) iterator.return?.();
  }
}

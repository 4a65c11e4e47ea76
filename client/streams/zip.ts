/**
 * Rows of arguments for `map`: one element of each iterable. Iterables of known length, such as arrays,
 * must be used up. Any other may be longer, because it may be endless.
 */

import { wrongArgument } from "../../internal/errors.ts";
import { OF_TASKS } from "../../runtime/options/option_homes.ts";
import { described } from "../../internal/options/described.ts";

const FOR_CONSTANTS = "To give all calls the same value, use closure({ value }, (x) => f(x, value))";

/**
 * Validates the iterables of `map`, and returns whether any of them is async.
 *
 * @throws {TypeError} If one is a string or not iterable, if their lengths differ, or if there is none.
 */
export function checkIterables(what: string, iterables: readonly unknown[]): boolean {
  if (iterables.length === 0) {
    throw wrongArgument(`${what} got no iterable; pass one iterable for each parameter of the function`);
  }
  let isAsync = false;
  iterables.forEach((value, i) => {
    if (has(value, Symbol.iterator) && typeof value !== "string") return;
    if (has(value, Symbol.asyncIterator)) isAsync = true;
    else {
      const cure = optionsAdvice(value) ?? FOR_CONSTANTS;
      const which = iterables.length === 1 ? "" : `, for parameter ${i + 1}. ${cure}`;
      const characters = typeof value === "string" ? ". For its characters, pass [...text]" : "";
      throw wrongArgument(
        `${what} takes iterables, such as arrays, not ${described(value)}${which}${characters}`,
      );
    }
  });
  checkLengths(what, iterables.map(lengthOf));
  return isAsync;
}

/** Returns where the options belong, if `value` seems to be options of tasks. */
function optionsAdvice(value: unknown): string | undefined {
  const names = typeof value === "object" && value !== null ? Object.keys(value) : [];
  const isOptions = names.length > 0 &&
    names.every((name) => [...OF_TASKS, "timeout", "signal"].includes(name));
  return isOptions ? `Options belong in client.with({ ${names.join(", ")} }).map(…)` : undefined;
}

/**
 * Refuses to end a `map` before an iterable of known length is used up.
 *
 * @param ended Index of the iterable that has ended.
 * @param rows Number of its elements.
 */
export function checkUsedUp(iterables: readonly unknown[], ended: number, rows: number): void {
  if (!iterables.some((iterable) => (lengthOf(iterable) ?? 0) > rows)) return;
  checkLengths("Client.map", iterables.map((iterable, i) => i === ended ? rows : lengthOf(iterable)));
}

function checkLengths(what: string, lengths: readonly (number | undefined)[]): void {
  const first = lengths.findIndex((length) => length !== undefined);
  const other = lengths.findIndex((length) => length !== undefined && length !== lengths[first]);
  if (other < 0) return;
  throw wrongArgument(
    `${what} takes iterables of equal length, but that for parameter ${first + 1} has the length ` +
      `${lengths[first]}, and that for parameter ${other + 1} has ${lengths[other]}. ${FOR_CONSTANTS}`,
  );
}

/** Returns the number of elements of an iterable, if that is known without reading it. */
function lengthOf(iterable: unknown): number | undefined {
  if (Array.isArray(iterable) || ArrayBuffer.isView(iterable)) return (iterable as unknown[]).length;
  return iterable instanceof Set || iterable instanceof Map ? iterable.size : undefined;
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
        if (next.done === true) {
          checkUsedUp(iterables, row.length, rows.length);
          return rows;
        }
        open.add(iterator);
        row.push(next.value);
      }
      rows.push(take(row));
    }
  } finally {
    for (const iterator of open) iterator.return?.();
  }
}

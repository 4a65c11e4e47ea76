/**
 * Answers that many share.
 *
 * @module
 */

import type { Clock } from "./clock.ts";

/**
 * Makes something once for all who ask within `freshMs` milliseconds, or many would keep a role busy. Its
 * errors are for all of them, too; the next one who asks has it made again.
 */
export function latest<T>(
  clock: Clock,
  freshMs: number,
  make: (signal: AbortSignal) => Promise<T>,
): () => Promise<T> {
  let madeAt = -Infinity;
  let made: Promise<T>;
  return () => {
    if (clock.now() - madeAt >= freshMs) {
      madeAt = clock.now();
      made = make(new AbortController().signal); // not that of the one who asked first
      made.catch(() => madeAt = -Infinity); // who asks gets the error
    }
    return made;
  };
}

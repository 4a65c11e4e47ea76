/** A cache for one asynchronous result, with a time to live. */

import type { Clock } from "./clock.ts";

/**
 * Caches the result of `make` for `freshMs` milliseconds, so that many callers cost one computation. A
 * rejection reaches all callers that share it, but is not cached.
 */
export function ttlCached<T>(
  clock: Clock,
  freshMs: number,
  make: (signal: AbortSignal) => Promise<T>,
): () => Promise<T> {
  let madeAt = -Infinity;
  let made: Promise<T>;
  return () => {
    if (clock.now() - madeAt >= freshMs) {
      madeAt = clock.now();
      made = make(new AbortController().signal); // independent of the first caller's signal
      made.catch(() => madeAt = -Infinity); // callers get the error through `made`
    }
    return made;
  };
}

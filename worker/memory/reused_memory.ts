/**
 * Free memory that `malloc` keeps for further arrays, and its return to the system when none follow
 * (`docs/decisions/0147-memory-of-arrays-is-reused.md`).
 *
 * @module
 */

import type { Clock } from "../../internal/clock.ts";
import { onCollected } from "../../internal/garbage.ts";

/** With a lower limit, free memory would make a worker pause and spill, or bring it near its end. */
const LIMIT_MIN = 2e9;
/** Milliseconds after the main thread's collection of garbage in which executor threads make theirs. */
const QUIET_MS = 3000;
/** Milliseconds after which further collections no longer put a trim off. */
const DELAY_MAX_MS = 15_000;

/** Whether a worker with this limit in bytes, or 0 for none, has room for free memory. */
export function mayReuseMemory(limit: number): boolean {
  return limit === 0 || limit >= LIMIT_MIN;
}

/** Calls `trim` when collections of garbage have ceased. Returns a function that ends this. */
export function trimWhenQuiet(clock: Pick<Clock, "now" | "timer">, trim: () => void): () => void {
  let cancel: (() => void) | undefined;
  let since: number | undefined;
  const stopListening = onCollected(() => {
    since ??= clock.now();
    if (clock.now() - since >= DELAY_MAX_MS) {
      since = clock.now();
      trim();
    }
    cancel?.();
    cancel = clock.timer(QUIET_MS, () => {
      since = undefined;
      trim();
    });
  });
  return () => {
    stopListening();
    cancel?.();
  };
}

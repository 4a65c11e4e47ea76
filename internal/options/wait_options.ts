/**
 * Options that all waits of the public API take.
 *
 * @module
 */

import { SIGNAL, TIMEOUT } from "./kinds.ts";
import type { Kinds } from "./options.ts";

/** Options of all methods that wait. */
export interface WaitOptions {
  /** When it is aborted, the wait ends. The task itself continues. */
  signal?: AbortSignal;
  /** Longest time to wait: milliseconds, or a text such as `"30s"`. Default: no limit. */
  timeout?: number | string;
}

/** What {@linkcode WaitOptions} must be. */
export const WAIT_OPTIONS: Kinds<WaitOptions> = { signal: SIGNAL, timeout: TIMEOUT };

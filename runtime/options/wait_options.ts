/** The `signal` and `timeout` options of all public methods that wait. */

import { SIGNAL, TIMEOUT } from "../../internal/options/validators.ts";
import type { Validators } from "./options.ts";

/** Options of all methods that wait. */
export interface WaitOptions {
  /** Aborting this signal ends the wait. The task itself continues. */
  signal?: AbortSignal;
  /** Maximum time to wait: milliseconds, or a string such as `"30s"`. Default: no limit. */
  timeout?: number | string;
}

/** Validators for {@linkcode WaitOptions}. */
export const WAIT_OPTIONS: Validators<WaitOptions> = { signal: SIGNAL, timeout: TIMEOUT };

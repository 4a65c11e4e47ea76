/** The `client` option of the diagnostic functions, which are not methods of a client. */

import type { Validator } from "../../internal/options/validators.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { Client } from "../client.ts";

/** Options of the diagnostic functions, such as {@linkcode performanceReport}. */
export interface WatchOptions extends WaitOptions {
  /** The client whose cluster is monitored. Default: `Client.current`. */
  client?: Client;
}

const CLIENT: Validator = { wanted: "a Client", accepts: (value) => value instanceof Client };

/** Validators for {@linkcode WatchOptions}. */
export const WATCH_OPTIONS = { ...WAIT_OPTIONS, client: CLIENT } as const;

/**
 * The client that functions use which are no methods of one.
 *
 * @module
 */

import type { Kind } from "../../internal/options/kinds.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../internal/options/wait_options.ts";
import { Client } from "../client.ts";

/** Which client watches. */
export interface WatchOptions extends WaitOptions {
  /** The client. Default: `Client.current`. */
  client?: Client;
}

const CLIENT: Kind = { wanted: "a Client", accepts: (value) => value instanceof Client };

/** Kinds of {@linkcode WatchOptions}. */
export const WATCH_OPTIONS = { ...WAIT_OPTIONS, client: CLIENT } as const;

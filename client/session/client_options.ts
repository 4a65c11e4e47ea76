/**
 * Options of a client.
 *
 * @module
 */

import { CONFIG, type Config } from "../../runtime/config/config.ts";
import { BOOLEAN, type Kind, PATH, RECORD, TIMEOUT } from "../../internal/options/kinds.ts";
import type { Kinds } from "../../internal/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../internal/options/wait_options.ts";
import { NAME, PLACE } from "../../protocol/messages/types/names.ts";
import type { Security } from "../../security/security.ts";

/** Options of {@linkcode Client.connect}. */
export interface ClientOptions extends WaitOptions {
  /**
   * Certificates and policy; needed for a `tls://` address. Default for each field:
   * `Security.fromConfig(config)`.
   */
  security?: Security;
  /** Shown in the scheduler's logs. */
  name?: string;
  /**
   * File with the scheduler's address, written by a scheduler; used instead of an address. Waits until the
   * file is there, and reads it again while there is no answer at the address.
   */
  schedulerFile?: string;
  /**
   * Time to look for the scheduler if the link to it breaks: milliseconds, or a text such as `"2m"`; 0 for
   * none. Futures are kept meanwhile, if the scheduler is the same one, and waits for them go on. The
   * scheduler has a limit of its own, `distributed.scheduler.client-ttl`. Default:
   * `distributed.client.reconnect`, `"30s"`.
   */
  reconnect?: number | string;
  /**
   * Whether `gather`, `scatter` and actors may ask workers directly. The scheduler helps if they can't be
   * reached, and takes small values if it is far away. With false, all goes through the scheduler, for
   * clients outside of the workers' network. Default: `distributed.client.direct-to-workers`, true.
   */
  directToWorkers?: boolean;
  /** Configuration. Default: Dask's files and environment variables, as far as permissions allow. */
  config?: Config;
}

/** What {@linkcode ClientOptions} must be. */
export const CLIENT_OPTIONS: Kinds<ClientOptions> = {
  ...WAIT_OPTIONS,
  security: RECORD,
  name: NAME,
  schedulerFile: PATH,
  reconnect: TIMEOUT,
  directToWorkers: BOOLEAN,
  config: CONFIG,
};

/** The scheduler's address. The error for other values names the right way to connect. */
export const SCHEDULER: Kind = {
  ...PLACE,
  wanted: `the scheduler's address, such as "tls://10.0.0.5:8786" (options come second; a LocalCluster has ` +
    `"connectClient")`,
};

/** The error class for invalid configuration. */

import { DistributedError } from "../../internal/errors.ts";

/**
 * A setting or a configuration file is invalid. The message names its source.
 *
 * ```ts
 * import { ConfigError, loadConfig } from "jsr:@dask/distributed";
 *
 * try {
 *   loadConfig({ path: "no/such/file.yaml" });
 * } catch (error) {
 *   console.log(error instanceof ConfigError && error.code); // CONFIG
 * }
 * ```
 */
export class ConfigError extends DistributedError {
  /** Creates the error, with code `"CONFIG"`. */
  constructor(message: string, options?: ErrorOptions) {
    super("CONFIG", message, options);
  }
}

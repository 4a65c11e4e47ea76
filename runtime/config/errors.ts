/**
 * What can be wrong with configuration.
 *
 * @module
 */

import { DistributedError } from "../../internal/errors.ts";

/**
 * A setting, or a file of settings, can't be used. The message says where it comes from.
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
  /** Made by readers of settings. */
  constructor(message: string, options?: ErrorOptions) {
    super("CONFIG", message, options);
  }
}

/** Errors in certificates, keys and security options, which are detected before any connection is made. */

import { DistributedError } from "../../internal/errors.ts";

/**
 * A security option, certificate or key is invalid. The message names the option, the file and the reason; it
 * never contains a key.
 *
 * ```ts
 * import { Scheduler } from "jsr:@dask/distributed";
 * import { SecurityError } from "jsr:@dask/distributed/security";
 *
 * const security = { tlsCaFile: "no-such-ca.pem" };
 * const error = await Scheduler.start({ port: 0, security }).catch((reason: unknown) => reason);
 * console.log(error instanceof SecurityError && error.code); // SECURITY
 * ```
 */
export class SecurityError extends DistributedError {
  /** Creates the error. For internal use. */
  constructor(message: string, options?: ErrorOptions) {
    super("SECURITY", message, options);
  }
}

/**
 * Security options contradict each other or an address, regardless of file contents. Retrying does not help,
 * so a role exits with code 2. User code sees a {@linkcode SecurityError}.
 */
export class ContradictionError extends SecurityError {
  /** Reports the name of the public base class, because this subclass is internal. */
  static override readonly name = "SecurityError";
}

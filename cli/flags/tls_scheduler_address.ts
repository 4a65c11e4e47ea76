/** The value of `--address`, which goes into certificates, configuration files and tokens. */

import { isIP } from "node:net";
import {
  DEFAULT_PORT,
  formatAddress,
  isWildcard,
  parseAddress,
  withBrackets,
} from "../../comm/core/address.ts";

/**
 * Completes a host, with or without a scheme and a port, to the address of a scheduler.
 *
 * @throws {Error} If workers could not dial it over TLS.
 */
export function tlsSchedulerAddress(text: string, defaultPort: number = DEFAULT_PORT): string {
  const { scheme, host, port = defaultPort } = parseAddress(withBrackets(text), "tls");
  const isHost = !isWildcard(host) && (isIP(host) !== 0 || /^[\w.-]+$/.test(host));
  if (scheme === "tls" && isHost && port !== 0) return formatAddress(scheme, host, port);
  throw new Error(`workers can't connect to "${text}" over TLS: give the scheduler's host, such as 10.0.0.5`);
}

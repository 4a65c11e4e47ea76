/**
 * Link-local addresses of IPv6. They need their interface, which Deno's `node:net` and `node:tls` refuse.
 *
 * @module
 */

/** Why there is no TLS on such an address, and what to do. */
export const NO_LINK_LOCAL =
  "Deno has no TLS on a link-local address (fe80::…): use another address of the " +
  "machine, such as one of IPv4, or a unique local one (fd00::…)";

/** Whether a host, which may have brackets and a port, is in fe80::/10. */
export function isLinkLocal(host: string): boolean {
  return /^\[?fe[89ab][\da-f]:/i.test(host);
}

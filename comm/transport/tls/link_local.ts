/**
 * Recognizes IPv6 link-local addresses. They need an interface suffix (`%eth0`), which Deno's `node:net` and
 * `node:tls` reject.
 */

/** Error message for TLS on a link-local address. */
export const NO_LINK_LOCAL =
  "Deno does not support TLS on a link-local address (fe80::…): use another address of the " +
  "machine, such as an IPv4 address or a unique local IPv6 address (fd00::…)";

/** Whether a host, which may have brackets and a port, is in fe80::/10. */
export function isLinkLocal(host: string): boolean {
  return /^\[?fe[89ab][\da-f]:/i.test(host);
}

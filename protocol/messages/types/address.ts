/**
 * Parts of addresses, for state machines. `comm/core/address.ts` checks addresses for listening and dialling.
 *
 * @module
 */

/**
 * Returns the host of an address: `"10.0.0.7"` of `"tls://10.0.0.7:8786"`, `"::1"` of `"tls://[::1]:8786"`.
 */
export function hostOf(address: string): string {
  const location = withoutScheme(address);
  if (location.startsWith("[")) {
    const end = location.indexOf("]");
    return end < 0 ? location : location.slice(1, end);
  }
  const colon = location.lastIndexOf(":");
  return colon < 0 ? location : location.slice(0, colon);
}

/** Returns an address without its scheme: `"10.0.0.7:8786"` of `"tls://10.0.0.7:8786"`. */
export function withoutScheme(address: string): string {
  const separator = address.indexOf("://");
  return separator < 0 ? address : address.slice(separator + 3);
}

/** Location with an IPv4 address as host, and with a port or without. */
const IPV4 = /^\d{1,3}(?:\.\d{1,3}){3}(?::\d+)?$/;
/** Location whose host is an IPv4 address in the short or hexadecimal forms that systems resolve, too. */
const SHORT_IPV4 = /^(?:0x[\da-f]+|(?:0x[\da-f]+|\d+)(?:\.(?:0x[\da-f]+|\d+)){1,3}):\d+$/i;
/** Location with an IPv6 address as host: in brackets, or alone. */
const IPV6 = /^\[[^\]]*\](?::\d+)?$|^(?=.*::|(?:[^:]*:){7})[\da-f:.]+(?:%\S+)?$/i;
/** Location whose host is a name that may be resolved to a worker's address. */
const HOST_NAME = /^(?:localhost|(?:[\w-]+\.)+[a-z][\w-]*):\d+$/i;

/**
 * Whether a name could be taken for the address of a worker, or for a part of it, by those who say where
 * tasks may run: `"tls://10.0.0.7:9000"`, `"10.0.0.7:9000"`, `"[::1]:9000"`, `"10.0.0.7"`,
 * `"node7.example:9000"`. A host name without a dot does not count, so `"gpu:0"` is none.
 */
export function looksLikeAddress(name: string): boolean {
  const text = name.trim();
  return text.includes("://") ||
    [IPV4, SHORT_IPV4, IPV6, HOST_NAME].some((location) => location.test(text));
}

/** Whether a name is `address`, or a part of it: without its scheme, or only its host. */
export function isAddressOf(name: string, address: string): boolean {
  const own = withoutScheme(address.toLowerCase());
  return [own, hostOf(own)].includes(withoutScheme(name.toLowerCase()));
}

/**
 * Network interfaces of other machines, for tests.
 *
 * @module
 */

import { isIPv6 } from "node:net";
import { runtime } from "../internal/runtime.ts";

/** Lets this machine seem to have these addresses, in this order, until it is disposed of. */
export function withAddresses(...all: readonly string[]): Disposable {
  const { addresses } = runtime;
  runtime.addresses = () =>
    all.map((address, i) => ({ name: `eth${i}`, address, family: isIPv6(address) ? "IPv6" : "IPv4" }));
  return { [Symbol.dispose]: () => void (runtime.addresses = addresses) };
}

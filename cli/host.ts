/**
 * `--host` and `--interface`: where a role listens.
 *
 * @module
 */

import { listenAddress, parseAddress, splitAddress, withBrackets } from "../comm/core/address.ts";
import { interfaceAddress } from "../comm/core/network_interfaces.ts";
import { messageOf } from "../internal/errors.ts";
import { type Flags, type ParsedFlags, UsageError } from "./flags.ts";

/** The flag that names a network interface. */
export const INTERFACE_FLAG: Flags = {
  interface: {
    type: "string",
    value: "NAME",
    help:
      "Network interface to listen on, such as eth0, in place of --host; needs --allow-sys=networkInterfaces",
  },
};

/**
 * Returns the host to listen on, if the flags say one.
 *
 * @throws {UsageError} If they say two, or the host can't be read.
 * @throws {AddressError} If there is no such interface, or this program may not look for it.
 */
export function hostFromFlags({ text }: ParsedFlags): string | undefined {
  const { host, port = "", interface: name } = text;
  if (name === undefined) {
    if (host === undefined) return undefined;
    const whole = readableAddress(withBrackets(host));
    if (/^\d+$/.test(port)) checkUsage(() => listenAddress({ host: whole, port: Number(port) }));
    return whole;
  }
  if (host !== undefined) {
    throw new UsageError("--host and --interface both say where to listen: leave one out");
  }
  return interfaceAddress(name);
}

/**
 * Returns an address from the command line as it is.
 *
 * @throws {UsageError} If it can't be read: that does not get better when a supervisor tries again.
 */
export function readableAddress(address: string, options: { readonly strict?: boolean } = {}): string {
  checkUsage(() => {
    splitAddress(address, options);
    parseAddress(address);
  });
  return address;
}

/** Has an error of `check` count as one of the command line. */
function checkUsage(check: () => unknown): void {
  try {
    check();
  } catch (cause) {
    throw new UsageError(messageOf(cause), { cause });
  }
}

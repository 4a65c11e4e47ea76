/** `--host` and `--interface`: where a role listens. */

import { listenAddress, parseAddress, splitAddress, withBrackets } from "../../comm/core/address.ts";
import { interfaceAddress } from "../../comm/core/network_interfaces.ts";
import { messageOf } from "../../internal/errors.ts";
import { type Flags, type ParsedFlags, UsageError } from "./flags.ts";

/** Definition of `--interface`, which names the network interface to listen on. */
export const INTERFACE_FLAG: Flags = {
  interface: {
    type: "string",
    value: "NAME",
    help:
      "Network interface to listen on, such as eth0, in place of --host; needs --allow-sys=networkInterfaces",
  },
};

/**
 * Returns the host to listen on, if the flags specify one.
 *
 * @throws {UsageError} If both `--host` and `--interface` are given, or the host is malformed.
 * @throws {AddressError} If the interface does not exist, or permission to list interfaces is missing.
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
    throw new UsageError("--host and --interface both specify where to listen: leave one out");
  }
  return interfaceAddress(name);
}

/**
 * Validates an address from the command line, and returns it unchanged.
 *
 * @throws {UsageError} If it is malformed. The exit code then tells a supervisor that retrying won't help.
 */
export function readableAddress(address: string, options: { readonly strict?: boolean } = {}): string {
  checkUsage(() => {
    splitAddress(address, options);
    parseAddress(address);
  });
  return address;
}

/** Runs `check`, and rethrows its error as a {@linkcode UsageError}. */
function checkUsage(check: () => unknown): void {
  try {
    check();
  } catch (cause) {
    throw new UsageError(messageOf(cause), { cause });
  }
}

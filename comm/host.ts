/**
 * Host names and the addresses of this machine: the part of `distributed/comm/addressing.py` and
 * `distributed/utils.py` (`get_ip`) that asks the operating system.
 *
 * @module
 */

import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import type { Address } from "../messages/common.ts";
import { addressHost, formatAddress, isWildcard, parseAddress } from "./address.ts";
import { AddressError } from "./errors.ts";
import { messageOf } from "../internal/errors.ts";
import { runtime } from "../internal/runtime.ts";

/**
 * Replaces a host name by its IP address, IPv4 if it has one. Source: `resolve_address`.
 *
 * @throws {AddressError} If the name is unknown.
 */
export async function resolveAddress(address: string): Promise<Address> {
  const { scheme, host, port } = parseAddress(address);
  if (scheme === "inproc" || isWildcard(host)) return address as Address;
  return formatAddress(scheme, await resolveHost(address, host), port);
}

async function resolveHost(address: string, host: string): Promise<string> {
  if (isIP(host.split("%", 1)[0] ?? host) !== 0) return host;
  try {
    const found = await lookup(host, { all: true });
    const best = found.find(({ family }) => family === 4) ?? found[0];
    if (best !== undefined) return best.address;
    throw new Error("it has no address");
  } catch (cause) {
    const message = `Cannot resolve host "${host}" of "${address}": ${messageOf(cause)}`;
    throw new AddressError(address, message, { cause });
  }
}

/**
 * Whether both addresses are on one machine, as far as their text tells. Source: `Comm.same_host`, without
 * looking up names: links have IP addresses at both ends.
 */
export function sameHost(a: string, b: string): boolean {
  const left = addressHost(a);
  const right = addressHost(b);
  return left === right || (isLoopback(left) && isLoopback(right));
}

/**
 * Whether a host is a loopback address, in whatever form systems take it (`127.1`, `::ffff:127.0.0.1`), or
 * `localhost`. Other names are not: what they mean can change.
 */
export function isLoopback(host: string): boolean {
  if (LOOPBACK.test(host)) return true;
  if (!/^[\da-fx.:]+[\da-f]$/i.test(host)) return false; // a name
  const url = `http://${host.includes(":") ? `[${host}]` : host}`;
  return URL.canParse(url) && LOOPBACK.test(new URL(url).hostname);
}

/** Loopback addresses as URLs have them, also without brackets. */
const LOOPBACK = /^(localhost|\[?::1\]?|127(\.\d+){3}|\[::ffff:7f[0-9a-f]{2}:[0-9a-f]+\])$/;

/**
 * The host that others are told for a listener that is bound to `host`.
 *
 * A wildcard (`""`, `0.0.0.0`, `::`) becomes `defaultHost` if there is one: a worker gives the local address
 * of its link to the scheduler. Otherwise an address of this machine that is not a loopback one, at best that
 * of the default route. That needs `--allow-sys=networkInterfaces`; it is used if granted and never asked
 * for. Without it there is no way to know, and it is the loopback address, so peers of other machines need an
 * explicit contact address.
 *
 * Source: `ensure_concrete_host`.
 */
export function contactHost(host: string, defaultHost?: string): string {
  if (!isWildcard(host)) return host;
  return defaultHost ?? machineHost(host === "::" ? "IPv6" : "IPv4");
}

function machineHost(family: "IPv4" | "IPv6"): string {
  const loopback = family === "IPv4" ? "127.0.0.1" : "::1";
  const routed = defaultInterface();
  const rank = ({ name }: { name: string }) => name === routed ? 0 : INNER_BRIDGE.test(name) ? 2 : 1;
  const interfaces = (runtime.addresses() ?? []).toSorted((a, b) => rank(a) - rank(b));
  const usable = interfaces.filter(({ address }) => !isLoopback(address) && !address.startsWith("fe80:"));
  // Servers have such an address on the link to their management board, where no peer is.
  const linkLocal = usable.filter(({ address }) => address.startsWith("169.254."));
  const outside = (kind: string) =>
    usable.find((one) => one.family === kind && !linkLocal.includes(one))?.address;
  // A listener on "::" mostly takes IPv4 too, and that is what Dask's get_ip gives.
  return outside("IPv4") ?? (family === "IPv6" ? outside("IPv6") : undefined) ?? linkLocal[0]?.address ??
    loopback;
}

/** Interfaces that lead only to containers and virtual machines on this host. */
const INNER_BRIDGE = /^(docker|podman|cni|virbr|lx[cd]br|vboxnet|vmnet|br-[\da-f]{12}$)/;

/** The interface of the default route, where that can be read: on Linux, and Deno wants `--allow-all`. */
function defaultInterface(): string | undefined {
  const path = "/proc/net/route";
  try {
    if (!runtime.may({ name: "read", path })) return undefined;
    const routes = runtime.readTextSync(path).split("\n").map((line) => {
      const [name, , , , , , metric, mask] = line.split("\t");
      return { name, metric: Number(metric), mask };
    });
    return routes.filter(({ mask }) => mask === "00000000").sort((a, b) => a.metric - b.metric)[0]?.name;
  } catch {
    return undefined;
  }
}

/**
 * Returns the address of a network interface such as `eth0`: IPv4 if it has one. Source: `get_ip_interface`.
 *
 * @throws {AddressError} If there is no such interface, or it has no address, or this program may not look.
 */
export function interfaceAddress(name: string): string {
  const all = runtime.addresses();
  if (all === undefined) {
    throw new AddressError(name, `Cannot look for interface "${name}": add --allow-sys=networkInterfaces`);
  }
  const own = all.filter((one) => one.name === name && !one.address.startsWith("fe80:"));
  const best = own.find(({ family }) => family === "IPv4") ?? own[0];
  if (best !== undefined) return best.address;
  const names = [...new Set(all.map((one) => one.name))].join(", ");
  throw new AddressError(
    name,
    `There is no interface "${name}" with an address on this machine, only ${names}`,
  );
}

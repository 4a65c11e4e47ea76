/**
 * The network interfaces of this machine, its default route, and which of its addresses others are told
 * (`get_ip` in `distributed/utils.py`).
 *
 * @module
 */

import { runtime } from "../../internal/runtime.ts";
import { isWildcard } from "./address.ts";
import { AddressError } from "./errors.ts";
import { isLoopback } from "./host.ts";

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

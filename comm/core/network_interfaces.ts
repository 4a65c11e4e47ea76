/**
 * Inspects this machine's network interfaces and default route, to choose the IP address that is advertised
 * to peers (`get_ip` in `distributed/utils.py`).
 */

import { files } from "../../internal/files.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { isWildcard } from "./address.ts";
import { AddressError } from "./errors.ts";
import { isLoopback } from "./host_resolution.ts";

/**
 * Returns the host to advertise for a listener that is bound to `host`.
 *
 * A wildcard (`""`, `0.0.0.0`, `::`) becomes `defaultHost` if given: a worker passes the local address of its
 * connection to the scheduler. Otherwise it becomes a non-loopback address of this machine, preferably that
 * of the default route. Finding one needs `--allow-sys=networkInterfaces`, which is never prompted for.
 * Without that permission the result is the loopback address, so peers on other machines need an explicit
 * contact address.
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
  // Use a link-local address only as a last resort. On servers it often belongs to the management controller
  // (BMC), and peers can't reach it.
  const linkLocal = usable.filter(({ address }) => address.startsWith("169.254."));
  const outside = (kind: string) =>
    usable.find((one) => one.family === kind && !linkLocal.includes(one))?.address;
  // Prefer an IPv4 address even for a listener on "::", which usually accepts IPv4 too. Dask's `get_ip` does
  // the same.
  return outside("IPv4") ?? (family === "IPv6" ? outside("IPv6") : undefined) ?? linkLocal[0]?.address ??
    loopback;
}

/** Interfaces that lead only to containers and virtual machines on this host. */
const INNER_BRIDGE = /^(docker|podman|cni|virbr|lx[cd]br|vboxnet|vmnet|br-[\da-f]{12}$)/;

/**
 * Returns the interface of the default route. Works only on Linux, and under Deno only with `--allow-all`.
 */
function defaultInterface(): string | undefined {
  const path = "/proc/net/route";
  try {
    if (!runtime.may({ name: "read", path })) return undefined;
    const routes = files.readTextSync(path).split("\n").map((line) => {
      const [name, , , , , , metric, mask] = line.split("\t");
      return { name, metric: Number(metric), mask };
    });
    return routes.filter(({ mask }) => mask === "00000000").sort((a, b) => a.metric - b.metric)[0]?.name;
  } catch {
    return undefined;
  }
}

/**
 * Returns the address of a network interface such as `eth0`, preferring IPv4. Source: `get_ip_interface`.
 *
 * @throws {AddressError} If the interface does not exist or has no address, or the permission to list
 * interfaces is missing.
 */
export function interfaceAddress(name: string): string {
  const all = runtime.addresses();
  if (all === undefined) {
    throw new AddressError(name, `Cannot look up interface "${name}": add --allow-sys=networkInterfaces`);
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

/**
 * Keeps workers from announcing loopback addresses to other machines, where those addresses lead elsewhere.
 * The invariant: if one worker has a loopback address, all workers are on its machine.
 *
 * A machine is identified by the IP address from which its worker registers.
 */

import { addressHost, isWildcard, withBrackets } from "../../comm/core/address.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { isLoopback, sameHost } from "../../comm/core/host_resolution.ts";
import { contactHost } from "../../comm/core/network_interfaces.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { workerLabel } from "../../protocol/messages/monitoring/worker_label.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";

/** Where a worker runs. */
export interface WorkerLocation {
  /** The address that the worker announces. */
  readonly address: Address;
  /** Name of the worker. */
  readonly name: string;
  /** Whether `address` is a loopback address. */
  readonly isLoopback: boolean;
  /** IP address of the worker's machine; null for the scheduler's machine. */
  readonly machine: string | null;
  /** IP address of the scheduler's machine at which the worker reached it. */
  readonly schedulerHost: string;
}

/** Returns the location of a worker that registers on `comm`. */
export function locationOf(address: Address, name: string, comm: Comm): WorkerLocation {
  const { localAddress, peerAddress } = comm;
  return {
    address,
    name,
    isLoopback: isLoopback(addressHost(address)),
    machine: sameHost(localAddress, peerAddress) ? null : plainHost(peerAddress),
    schedulerHost: plainHost(localAddress),
  };
}

/** The locations of a scheduler's workers. */
export class WorkerMachines {
  readonly #locations = new StringMap<Address, WorkerLocation>();

  /** Adds a worker that has registered. */
  add(location: WorkerLocation): void {
    this.#locations.set(location.address, location);
  }

  /** Forgets a worker that has left. */
  remove(address: Address): void {
    this.#locations.delete(address);
  }

  /** Returns why a worker may not join, with the cure; undefined if it may. */
  refusal(joining: WorkerLocation): string | undefined {
    for (const other of this.#locations.values()) {
      if (!(joining.isLoopback || other.isLoopback) || other.machine === joining.machine) continue;
      const label = `worker ${workerLabel(other.name, other.address)}`;
      return joining.isLoopback
        ? `this worker has the loopback address "${joining.address}", which ${label} can't reach from its ` +
          `machine. Start this worker with ${hostOption(joining, other)}`
        : `${label} has a loopback address, which this worker can't reach from its machine. Restart it with ` +
          `${hostOption(other, joining)}, then start this worker again`;
    }
    return undefined;
  }

  /**
   * Returns the hosts at which other machines may reach the scheduler's machine, the most certain first.
   * There are none if the scheduler is only meant for this machine.
   */
  outerHosts(listenAddress: Address, contactAddress: Address): string[] {
    const listening = addressHost(listenAddress);
    if (listenAddress.startsWith("inproc:") || !isWildcard(listening)) return [];
    const distant = this.#locations.values().find(({ machine }) => machine !== null);
    const contact = addressHost(contactAddress);
    const hosts = new Set([
      ...distant === undefined ? [] : [distant.schedulerHost],
      // The contact address may be a proxy's, or a name that this machine resolves to loopback.
      ...isLoopback(contact) ? [] : [contact, contactHost(listening)],
    ]);
    return [...hosts].filter((host) =>
      !isLoopback(host) && runtime.may({ name: "net", host: withBrackets(host) })
    );
  }
}

/** Returns the option that gives the worker `near` an address which `far` can reach. */
function hostOption(near: WorkerLocation, far: WorkerLocation): string {
  const host = near.machine ?? far.schedulerHost;
  return `--host ${host} (in a program: host: "${host}")`;
}

/** Returns the host of an address, and for an IPv4-mapped one the IPv4 address. */
function plainHost(address: Address): string {
  return addressHost(address).replace(/^::ffff:(?=[\d.]+$)/i, "");
}

/**
 * Who pays for the time that a request takes: work for one peer is measured, and others that have used less
 * come first.
 *
 * @module
 */

import { addressHost } from "../../core/address.ts";
import type { Comm } from "../../core/comm.ts";
import { hostGroup } from "../../core/limits/admission.ts";

const names = new WeakMap<Comm, string>();

/** Returns the name of a peer: host and certificate, because many peers can share one of them. */
export function payerOf(comm: Comm): string { // hot: per request
  let name = names.get(comm);
  if (name === undefined) {
    name = `${hostGroup(addressHost(comm.peerAddress))} ${comm.tls?.peer.fingerprint256 ?? ""}`;
    names.set(comm, name);
  }
  return name;
}

/** Returns what to wait for before work for a peer begins, if others come first. */
export function turnOf(comm: Comm): Promise<void> | undefined { // hot: per request
  return comm.turn?.(payerOf(comm));
}

/** Does work of which the peer pays the time. */
export function charged<T>(comm: Comm, work: () => T): T { // hot: per request
  return comm.charge === undefined ? work() : comm.charge(payerOf(comm), work);
}

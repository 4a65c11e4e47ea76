/**
 * Per-peer CPU accounting: the time spent on each peer's requests is measured, and under load the peers that
 * have used less are served first.
 */

import { addressHost } from "../../core/address.ts";
import type { Comm } from "../../core/comm.ts";
import { hostGroup } from "../../core/limits/admission.ts";

const names = new WeakMap<Comm, string>();

/**
 * Returns the key under which a peer's CPU time is accounted. It combines host and certificate, because many
 * peers can share a host, and many can share a certificate.
 */
export function accountOf(comm: Comm): string { // hot: per request
  let name = names.get(comm);
  if (name === undefined) {
    name = `${hostGroup(addressHost(comm.peerAddress))} ${comm.tls?.peer.fingerprint256 ?? ""}`;
    names.set(comm, name);
  }
  return name;
}

/** Returns a promise to await before working for this peer, if other peers go first; otherwise undefined. */
export function turnOf(comm: Comm): Promise<void> | undefined { // hot: per request
  return comm.turn?.(accountOf(comm));
}

/** Runs `work`, and charges its CPU time to the peer of `comm`. */
export function charged<T>(comm: Comm, work: () => T): T { // hot: per request
  return comm.charge === undefined ? work() : comm.charge(accountOf(comm), work);
}

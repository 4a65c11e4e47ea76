/** Describes a role's open connections for diagnostics: the peer of each, and how it is secured. */

import type { ConnectionInfo } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { Comm } from "../core/comm.ts";

/**
 * Describes accepted and dialled connections. Multiplexed channels are omitted; only the connection that
 * carries them is listed.
 */
export function describeConnections(accepted: Iterable<Comm>, dialled: Iterable<Comm>): ConnectionInfo[] {
  const describe = (comm: Comm, isDialled: boolean): ConnectionInfo => ({
    peer: comm.peerAddress,
    dialled: isDialled,
    ...comm.tls !== undefined && { tls: comm.tls },
  });
  return [
    ...Array.from(accepted).filter(({ carrier }) => carrier === undefined).map((comm) =>
      describe(comm, false)
    ),
    ...Array.from(dialled, (comm) => describe(comm, true)),
  ];
}

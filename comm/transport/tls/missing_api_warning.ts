/**
 * Warns when the running Deno lacks one of the private APIs that `node_internals.ts` uses. Each API is
 * reported once per thread. Node and Bun need none of them.
 */

import type { Server, Socket } from "node:net";
import process from "node:process";
import type { TLSSocket } from "node:tls";
import { getLogger } from "../../../runtime/config/logging.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import type { PresentedCertificates } from "../../../security/x509/peer_chain.ts";
import { field, rawOf, tcpBelow, tlsAbove } from "./node_internals.ts";

const logger = getLogger("distributed.security");

/** The consequence of each private API being missing. */
const CONSEQUENCES = {
  getPeerCertificateChain:
    "only the certificates that getPeerCertificate returns are searched for a path to the CA, " +
    "so a peer below an intermediate CA may be refused",
  _nativeTcpHandle:
    "TLS connections have no back-pressure, so a fast peer can fill the memory of this process",
  getBytesRead: "a busy peer that closes a new connection is reported as refusing our certificate",
  writeBuffer: "a peer logs a handshake that this process gives up as a possible refusal",
  verifyError: "a peer without the private key of its certificate is refused with a less exact reason",
  receive: "the time of failed handshakes is not counted towards a peer's limit",
  setHandle: "each failed attempt to connect leaks about 100 kB",
  _parent: "refusals are logged without the peer's address, and accepted sockets are never freed",
  owner_symbol: "refusals are logged without the peer's certificate, and failed handshakes are not timed",
  listen: "a listener that runs out of file descriptors never accepts connections again",
} as const;

type PrivateName = keyof typeof CONSEQUENCES;

const reported = new Set<PrivateName>();

/**
 * Warns about the private APIs that a socket lacks. Call it right after the handshake, because a closed
 * socket has none of them.
 *
 * @param shown The peer's certificates.
 * @param isAccepted Whether the peer opened the connection.
 */
export function checkSocketInternals(
  socket: TLSSocket,
  shown: PresentedCertificates,
  isAccepted: boolean,
): void {
  if (runtime.name !== "Deno") return;
  const handle = field(socket, "_handle");
  const tcp = tcpBelow(socket);
  // Warn about a missing certificate list only for a verified peer, because any other peer may have sent
  // none.
  if (socket.authorized && shown.sent === undefined) warnOnce("getPeerCertificateChain");
  for (const name of ["verifyError", "receive", "setHandle"] as const) checkMethod(handle, name);
  if (tcp === undefined) warnOnce("_nativeTcpHandle");
  else for (const name of ["getBytesRead", "writeBuffer"] as const) checkMethod(tcp, name);
  if (!isAccepted) return;
  const raw = rawOf(socket);
  if (typeof raw !== "object" || raw === null) warnOnce("_parent");
  else if (tlsAbove(raw as Socket) !== socket) warnOnce("owner_symbol");
}

/** Warns about the private APIs that a listening server lacks. */
export function checkServerInternals(server: Server): void {
  if (runtime.name === "Deno") checkMethod(field(server, "_handle"), "listen");
}

function checkMethod(owner: unknown, name: PrivateName): void {
  if (typeof field(owner, name) !== "function") warnOnce(name);
}

function warnOnce(name: PrivateName): void {
  if (reported.has(name)) return;
  reported.add(name);
  logger.warning(
    `Deno ${
      process.versions["deno"]
    } lacks "${name}", a private API of its sockets that @dask/distributed uses: ` +
      `${
        CONSEQUENCES[name]
      }. Upgrade @dask/distributed, or run it on a version of Deno that it was tested with`,
  );
}

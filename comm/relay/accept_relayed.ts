/**
 * Accepts a caller that arrives through a tunnel. TLS ends at the scheduler, which has verified that the
 * caller owns its certificate. Whether that certificate is trusted, and with which rights, is decided here
 * as for a direct connection.
 */

import { parseRelayedCaller, type RelayedCaller } from "../../protocol/messages/requests/relay.ts";
import { checkPeer } from "../../security/handshake_policy.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import { admit } from "../../security/live/verify_peer.ts";
import { TlsRefusedError } from "../../security/tls_errors.ts";
import type { TlsInfo } from "../../security/tls_session_info.ts";
import { withoutScheme } from "../../protocol/messages/types/address.ts";
import type { Comm } from "../core/comm.ts";
import type { CommOptions } from "../core/connection_options.ts";
import { CommClosed } from "../core/errors.ts";
import { parseHandshake } from "../core/handshake.ts";
import { relayedHandshake } from "../core/stream_comm.ts";
import { own } from "../transport/tls/socket_to_stream.ts";

/**
 * Reads who calls on a new channel of a tunnel, answers with this side's handshake, and serves the caller.
 *
 * @param serve Takes ownership of the caller's comm, and resolves when it has closed.
 * @throws {TlsRefusedError} If the caller's certificate is refused. The caller has been told.
 * @throws {CommClosed} If the channel closes first.
 */
export async function acceptRelayed(
  channel: Comm,
  options: CommOptions,
  serve: (comm: Comm) => Promise<void>,
): Promise<void> {
  const caller = parseRelayedCaller(await channel.read());
  const { address } = caller;
  const info = parseHandshake(caller.handshake);
  const { context } = options;
  let admitted: ReturnType<typeof admitCaller> | undefined;
  try {
    admitted = channel.tls && context && admitCaller(caller, channel.tls, context);
  } catch (error) {
    if (!(error instanceof TlsRefusedError)) throw error;
    context?.refusals.add(error.kind, address, error.message);
    await channel.write({ error: "the worker refuses the certificate of this side; its log has the reason" });
    await channel.close();
    throw error;
  }
  const certificate = (admitted?.tls ?? channel.tls)?.peer;
  const comm = channel.redirect?.({ address, info, isCaller: true, certificate });
  if (comm === undefined) throw new TypeError("An in-process comm can't be relayed");
  const forget = admitted && context?.connections.add({
    ...admitted,
    grant: certificate?.grant,
    end: (cause) => comm.abort(new CommClosed(address, cause.message, { cause })),
  });
  try {
    await comm.write(relayedHandshake(options, true, certificate?.grant));
    await serve(comm);
  } finally {
    forget?.();
  }
}

/** Checks the caller's certificates. Returns undefined for the scheduler, which the tunnel's dial checked. */
function admitCaller({ address, chain }: RelayedCaller, tunnel: TlsInfo, context: TlsContext) {
  if (chain === null) return undefined;
  const peer = { way: "accept", address: withoutScheme(address), own: own(context) } as const;
  const tls = checkPeer({ ...tunnel, authorized: true, certificate: chain[0] }, context, peer);
  return { peer, ...admit(tls, { sent: chain, linked: undefined }, context, peer, {}) };
}

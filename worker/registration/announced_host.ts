/** Chooses the IP address that a worker announces if its options name none. */

import { addressHost, formatAddress, withBrackets } from "../../comm/core/address.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { isLoopback, resolveAddress } from "../../comm/core/host_resolution.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { MessageError } from "../../protocol/messages/types/field_validators.ts";

/**
 * Returns the address of the interface that leads to the scheduler. If that is loopback, although the
 * scheduler also serves other machines, returns the address at which those reach this machine.
 *
 * @param comm The connection to the scheduler, before the registration.
 */
export async function announcedHost(comm: Comm, signal: AbortSignal | undefined): Promise<string> {
  const local = addressHost(comm.localAddress);
  if (!isLoopback(local)) return local;
  for (const host of await outerHosts(comm, signal)) {
    const ip = await ownAddress(host, signal);
    if (ip !== undefined) return ip;
  }
  return local;
}

async function outerHosts(comm: Comm, signal: AbortSignal | undefined): Promise<readonly string[]> {
  try {
    if (!isPython(comm.peerInfo)) return await call(comm, SCHEDULER_OPERATIONS.outer_hosts, {}, signal);
    return [addressHost((await call(comm, SCHEDULER_OPERATIONS.identity, {}, signal)).address)];
  } catch (error) {
    // The request is blocked, or the peer is no scheduler, which the registration reports.
    if (error instanceof RpcError || error instanceof MessageError) return [];
    throw error;
  }
}

/** Returns the IP address of `host` if this process can listen on it, and it is not loopback. */
async function ownAddress(host: string, signal: AbortSignal | undefined): Promise<string | undefined> {
  const isPermitted = (name: string) => runtime.may({ name: "net", host: withBrackets(name) });
  try {
    if (!isPermitted(host)) return undefined;
    const ip = addressHost(await resolveAddress(formatAddress("tcp", host), signal));
    if (isLoopback(ip) || !isPermitted(ip)) return undefined;
    Deno.listen({ hostname: ip, port: 0 }).close(); // listing the interfaces would need --allow-sys
    return ip;
  } catch {
    signal?.throwIfAborted();
    return undefined; // the name is unknown here, or belongs to another machine, such as a proxy
  }
}

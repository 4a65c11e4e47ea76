/**
 * The scheduler's authorization checks that depend on a request's content, such as a worker acting only for
 * itself. Refusals use the error format that the peer expects.
 */

import type { Refusals } from "../../security/live/refusals.ts";
import { createHash } from "node:crypto";
import { isWildcard, parseAddress } from "../../comm/core/address.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { messageOf } from "../../internal/errors.ts";
import { checkEncryption, type CommOptions } from "../../comm/core/connection_options.ts";
import { RateLimitedLog } from "../../comm/core/rate_limited_log.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { hostOf } from "../../protocol/messages/types/address.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { MEMORY_RESTART_TOPIC } from "../../protocol/messages/requests/nanny_operations.ts";
import type { CertifiedPeer } from "../../comm/rpc/access_guard.ts";
import type { JobOwnership } from "../extensions/jobs/job_requests.ts";
import { ADMINISTRATOR, type Caller, mayAccess } from "../state/model/ownership.ts";

const peers = RateLimitedLog.warnings(getLogger("distributed.scheduler"));

/**
 * Returns why a worker's contact address is refused: it can't be dialled, is the scheduler's own, or needs
 * plain text where that is forbidden. Returns undefined if the address is acceptable.
 *
 * @param comm The connection on which the worker registers.
 * @param own The scheduler's address.
 */
export function contactRefusal(
  address: Address,
  comm: Comm,
  own: Address,
  commOptions: CommOptions,
): string | undefined {
  const parsed = parseAddress(address);
  if (address === own) return `"${address}" is the scheduler's own address`;
  if (parsed.scheme === "inproc" && parseAddress(comm.peerAddress).scheme !== "inproc") {
    return `"${address}" is an in-process address, but the worker is in another process`;
  }
  if (parsed.scheme !== "inproc" && isWildcard(parsed.host)) {
    return `"${address}" is a wildcard address, which can't be dialled: set --host or --contact-address`;
  }
  if (parsed.scheme !== "tcp") return undefined;
  // Peers tell by its certificate that Python must not get its data unchecked.
  if (comm.tls?.peer.joined !== undefined) {
    return `a worker that joined by token must use TLS, not "${address}"`;
  }
  try {
    checkEncryption("connect to", address, parsed, commOptions);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/**
 * Checks that a peer with the worker role acts only for itself: its certificate must have the same subject
 * and alternative names as the certificate with which that worker registered. So a worker may renew its
 * certificate while it runs, and workers that share a certificate may act for each other.
 *
 * @param address Address of the worker that the request names.
 * @param owner The certificate with which that worker registered; undefined if it is unknown. A journal has
 * only its identity.
 * @throws {Error} A `PermissionError`, if the names differ.
 */
export function checkSpeaksFor(
  comm: Comm,
  op: string,
  address: string,
  owner: { readonly identity: string | null; readonly name?: string } | undefined,
  refusals: Refusals | undefined,
): void {
  const caller = comm.tls?.peer;
  if (caller?.grant?.role !== "worker" || owner === undefined) return;
  if (caller.identity === owner.identity) return;
  const theirs = owner.name === undefined ? "another certificate" : `the certificate "${owner.name}"`;
  const reason = `the certificate "${caller.name}" may not act for the worker "${address}", ` +
    `which registered with ${theirs}` +
    (caller.name === owner.name ? " with another subject or other alternative names" : "");
  throw refusal(comm, op, reason, refusals);
}

/**
 * Whether the nanny that a worker named is on the worker's machine. Without this check, a worker could get
 * other workers restarted by naming their nanny and then stopping its heartbeats.
 *
 * @param registered The connection on which the worker registered.
 */
export function isOwnNanny(
  nanny: Address,
  worker: Address,
  registered: Pick<Comm, "peerAddress" | "tls"> | undefined,
): boolean {
  if (registered?.tls?.peer.grant?.role !== "worker") return true; // such a peer could call any nanny itself
  const host = hostOf(nanny);
  if (host === hostOf(worker) || host === hostOf(registered.peerAddress)) return true;
  peers.about(
    registered.peerAddress,
    `Not restarting worker ${worker} through nanny ${nanny}: the nanny is on another machine`,
  );
  return false;
}

/**
 * Checks that a peer may list all keys. A worker may only ask about specific keys. It is already told the
 * keys that it needs, and a malicious worker could falsely claim to hold any other key that it learned of.
 *
 * @throws {Error} A `PermissionError`, if the peer is a worker.
 */
export function checkMayList(comm: Comm, op: string, refusals: Refusals | undefined): void {
  const peer = comm.tls?.peer;
  if (peer?.grant?.role !== "worker") return;
  const reason = `the certificate "${peer.name}" belongs to a worker, and workers may not list all keys`;
  throw refusal(comm, op, reason, refusals);
}

/**
 * Checks that a peer with the worker role uses `log_event` only for the nannies' topic. Workers must log on
 * their streams, where the scheduler adds their address.
 *
 * @throws {Error} A `PermissionError`, if the peer names another topic.
 */
export function checkMayLog(comm: Comm, topics: readonly string[], refusals: Refusals | undefined): void {
  const peer = comm.tls?.peer;
  if (peer?.grant?.role !== "worker" || topics.every((topic) => topic === MEMORY_RESTART_TOPIC)) return;
  const reason = `the certificate "${peer.name}" belongs to a worker, ` +
    `and workers must send events on their scheduler stream`;
  throw refusal(comm, "log_event", reason, refusals);
}

/** Returns whom a connection or an HTTP request acts for. */
export function callerOf({ tls }: Pick<CertifiedPeer, "tls">): Caller {
  if (tls === undefined) return ADMINISTRATOR;
  const { identity, grant } = tls.peer;
  if (grant === undefined) return { identity, access: "administer" };
  return { identity, access: grant.role === "client" ? grant.access : "observe" };
}

/** Returns why a peer may not change a job or read its output; undefined if it may. */
export function jobRefusal(
  peer: Pick<CertifiedPeer, "tls">,
  { id, owner, owners }: JobOwnership,
): string | undefined {
  if (mayAccess(callerOf(peer), owners)) return undefined;
  return `job ${id} belongs to ${owner === null ? "nobody" : `the certificate "${owner.name}"`}, and ` +
    `the certificate "${peer.tls?.peer.name}" needs "administer" access for the jobs of others`;
}

/** Returns the hash of a secret, which the scheduler stores in its place. */
export function proofOf(secret: string): string {
  return createHash("sha256").update(secret).digest("hex");
}

/** Logs and records a refusal. Returns its error. */
export function refusal(comm: Comm, op: string, reason: string, refusals: Refusals | undefined): Error {
  refusals?.addOperation(comm.peerAddress, op, reason);
  peers.about(comm.peerAddress, `Refused "${op}" of ${comm.peerAddress}: ${reason}`);
  return Object.assign(new Error(`The scheduler refuses "${op}": ${reason}`), { name: "PermissionError" });
}

/**
 * Checks that a registering worker is reachable at its contact address. An unreachable worker would accept
 * tasks, but nobody could fetch their results, so it is relayed or refused.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { CommAuthError } from "../../comm/core/errors.ts";
import { isPython } from "../../comm/core/handshake.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { Deadline, timeoutMs } from "../../internal/async/deadline.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { RegisterWorker } from "../../protocol/messages/requests/membership.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { PeerCertificate } from "../../security/tls_session_info.ts";
import { TlsRefusedError } from "../../security/tls_errors.ts";

const logger = getLogger("distributed.scheduler");

/** The setting that turns the check off. */
export const VERIFY_CONTACT_ADDRESS = "distributed.scheduler.verify-contact-address";
/** Milliseconds that a worker has to answer. Its address may take a moment to become routable. */
const ANSWER_MS = 10_000;
/** Connect timeout in milliseconds. Shorter than `ANSWER_MS`, so that the error tells which step failed. */
const CONNECT_MS = 8000;

/**
 * Returns why a worker is unreachable at `address`; undefined if it is reachable.
 *
 * @param registering Certificate with which the worker registers.
 * @param registration Rejects when the worker's registration connection closes, which cancels the check.
 * @param signal Cancels the check.
 */
export async function contactFailure(
  address: Address,
  worker: RegisterWorker,
  registering: PeerCertificate | undefined,
  commOptions: CommOptions,
  { network, clock, ids }: Platform,
  registration: Promise<unknown>,
  signal: AbortSignal,
): Promise<string | undefined> {
  const disconnected = new AbortController();
  registration.catch((error) => disconnected.abort(error));
  const timeout = Math.min(timeoutMs(commOptions.timeout), CONNECT_MS);
  using deadline = new Deadline(
    { signal: AbortSignal.any([signal, disconnected.signal]), timeout: ANSWER_MS },
    (ms) => new TimeoutError(`the worker accepted the connection, but did not answer within ${ms / 1000} s`),
    clock,
  );
  const options = { ...commOptions, clock, random: () => ids.random(), signal: deadline.signal, timeout };
  try {
    await using comm = await network.connect(address, { ...options, expect: "worker" });
    return certificateMismatch(comm, registering) ?? await identityMismatch(comm, worker, deadline.signal);
  } catch (error) {
    if (signal.aborted || disconnected.signal.aborted) throw error;
    if (!isRefusedByWorker(error)) return messageOf(error);
    logger.warning(
      `Worker ${address} refuses this scheduler's certificate, so clients can't fetch its results through the ` +
        `scheduler: ${messageOf(error)}`,
    );
    return undefined;
  }
}

/**
 * Returns a failure message if the peer at the address has another certificate than the registering worker.
 * The `identity` request is not enough: a worker that is still looking for its scheduler has no name yet, so
 * others could claim its address.
 */
function certificateMismatch(comm: Comm, registering: PeerCertificate | undefined): string | undefined {
  const answers = comm.tls?.peer;
  if (
    registering?.grant?.role !== "worker" || answers === undefined ||
    answers.identity === registering.identity
  ) {
    return undefined;
  }
  return `another worker answers there, with the certificate "${answers.name}", not "${registering.name}"`;
}

/** Returns a failure message if the peer at the address identifies itself as another worker. */
async function identityMismatch(
  comm: Comm,
  { name, server_id }: RegisterWorker,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  // Skip the check for a Python worker, because it answers no requests until it is registered.
  if (isPython(comm.peerInfo)) return undefined;
  try {
    const { id } = await call(comm, WORKER_OPERATIONS.identity, {}, signal);
    const isSame = id === name || id === server_id;
    return isSame ? undefined : `another worker answers there, "${id}"`;
  } catch (error) {
    if (error instanceof RpcError) return undefined; // the worker refuses `identity` requests
    throw error;
  }
}

/** Returns the refusal of a worker that is unreachable for `reason`, and can't be relayed. */
export function withAdvice(address: Address, reason: string): string {
  return `this scheduler can't reach the worker at its contact address "${address}": ${reason}. Workers ` +
    "must accept connections: if a firewall blocks them, choose a port with --worker-port, and open it. Otherwise " +
    "give an address that leads to the worker (--host, --contact-address). If only the scheduler can't reach it, " +
    `because it is outside of the workers' network, set "${VERIFY_CONTACT_ADDRESS}" to false`;
}

/** Whether the worker rejected the scheduler's certificate. It may still accept those of other peers. */
function isRefusedByWorker(error: unknown): boolean {
  if (!(error instanceof CommAuthError)) return false;
  return !(error.cause instanceof TlsRefusedError) || error.cause.side === "peer";
}

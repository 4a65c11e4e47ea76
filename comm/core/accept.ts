/** The server side of Dask's handshake: turns an accepted byte stream into a {@linkcode Comm}. */

import { getLogger } from "../../runtime/config/logging.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import { certificateName } from "../../security/x509/certificate.ts";
import type { ByteStream } from "../transport/byte_stream.ts";
import { formatAddress, type Scheme } from "./address.ts";
import type { Comm } from "./comm.ts";
import { ClosedBeforeHandshake } from "./handshake.ts";
import type { FullConnectionLimits } from "./limits/limits.ts";
import type { CommOptions } from "./connection_options.ts";
import { openStreamComm } from "./stream_comm.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";

const logger = getLogger("distributed.comm");

/** Options of a listener. */
export interface AcceptOptions extends CommOptions {
  /** Receives each new comm, and takes ownership of it. Must not throw. */
  readonly onComm: (comm: Comm) => void;
  /** Replaces the system clock in tests, for the time limit of Dask's handshake. */
  readonly clock?: Pick<Clock, "timer"> | undefined;
}

/** Logs a peer that disconnected before the handshake, such as a TCP probe (`tcp_probe.ts`). */
export function onLeft(peerAddress: string): void {
  logger.debug(`${peerAddress} disconnected before the handshake`);
}

/** Exchanges handshakes and passes the comm to `options.onComm`. Returns false if the handshake failed. */
export async function acceptComm(
  stream: ByteStream,
  scheme: Scheme,
  options: AcceptOptions & { readonly limits: FullConnectionLimits },
  ended: AbortSignal,
  refuse: (reason: unknown, peer: string) => void,
): Promise<boolean> {
  const { localAddr, remoteAddr } = stream;
  const peerAddress = formatAddress(scheme, remoteAddr.hostname, remoteAddr.port);
  const late = new AbortController();
  const timeoutMs = options.limits.handshakeTimeout;
  const cancelTimer = (options.clock ?? systemClock).timer(
    timeoutMs,
    () => late.abort(new TimeoutError(`no handshake message within ${timeoutMs / 1000} s`)),
  );
  let comm: Comm;
  try {
    comm = await openStreamComm(stream, {
      localAddress: formatAddress(scheme, localAddr.hostname, localAddr.port),
      peerAddress,
      compression: options.compression ?? null,
      silenceTimeout: options.silenceTimeout,
      shardBytes: options.shardBytes,
      handshake: options.handshake,
      limits: options.limits,
      memory: options.memory,
      isAccepted: true,
      signal: AbortSignal.any([late.signal, ended]),
    });
  } catch (error) {
    if (ended.aborted) return false;
    if (error instanceof ClosedBeforeHandshake && !error.afterTls && !error.hasBegun) onLeft(peerAddress);
    else refuse(withRefusalHint(error, options), peerAddress);
    return false;
  } finally {
    cancelTimer();
  }
  handOver(comm, options);
  return true;
}

/**
 * Adds a hint to the error if the peer disconnected right after the TLS handshake, because it may have
 * refused our certificate.
 */
function withRefusalHint(error: unknown, { context }: AcceptOptions): unknown {
  if (!(error instanceof ClosedBeforeHandshake) || !error.afterTls || context === undefined) return error;
  return new Error(
    `${error.message} after the TLS handshake, before sending its first message: either it shut down, or it refuses our certificate "${
      certificateName(context.certificate)
    }"; its log has the reason`,
    { cause: error },
  );
}

/** Passes a comm to `options.onComm`. Aborts the comm if that callback throws. */
export function handOver(comm: Comm, options: AcceptOptions): void {
  try {
    options.onComm(comm);
  } catch (error) {
    comm.abort();
    logger.error(`Cannot handle a connection from ${comm.peerAddress}: ${messageOf(error)}`);
  }
}

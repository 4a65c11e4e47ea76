/**
 * Inspects a TLS peer's certificates, to diagnose why connecting fails. It never yields a usable connection:
 * the socket is dropped after the handshake, and no application data is sent or read. This is the only code
 * that connects without verifying the peer, and only the `check` command uses it.
 */

import { connect } from "node:tls";
import { TlsContext } from "../../../security/live/tls_context.ts";
import { freeIfNeverConnected, guardCertificates, presentedCertificates } from "./node_internals.ts";
import { fetchPlainCertificates } from "./fetch_certificates.ts";
import { peerChain } from "../../../security/x509/peer_chain.ts";
import type { Certificate } from "../../../security/x509/certificate.ts";
import { withoutPool } from "../../../internal/buffer_pool.ts";

/** The certificates that a TLS peer presented. */
export interface Probe {
  /** The peer's certificate, then its intermediates; empty if it presented none. */
  readonly chain: readonly Certificate[];
  /**
   * Why the handshake failed; absent if it succeeded. If it failed, nothing proves that `chain` belongs to
   * the peer.
   */
  readonly failure?: string;
}

/** Connects to `hostname:port` with the certificate of `context`, and returns the peer's certificates. */
export async function probe(
  hostname: string,
  port: number,
  context: TlsContext,
  signal: AbortSignal,
): Promise<Probe> {
  const probed = await handshake(hostname, port, context, signal);
  if (probed.failure === undefined) return probed;
  const sent = await fetchPlainCertificates(hostname, port, signal);
  try {
    return { ...probed, chain: peerChain({ sent, linked: undefined }) };
  } catch {
    return probed;
  }
}

async function handshake(
  hostname: string,
  port: number,
  context: TlsContext,
  signal: AbortSignal,
): Promise<Probe> {
  const { cert, key } = TlsContext.material(context);
  const { promise, resolve } = Promise.withResolvers<Probe>();
  const socket = withoutPool(() =>
    connect({
      host: hostname,
      port,
      cert,
      key,
      rejectUnauthorized: false, // for diagnosis only; see the module comment
      checkServerIdentity: () => undefined,
    })
  );
  guardCertificates(socket);
  freeIfNeverConnected(socket);
  const failed = (failure: string): void => resolve({ chain: [], failure });
  const onAbort = () => failed("it did not answer in time");
  signal.addEventListener("abort", onAbort, { once: true });
  socket.on("error", (error) => failed(error.message));
  socket.on("close", () => failed("it closed the connection"));
  socket.once("secureConnect", () => {
    try {
      resolve({ chain: peerChain(presentedCertificates(socket)) });
    } catch (error) {
      failed(`its certificate can't be read: ${error instanceof Error ? error.message : String(error)}`);
    }
  });
  try {
    return await promise;
  } finally {
    signal.removeEventListener("abort", onAbort);
    socket.destroy();
  }
}

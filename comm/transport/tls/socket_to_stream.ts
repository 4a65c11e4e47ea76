/**
 * Turns a TLS socket into a byte stream after checking the peer, and builds the options for `node:tls`. Both
 * the dialling and the listening side use this module, and no other code creates TLS streams.
 *
 * Invariant: `rejectUnauthorized` is true on both sides, only our own CAs are trusted, and a stream with
 * `tls` is returned only after `handshake_policy.ts` accepted the peer, before any byte was read or written.
 * The stream of an unauthenticated peer has no `tls`, and comes only from listeners for such peers.
 */

import { Buffer } from "node:buffer";
import type { ConnectionOptions, TlsOptions, TLSSocket } from "node:tls";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { DENO_SUITES } from "../../../security/ciphers/ciphers.ts";
import { admit, type PeerTerms } from "../../../security/live/verify_peer.ts";
import { TlsContext } from "../../../security/live/tls_context.ts";
import type { TlsInfo } from "../../../security/tls_session_info.ts";
import { certificatePem } from "../../../security/material/pem.ts";
import { checkPeer } from "../../../security/handshake_policy.ts";
import { asRefusal, policyRefusal, type TlsPeer } from "../../../security/tls_errors.ts";
import { type Certificate, certificateName } from "../../../security/x509/certificate.ts";
import { unknownIssuerFault } from "../../../security/join_ids.ts";
import { diagnose } from "../../../security/x509/explain_rejection.ts";
import { peerChain, presentedBytes, type PresentedCertificates } from "../../../security/x509/peer_chain.ts";
import type { ReceiveBuffer } from "./receive_buffer.ts";
import { checkSocketInternals } from "./missing_api_warning.ts";
import { field, presentedCertificates, tcpBelow } from "./node_internals.ts";
import { NodeStream } from "./node_stream.ts";

/**
 * Maximum size in bytes of a refused certificate chain that is analysed to explain the refusal. An ordinary
 * chain of four certificates has 2 to 6 KiB. The limit is needed because parsing a chain with 57 KiB of names
 * takes twice as long as the handshake.
 */
const DIAGNOSED_BYTES = 16 * 1024;

/**
 * Returns the `node:tls` options that dialling and listening share. Use them only inside `withoutPool`,
 * because Deno copies the key into a `Buffer`.
 */
export function tlsOptions(
  context: TlsContext,
  { acceptsTokens = false }: PeerTerms = {},
): ConnectionOptions & TlsOptions {
  const { cert, key } = TlsContext.material(context);
  return {
    ca: context.trust.anchors(acceptsTokens).map(certificatePem),
    cert,
    key,
    minVersion: `TLSv${context.minVersion}`,
    maxVersion: `TLSv${context.maxVersion}`,
    rejectUnauthorized: true,
    ...runtime.name !== "Deno" && forOpenssl(context),
  };
}

/**
 * Returns the options that make Node and Bun behave like Deno, which does not support these options: the same
 * cipher suites, and trust in every certificate in "tlsCaFile", including intermediate CAs.
 */
function forOpenssl({ ciphers }: TlsContext) {
  return { ciphers: [...ciphers ?? DENO_SUITES].join(":"), allowPartialTrustChain: true };
}

/** Returns the quoted name of our own certificate, for messages such as "the peer refused …". */
export function own(context: TlsContext): string {
  return `"${certificateName(context.certificate)}"`;
}

/** Formats `host:port`, with brackets around an IPv6 host. */
export function hostPort(hostname: string, port: number): string {
  return hostname.includes(":") ? `[${hostname}]:${port}` : `${hostname}:${port}`;
}

/** Returns the stream of an unauthenticated peer, which was not asked for a certificate. */
export function unauthenticatedStream(
  socket: TLSSocket,
  receiveBuffer: ReceiveBuffer,
  context: TlsContext,
  peer: TlsPeer,
): NodeStream {
  return streamOf(socket, receiveBuffer, context, undefined, peer);
}

/**
 * Checks the peer against the TLS policy and returns its stream. No other function creates authenticated
 * streams.
 *
 * @throws {TlsRefusedError} If the peer is refused.
 */
export function authenticatedStream(
  socket: TLSSocket,
  receiveBuffer: ReceiveBuffer,
  context: TlsContext,
  peer: TlsPeer,
  terms: PeerTerms,
): NodeStream {
  if (runtime.name !== "Deno") checkCompleted(socket, peer);
  const shown = presentedCertificates(socket);
  checkSocketInternals(socket, shown, peer.way === "accept");
  const checked = checkedSession(socket, shown, context, peer);
  const { tls, chain } = admit(checked, shown, context, peer, terms);
  const stream = streamOf(socket, receiveBuffer, context, tls, peer);
  const forget = context.connections.add({
    peer,
    chain,
    grant: tls.peer.grant,
    isScheduler: terms.expect === "scheduler",
    end: (reason) => stream.abort(reason),
  });
  socket.once("close", forget);
  return stream;
}

function streamOf(
  socket: TLSSocket,
  receiveBuffer: ReceiveBuffer,
  { noDelay, keepAlive }: TlsContext,
  tls: TlsInfo | undefined,
  peer: TlsPeer,
): NodeStream {
  socket.setNoDelay(noDelay);
  // Node and Bun drop a connection after ten unanswered keep-alive probes, which they send one second apart.
  // (Deno leaves 75 s between probes.) On Node and Bun we therefore trigger no probes ourselves. The system
  // starts probing after 20 s of idleness, so a dead connection is dropped after 30 s, the default timeout.
  const isDeno = runtime.name === "Deno";
  socket.setKeepAlive(keepAlive, isDeno ? 10_000 : 20_000);
  receiveBuffer.onFlow((on) => flow(socket, on));
  return new NodeStream(socket, receiveBuffer, tls, peer, keepAlive && isDeno);
}

/**
 * Throws unless the handshake really completed: only then can keying material be exported. This keeps
 * authentication from depending on the `secureConnect` event alone, which releases of Bun have emitted for a
 * peer that did not prove that it has its certificate's key.
 */
function checkCompleted(socket: TLSSocket, peer: TlsPeer): void {
  let key: unknown;
  let cause: unknown;
  try {
    key = socket.exportKeyingMaterial(32, "EXPORTER-dask-distributed", Buffer.alloc(0));
  } catch (error) {
    cause = error;
  }
  if (key instanceof Uint8Array && key.length === 32) return;
  throw policyRefusal(
    peer,
    `the TLS handshake failed, and ${runtime.name} does not say why: the peer did not prove that it has the key of ` +
      "its certificate, or it refused our certificate, or the two sides have no TLS version, cipher suite or key type in common",
    { cause },
  );
}

/**
 * Returns a refusal that explains what is wrong with the peer's certificate; undefined if that is unknown.
 */
export function diagnosedRefusal(
  shown: PresentedCertificates | undefined,
  cause: Error,
  { trust }: TlsContext,
  peer: TlsPeer,
  { acceptsTokens = false }: PeerTerms = {},
): Error | undefined {
  if (shown === undefined) return undefined;
  const bytes = presentedBytes(shown);
  if (bytes > DIAGNOSED_BYTES) {
    return policyRefusal(
      peer,
      `its certificates can't be verified, and with ${bytes} bytes they are too large to diagnose`,
      { cause },
    );
  }
  let chain: readonly Certificate[];
  try {
    chain = peerChain(shown);
  } catch {
    return undefined; // keep the TLS layer's original error
  }
  const [[leaf], anchors] = [chain, trust.anchors(acceptsTokens)];
  const ofIssuer = leaf && unknownIssuerFault(leaf, anchors);
  if (ofIssuer !== undefined) return policyRefusal(peer, ofIssuer, { cause });
  const why = diagnose(chain, anchors, new Date(), peer.way === "dial" ? "server" : "client");
  if (why !== undefined) return policyRefusal(peer, `its ${why}`, { cause });
  return leaf === undefined
    ? undefined
    : asRefusal(cause, { ...peer, shown: certificateName(leaf) }, "handshake");
}

function checkedSession(
  socket: TLSSocket,
  { sent, linked }: PresentedCertificates,
  context: TlsContext,
  peer: TlsPeer,
): TlsInfo {
  const raw = sent?.[0] ?? field(linked, "raw");
  return checkPeer(
    {
      authorized: socket.authorized,
      certificate: raw instanceof Uint8Array ? raw : undefined,
      protocol: socket.getProtocol(),
      cipher: socket.getCipher()?.name ?? "",
    },
    context,
    peer,
  );
}

/**
 * Pauses or resumes reading, for back-pressure. `socket.pause()` does not work: on Deno the socket
 * keeps receiving without limit, and may lose the end of the stream. Instead this stops reading from the
 * underlying TCP handle, which is a private API. If that API is missing, there is no back-pressure, and
 * `missing_api_warning.ts` warns.
 */
function flow(socket: TLSSocket, on: boolean): void {
  if (runtime.name !== "Deno") return void (on ? socket.resume() : socket.pause());
  const tcp = tcpBelow(socket);
  if (on) tcp?.readStart();
  else tcp?.readStop();
}

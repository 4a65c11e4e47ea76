/**
 * Code that both ends of a link share: options for `node:tls`, and the only function that turns a socket into
 * a stream.
 *
 * Invariant: `rejectUnauthorized` is true on both sides, the CA list is ours alone, and a stream that has
 * `tls` is handed out only after `policy.ts` accepted the peer, before a byte was read or written. A stream
 * of a stranger has no `tls`, and comes from listeners for strangers alone.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { ConnectionOptions, TlsOptions, TLSSocket } from "node:tls";
import { runtime } from "../../../internal/runtime.ts";
import { DENO_SUITES } from "../../../security/ciphers/ciphers.ts";
import { admit } from "../../../security/live/admission.ts";
import { TlsContext } from "../../../security/live/context.ts";
import type { TlsInfo } from "../../../security/peer.ts";
import { checkPeer } from "../../../security/policy.ts";
import { asRefusal, policyRefusal, type TlsPeer } from "../../../security/verdict.ts";
import { type Certificate, certificateName } from "../../../security/x509/certificate.ts";
import { diagnose } from "../../../security/x509/diagnosis.ts";
import {
  peerChain,
  shownBytes,
  type ShownCertificates,
  withDoubt,
} from "../../../security/x509/peer_chain.ts";
import type { Inbox } from "./inbox.ts";
import { checkSocketInternals } from "./missing_internals.ts";
import { field, shownCertificates, tcpBelow } from "./node_internals.ts";
import { NodeStream } from "./node_stream.ts";
import type { TlsDialOptions } from "./tls_transport.ts";

/**
 * Bytes of certificates that are looked into for the reason of a refusal. A chain of four has 2 to 6 KiB. To
 * read 57 KiB of names took twice as long as the handshake.
 */
const DIAGNOSED_BYTES = 16 * 1024;

/** Options of both ends. */
export function tlsOptions(context: TlsContext): ConnectionOptions & TlsOptions {
  const { ca, cert, key } = TlsContext.material(context);
  return {
    ca: [...ca],
    cert,
    key,
    minVersion: `TLSv${context.minVersion}`,
    maxVersion: `TLSv${context.maxVersion}`,
    rejectUnauthorized: true,
    ...runtime.name !== "Deno" && forOpenssl(context),
  };
}

/**
 * What Node and Bun must be told to do as Deno does, which does not know these options: the same suites, and
 * every certificate in "tlsCaFile" is trusted, also one that another CA signed.
 */
function forOpenssl({ ciphers }: TlsContext) {
  return { ciphers: [...ciphers ?? DENO_SUITES].join(":"), allowPartialTrustChain: true };
}

/** Describes the own certificate, for "the peer refused …". */
export function own(context: TlsContext): string {
  return `"${certificateName(context.certificate)}"`;
}

/** `host:port`. */
export function hostPort(hostname: string, port: number): string {
  return hostname.includes(":") ? `[${hostname}]:${port}` : `${hostname}:${port}`;
}

/** Returns the stream of a peer that showed no certificate, and was not asked for one. */
export function handOutStranger(
  socket: TLSSocket,
  inbox: Inbox,
  context: TlsContext,
  peer: TlsPeer,
): NodeStream {
  return streamOf(socket, inbox, context, undefined, peer);
}

/**
 * Checks the peer's policy and returns the stream. No other function creates streams of members.
 *
 * @throws {TlsRefusedError} If the peer is refused.
 */
export function handOut(
  socket: TLSSocket,
  inbox: Inbox,
  context: TlsContext,
  peer: TlsPeer,
  expect: TlsDialOptions["expect"],
): NodeStream {
  if (runtime.name !== "Deno") checkCompleted(socket, peer);
  const shown = shownBy(socket, context);
  checkSocketInternals(socket, shown, peer.way === "accept");
  const checked = facts(socket, shown, context, peer);
  const { tls, chain } = admit(checked, shown, context, peer, expect);
  const stream = streamOf(socket, inbox, context, tls, peer);
  const forget = context.links.add({
    peer,
    chain,
    grant: tls.peer.grant,
    end: (reason) => stream.abort(reason),
  });
  socket.once("close", forget);
  return stream;
}

function streamOf(
  socket: TLSSocket,
  inbox: Inbox,
  { noDelay, keepAlive }: TlsContext,
  tls: TlsInfo | undefined,
  peer: TlsPeer,
): NodeStream {
  socket.setNoDelay(noDelay);
  // Node and Bun end a link after ten probes, a second apart; Deno leaves 75 s between them. So on Node and
  // Bun we ask for no probe, and the system begins after 20 s: with its ten, that is the default time-out.
  const isDeno = runtime.name === "Deno";
  socket.setKeepAlive(keepAlive, isDeno ? 10_000 : 20_000);
  inbox.onFlow((on) => flow(socket, on));
  return new NodeStream(socket, inbox, tls, peer, keepAlive && isDeno);
}

/**
 * Bun also says that a link is secure when its handshake failed, say because the peer did not prove that
 * it has the key of its certificate. Only a complete handshake has keys to derive others from.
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
      "its certificate, refused ours, or no TLS version, cipher suite or kind of key suits both",
    { cause },
  );
}

/**
 * The certificates of a peer. Bun shows the first one alone. What may be between it and our CA are the
 * certificates behind our own: who they are does not matter, as the path is verified.
 */
export function shownBy(socket: TLSSocket, { chain: [, ...behind] }: TlsContext): ShownCertificates {
  const shown = shownCertificates(socket);
  const { linked } = shown;
  if (runtime.name !== "Bun" || !(linked instanceof Object && "raw" in linked)) return shown;
  if (!(linked.raw instanceof Uint8Array)) return shown;
  return { sent: [linked.raw, ...behind.map(({ raw }) => raw)], linked, isGuess: true };
}

/**
 * Returns the refusal of a peer with what is wrong with the certificate that it showed, if that can be told.
 */
export function found(
  shown: ShownCertificates | undefined,
  cause: Error,
  { trust: { cas } }: TlsContext,
  peer: TlsPeer,
): Error | undefined {
  if (shown === undefined) return undefined;
  const bytes = shownBytes(shown);
  if (bytes > DIAGNOSED_BYTES) {
    return policyRefusal(
      peer,
      `its certificates can't be verified, and with ${bytes} bytes they are too large to look for the reason`,
      { cause },
    );
  }
  let chain: readonly Certificate[];
  try {
    chain = peerChain(shown);
  } catch {
    return undefined; // the verdict stands as it is
  }
  const why = diagnose(chain, cas, new Date(), peer.way === "dial" ? "server" : "client");
  const [leaf] = chain;
  if (why !== undefined) return policyRefusal(peer, `its ${withDoubt(why, shown)}`, { cause });
  return leaf === undefined
    ? undefined
    : asRefusal(cause, { ...peer, shown: certificateName(leaf) }, "handshake");
}

function facts(
  socket: TLSSocket,
  { sent, linked }: ShownCertificates,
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
 * Lets bytes come in, or not. `socket.pause()` is no way: in Deno 2.9.6 it goes on receiving without a limit,
 * and may lose the end of the stream (decision 0001). What holds the peer back is to stop reading the TCP
 * socket below, for which there is no public name. Without that name nothing is held back, and
 * `missing_internals.ts` warns.
 */
function flow(socket: TLSSocket, on: boolean): void {
  if (runtime.name !== "Deno") return void (on ? socket.resume() : socket.pause());
  const tcp = tcpBelow(socket);
  if (on) tcp?.readStart();
  else tcp?.readStop();
}

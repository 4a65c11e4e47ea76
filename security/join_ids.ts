/**
 * The ids of tokens, joined workers and their issuers, and how certificates carry them. Does no I/O.
 *
 * An id is a URI among the alternative names, `urn:dask:KIND:ID`. In an issuer's certificate it is a marker,
 * which the holder of that issuer's key can't remove. It limits every certificate below to the kinds that
 * this issuer may sign, whatever other names they have.
 */

import type { Grant, JoinedPeer } from "../protocol/messages/types/access_grant.ts";
import { type Certificate, nameText } from "./x509/certificate.ts";

/** What a certificate with an id is for. */
export type JoinCertificateKind = JoinedPeer["kind"] | "worker-issuer" | "token-issuer";

/** The kind of id that each kind of certificate has. */
const ID_KINDS = {
  token: "token",
  worker: "worker",
  client: "worker",
  "worker-issuer": "issuer",
  "token-issuer": "issuer",
} as const;

const ID = /^(?:(token|issuer)|(worker)-[0-9a-f]{12})-[0-9a-f]{12}$/;
/**
 * Each random part of an id is a multiple of this prime, so that any wrong digit and any two swapped digits
 * are noticed. A scheduler need not know a token, so it can't look an id up.
 */
const CHECK_PRIME = 251;
const PREFIX = "urn:dask:";
/** The URI of a token or worker whose tasks may act as clients. */
const ALLOW_SUBMIT = `${PREFIX}allow-submit`;
/** The start of the URI that carries `belowCaUntil` through renewals, for a scheduler that has restarted. */
const BELOW_CA = `${PREFIX}below-ca-until:`;

/** The start of the URI that says how many workers a token admits. */
const USES = `${PREFIX}uses:`;

/** The rights of each kind of peer. They apply with and without authorization rules. */
export const JOINED_GRANTS: Readonly<Record<JoinedPeer["kind"], Grant>> = {
  token: { role: "join", access: "observe" },
  worker: { role: "worker", access: "submit" },
  client: { role: "client", access: "submit" },
};

/** Returns what `text` is the id of: `token-T`, `worker-T-W` or `issuer-I`. Undefined if it is no id. */
export function joinIdKind(text: string): "token" | "worker" | "issuer" | undefined {
  const [, other, worker] = ID.exec(text) ?? [];
  return (other ?? worker) as "token" | "worker" | "issuer" | undefined;
}

/** Returns the id of the token by which a worker joined. */
export function tokenIdOf(workerId: string): string {
  return `token-${workerId.split("-")[1]}`;
}

/** Returns a random id. */
export function newJoinId(kind: "token" | "issuer"): string {
  return `${kind}-${randomPart()}`;
}

/** Returns a random id for a worker that joins by the token `tokenId`. */
export function newWorkerId(tokenId: string): string {
  return `worker-${tokenId.split("-")[1]}-${randomPart()}`;
}

function randomPart(): string {
  const random = parseInt(crypto.getRandomValues(new Uint8Array(6)).toHex(), 16);
  return (random - random % CHECK_PRIME).toString(16).padStart(12, "0");
}

/** Whether `text` has the form of an id, but was never made as one. */
export function isMistypedId(text: string): boolean {
  if (joinIdKind(text) === undefined) return false;
  return text.split("-").slice(1).some((part) => parseInt(part, 16) % CHECK_PRIME !== 0);
}

/** Returns the alternative names that give a certificate an id. */
export function joinUris(kind: JoinCertificateKind, id: string, allowSubmit: boolean = false): string[] {
  return [`${PREFIX}${kind}:${id}`, ...allowSubmit ? [ALLOW_SUBMIT] : []];
}

/** Returns the alternative names that pass a worker's `belowCaUntil` on; none once `nowMs` is past it. */
export function belowCaUris({ belowCaUntil = 0 }: JoinedPeer, nowMs: number): string[] {
  return belowCaUntil * 1000 < nowMs ? [] : [BELOW_CA + belowCaUntil];
}

/** Returns the id that a certificate claims to have as a `kind`; undefined if it has none. */
export function idIn(certificate: Certificate, kind: JoinCertificateKind): string | undefined {
  const start = `${PREFIX}${kind}:`;
  const id = certificate.extensions.uris.find((uri) => uri.startsWith(start))?.slice(start.length);
  return id !== undefined && joinIdKind(id) === ID_KINDS[kind] ? id : undefined;
}

/** Whether a token's or a worker's certificate claims that tasks may act as clients. */
export function allowsSubmit(certificate: Certificate): boolean {
  return certificate.extensions.uris.includes(ALLOW_SUBMIT);
}

/** Returns the alternative names that limit a token to `uses` workers; none if that is undefined. */
export function usesUris(uses: number | undefined): string[] {
  return uses === undefined ? [] : [USES + uses];
}

/** Returns how many workers a token's certificate admits; undefined if it has no limit. */
export function usesIn({ extensions: { uris } }: Certificate): number | undefined {
  const uri = uris.find((one) => one.startsWith(USES));
  return uri === undefined ? undefined : parseInt(uri.slice(USES.length)) || 0;
}

/** Whether a certificate claims to be a token's or a joined worker's. Nobody renews those by hand. */
export function isShortLived(certificate: Certificate): boolean {
  return (["token", "worker", "client"] as const).some((kind) => idIn(certificate, kind) !== undefined);
}

/** Whether a certificate has the marker of a worker issuer or a token issuer. */
export function isJoinIssuer(certificate: Certificate): boolean {
  return (idIn(certificate, "worker-issuer") ?? idIn(certificate, "token-issuer")) !== undefined;
}

/**
 * Returns the id of the worker issuer that has signed the first certificate of `path`; undefined if none has.
 */
export function workerIssuerOf(path: readonly Certificate[]): string | undefined {
  const signer = signingIssuer(path);
  return signer && idIn(signer, "worker-issuer");
}

function signingIssuer(path: readonly Certificate[]): Certificate | undefined {
  // The topmost marker counts, because an issuer's key could sign another CA with any marker.
  return path.findLastIndex(isJoinIssuer) === 1 ? path[1] : undefined;
}

/**
 * Explains the refusal of a token or joined worker whose issuer is not among `anchors`; undefined for any
 * other certificate. The usual advice, to trust its CA, would be unsafe.
 */
export function unknownIssuerFault(leaf: Certificate, anchors: readonly Certificate[]): string | undefined {
  const [token, worker] = [idIn(leaf, "token"), idIn(leaf, "worker") ?? idIn(leaf, "client")];
  const id = token ?? worker;
  if (id === undefined || anchors.some((ca) => nameText(ca.subject) === nameText(leaf.issuer))) {
    return undefined;
  }
  const who = token === undefined
    ? "only the scheduler that has its issuer, and that scheduler's workers and clients, accept a joined worker"
    : 'only a scheduler with that issuer in its configuration ("token-issuer") accepts the token';
  return `it shows ${id}, whose issuer is not trusted here: ${who}`;
}

/**
 * Returns who owns a certificate that an issuer has signed. Returns undefined for an ordinary certificate,
 * and for one that has no id of a kind that its issuer may sign.
 *
 * @param path Certificates, each followed by its issuer. It must be validated if it is a peer's.
 */
export function joinedOf(path: readonly Certificate[]): JoinedPeer | undefined {
  const [leaf, above] = [path[0], signingIssuer(path)];
  if (leaf === undefined || above === undefined) return undefined;
  const passedOn = leaf.extensions.uris.find((uri) => uri.startsWith(BELOW_CA))?.slice(BELOW_CA.length);
  const belowCaUntil = path.length > 2 ? leaf.validTo.getTime() / 1000 : Number(passedOn);
  const ofTokens = idIn(above, "token-issuer");
  const issuer = ofTokens ?? idIn(above, "worker-issuer");
  for (const kind of ofTokens === undefined ? ["worker", "client"] as const : ["token"] as const) {
    const id = idIn(leaf, kind);
    if (id === undefined || issuer === undefined) continue;
    return {
      kind,
      id,
      token: kind === "token" ? id : tokenIdOf(id),
      issuer,
      allowSubmit: allowsSubmit(leaf),
      ...usesIn(leaf) !== undefined && { uses: usesIn(leaf) },
      ...belowCaUntil > 0 && { belowCaUntil },
    };
  }
  return undefined;
}

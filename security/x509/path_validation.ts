/**
 * Certificate path validation (RFC 5280, 6.1, without policies): finds a path from a certificate to a trusted
 * CA, and explains why a certificate cannot be part of one. Does no I/O.
 *
 * The TLS layer may have accepted another path through the same certificates, or none at all if it resumed a
 * session, so this validation must be sufficient on its own.
 */

import { isWithin } from "./general_names.ts";
import { isCanonical } from "./malleable_signatures.ts";
import { isSignedBy } from "./signatures.ts";
import { isTrustedFor } from "./trust_settings.ts";
import { type Certificate, certificateName, isSame, nameText } from "./certificate.ts";

/** The side of a TLS connection on which a certificate is presented. */
export type Purpose = "client" | "server";

/** Requirements on a path besides signatures. */
export interface PathRequirements {
  /** Time at which all certificates must be valid. Default: validity periods are not checked. */
  readonly now?: Date;
  /** Purpose that all certificates must allow. Default: any. */
  readonly purpose?: Purpose;
}

const USAGES: Readonly<Record<Purpose, string>> = {
  server: "1.3.6.1.5.5.7.3.1",
  client: "1.3.6.1.5.5.7.3.2",
};
const OTHER: Readonly<Record<Purpose, Purpose>> = { server: "client", client: "server" };

/** Maximum length of a path. It stops loops of certificates that sign each other. */
const LONGEST_PATH = 10;

const NOT_CANONICAL = "is not valid DER: have its CA issue a new one";

/**
 * Returns a valid path from `chain[0]` to one of `cas`, both included; undefined if there is none.
 * Intermediates are taken from the rest of `chain`.
 */
export function findPath(
  chain: readonly Certificate[],
  cas: readonly Certificate[],
  demands: PathRequirements = {},
): readonly Certificate[] | undefined {
  const [leaf, ...between] = chain;
  if (leaf === undefined) return undefined;
  const isTrusted = cas.some((ca) => isSame(ca, leaf));
  if (leafFault(leaf, isTrusted, demands) !== undefined) return undefined;
  return isTrusted ? [leaf] : search([leaf], new Set(between), cas, demands);
}

/**
 * Extends `path` to a trusted CA by depth-first search.
 *
 * @param left Intermediates not tried yet. None is tried twice, so a crafted set costs no more than a plain
 * chain.
 */
function search(
  path: readonly Certificate[],
  left: Set<Certificate>,
  cas: readonly Certificate[],
  demands: PathRequirements,
): readonly Certificate[] | undefined {
  const last = path.at(-1);
  if (last === undefined || path.length > LONGEST_PATH) return undefined;
  const below = countedCas(path);
  for (const root of cas) {
    if (rootFault(root, below, demands) !== undefined || !issued(root, last)) continue;
    const whole = [...path, root];
    if (nameConstraintsFault(whole) === undefined) return whole;
  }
  for (const next of left) {
    if (issuerFault(next, below, demands) !== undefined || !issued(next, last)) continue;
    left.delete(next);
    const found = search([...path, next], left, cas, demands);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Whether a certificate has its issuer's name. It may have another key, as when a CA changes its key. */
export function isSelfIssued({ subject, issuer }: Certificate): boolean {
  return nameText(subject) === nameText(issuer);
}

/**
 * Returns how many intermediates of `path`, which begins with the leaf, count against the path length of the
 * CAs above. Self-issued ones don't (RFC 5280, 6.1.4).
 */
export function countedCas(path: readonly Certificate[]): number {
  return path.slice(1).filter((one) => !isSelfIssued(one)).length;
}

function issued(issuer: Certificate, certificate: Certificate): boolean {
  return nameText(issuer.subject) === nameText(certificate.issuer) && isSignedBy(certificate.raw, issuer);
}

/**
 * Returns why a certificate is invalid as a leaf, regardless of its issuer; undefined if it is valid.
 *
 * @param isTrusted Whether the certificate is itself in the CA file, as with Python's `Security.temporary()`.
 */
export function leafFault(
  certificate: Certificate,
  isTrusted: boolean,
  demands: PathRequirements,
): string | undefined {
  const { version, extensions: { isCa, unknownCritical } } = certificate;
  if (version !== 3) {
    return `is X.509 v${version}, which is refused: make a v3 one (openssl x509 -req … -extfile …)`;
  }
  if (!isCanonical(certificate)) return NOT_CANONICAL;
  if (isCa && !isTrusted) {
    return "is a CA certificate (CA:TRUE): a role needs one that a CA issued for it (CA:FALSE)";
  }
  if (unknownCritical.length > 0) return notUnderstood(unknownCritical);
  // Ignore the key usage of a trusted CA, because the holder of its key could issue itself any certificate.
  const isTrustedCa = isCa && isTrusted;
  return timeFault(certificate, demands.now) ?? useFault(certificate, isTrustedCa, demands.purpose) ??
    trustFault(certificate, demands.purpose);
}

/**
 * Returns why a certificate is invalid as an intermediate CA; undefined if it is valid.
 *
 * @param below Number of CAs between this one and the leaf.
 */
export function issuerFault(
  certificate: Certificate,
  below: number,
  demands: PathRequirements,
): string | undefined {
  if (certificate.version !== 3) {
    return `is X.509 v${certificate.version}, which cannot be marked as a CA, so it may not sign certificates`;
  }
  return isCanonical(certificate) ? caFault(certificate, below, demands) : NOT_CANONICAL;
}

/**
 * Like {@linkcode issuerFault}, for a trusted root. A root may be X.509 v1, because it is trusted explicitly.
 */
export function rootFault(
  certificate: Certificate,
  below: number,
  demands: PathRequirements,
): string | undefined {
  const fault = certificate.version === 3
    ? caFault(certificate, below, demands)
    : timeFault(certificate, demands.now);
  return fault ?? trustFault(certificate, demands.purpose);
}

/** Checks `purpose` against the OpenSSL trust settings of a certificate in the CA file. */
function trustFault({ trust }: Certificate, purpose: Purpose | undefined): string | undefined {
  if (trust === undefined || purpose === undefined || isTrustedFor(USAGES[purpose], trust)) return undefined;
  return `is not trusted for ${purpose}s by its trust settings (openssl x509 -trustout)`;
}

function caFault(certificate: Certificate, below: number, demands: PathRequirements): string | undefined {
  const { isCa, pathLength, signsCertificates, unknownCritical, usages } = certificate.extensions;
  if (!isCa) return "is not a CA (CA:FALSE), so it may not sign certificates";
  if (!signsCertificates) return "may not sign certificates by its key usage";
  if (pathLength !== undefined && pathLength < below) {
    return `may have ${pathLength === 0 ? "no CA" : `at most ${pathLength} CAs`} below it (path length)`;
  }
  if (unknownCritical.length > 0) return notUnderstood(unknownCritical);
  const { purpose } = demands;
  if (purpose !== undefined && usages !== undefined && !usages.includes(USAGES[purpose])) {
    return `may not sign for ${purpose}s by its extended key usage`;
  }
  return timeFault(certificate, demands.now);
}

/**
 * Checks the name constraints of all CAs on a path. Returns the first violation as a phrase whose subject is
 * `path[0]`, such as "has a name that …"; undefined if there is none.
 */
export function nameConstraintsFault(path: readonly Certificate[]): string | undefined {
  for (const [at, { extensions: { nameConstraints } }] of path.entries()) {
    if (nameConstraints === undefined) continue;
    const outside = path.slice(0, at).find(({ extensions }) => !isWithin(extensions.names, nameConstraints));
    if (outside === undefined) continue;
    const whose = outside === path[0] ? "a name" : `"${certificateName(outside)}" above it, with a name`;
    return `has ${whose} that "${
      certificateName(path[at] ?? outside)
    }" above it may not sign for (name constraints)`;
  }
  return undefined;
}

function notUnderstood(oids: readonly string[]): string {
  return `has a critical extension that is not understood (${oids.join(", ")})`;
}

function timeFault({ validFrom, validTo }: Certificate, now: Date | undefined): string | undefined {
  if (now === undefined) return undefined;
  if (validTo < now) return `has expired on ${validTo.toISOString()}, and now is ${now.toISOString()}`;
  if (validFrom > now) {
    return `is not valid before ${validFrom.toISOString()}, and now is ${now.toISOString()}: compare the clocks`;
  }
  return undefined;
}

function useFault(
  { extensions: { usages, signsHandshakes } }: Certificate,
  isTrustedCa: boolean,
  purpose: Purpose | undefined,
): string | undefined {
  if (purpose === undefined) return undefined;
  // The key usage digitalSignature is required by TLS 1.3 (RFC 8446, 4.4.2.2), and by all TLS 1.2 cipher
  // suites that this package negotiates.
  if (!signsHandshakes && !isTrustedCa) {
    return "may not sign handshakes: its key usage lacks digitalSignature, which a role's certificate needs";
  }
  if (usages === undefined || usages.includes(USAGES[purpose])) return undefined;
  const has = usages.includes(USAGES[OTHER[purpose]]) ? `a ${OTHER[purpose]}'s only` : "something else";
  return `may not be used as a ${purpose}'s: its extended key usage is ${has}, and roles need serverAuth and clientAuth`;
}

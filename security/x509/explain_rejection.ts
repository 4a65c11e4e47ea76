/**
 * Explains why a certificate was refused. The TLS layer uses one error code for almost everything, so this
 * module inspects the chain to find the actual problem and its remedy. It only produces messages, and never
 * decides whether a peer is accepted. Does no I/O.
 */

import {
  countedCas,
  isSelfIssued,
  issuerFault,
  leafFault,
  nameConstraintsFault,
  type Purpose,
  rootFault,
} from "./path_validation.ts";
import { isSignedBy, isUncheckable, signatureName } from "./signatures.ts";
import { type Certificate, certificateName, isSame, nameText } from "./certificate.ts";

/** Maximum number of certificates that are followed up the chain. */
const LONGEST_CHAIN = 10;
/**
 * Maximum number of signatures checked while following a certificate chain. An unauthenticated peer may send
 * many certificates that name our CAs as their issuer, and each check costs a sizeable fraction of a
 * handshake.
 */
const MOST_SIGNATURES = 8;

/**
 * Describes what is wrong with a chain, such as `certificate "CN=worker-1" has expired on …`. Returns
 * undefined if no problem is found.
 *
 * @param chain The peer's certificate, followed by the intermediates that it sent.
 * @param cas The trusted CAs.
 */
export function diagnose(
  chain: readonly Certificate[],
  cas: readonly Certificate[],
  now: Date,
  purpose: Purpose,
): string | undefined {
  const [leaf, ...sent] = chain;
  if (leaf === undefined) return undefined;
  // A self-signed certificate usually also has CA:TRUE, which `openssl req -x509` sets. Do not report CA:TRUE
  // as the problem in that case, because "self-signed" is the more helpful diagnosis.
  const isTrusted = cas.some((ca) => isSame(ca, leaf)) || isSelfIssued(leaf);
  const what = leafFault(leaf, isTrusted, {}) ?? issuerChainFault(leaf, sent, cas, now, purpose) ??
    leafFault(leaf, isTrusted, { now, purpose });
  return what === undefined ? undefined : `certificate "${certificateName(leaf)}" ${what}`;
}

/** Follows the chain up to a trusted CA, and returns the first problem on the way. */
function issuerChainFault(
  leaf: Certificate,
  sent: readonly Certificate[],
  cas: readonly Certificate[],
  now: Date,
  purpose: Purpose,
): string | undefined {
  // Remove the trusted CAs, which the TLS layer appends to the chain that the peer sent.
  const between = sent.filter((one) => !cas.some((ca) => isSame(ca, one)));
  const below: Certificate[] = [];
  let signatures = 0;
  for (let at = leaf; below.length < LONGEST_CHAIN;) {
    const subject = at === leaf ? "" : `has "${certificateName(at)}" above it, which `;
    const why = (words: string): string => `${subject}${words}`;
    const issuer = nameText(at.issuer);
    const counted = countedCas([...below, at]);
    const roots = cas.filter((ca) => nameText(ca.subject) === issuer);
    if (cas.some((ca) => isSame(ca, at))) return signatureFault([...below, at]);
    if (signatures > MOST_SIGNATURES) {
      return "has issuers in its chain that name trusted CAs, but were not signed by them";
    }
    signatures += roots.length;
    const signers = roots.filter((root) => isSignedBy(at.raw, root));
    if (signers.length > 0) {
      const faults = signers.map((root) => rootFault(root, counted, { now, purpose }));
      const [fault] = faults;
      if (fault !== undefined && !faults.includes(undefined)) {
        return why(`is signed by "${issuer}" of "tlsCaFile", which ${fault}`);
      }
      const signed = [...below, at];
      return signatureFault(signed) ?? nameConstraintsFault([...signed, ...signers.slice(0, 1)]);
    }
    const algorithm = signatureName(at.raw);
    if (roots.length > 0 && algorithm !== undefined) {
      return why(`is signed with ${algorithm}, which is not accepted`);
    }
    if (roots.some((root) => isUncheckable(at.raw, root))) {
      return why(
        `is signed by "${issuer}", which has a P-521 key: this runtime can verify P-521 signatures only if they use SHA-512`,
      );
    }
    const next = between.find((one) =>
      !below.includes(one) && one !== at && nameText(one.subject) === issuer
    );
    // A certificate with its issuer's name is a root, unless a trusted CA has signed it.
    const isRoot = next !== undefined && isSelfIssued(next) &&
      !roots.some((root) => isSignedBy(next.raw, root));
    if (next === undefined || isRoot) return why(withoutIssuer(at, issuer, roots.length > 0, isRoot));
    const wrong = issuerFault(next, counted, { now, purpose });
    if (wrong !== undefined) return why(`is signed by "${issuer}", which ${wrong}`);
    below.push(at);
    at = next;
  }
  return `has more than ${LONGEST_CHAIN} certificates above it`;
}

/** Checks the signatures of a path from the trusted CA downwards, so that only trusted keys are used. */
function signatureFault(path: readonly Certificate[]): string | undefined {
  for (let at = path.length - 1; at > 0; at--) {
    const [signed, issuer] = [path[at - 1], path[at]];
    if (signed === undefined || issuer === undefined || isSignedBy(signed.raw, issuer)) continue;
    const whose = at === 1 ? "" : ` (of "${certificateName(signed)}" above it)`;
    return `has a signature${whose} that "${nameText(issuer.subject)}" did not make`;
  }
  return undefined;
}

/**
 * Explains why a certificate has no trusted issuer. `isNameTrusted` is true if a trusted CA has the issuer's
 * name. `isRoot` is true if the peer sent the issuer's certificate, and that certificate is self-signed.
 */
function withoutIssuer(
  certificate: Certificate,
  issuer: string,
  isNameTrusted: boolean,
  isRoot: boolean,
): string {
  if (isNameTrusted) {
    return `names "${issuer}" as its issuer, but the CA in "tlsCaFile" did not sign it: it comes from another CA with the same name`;
  }
  if (nameText(certificate.subject) === issuer) {
    return `is self-signed, and not in "tlsCaFile": each certificate must be signed by the CA that the whole cluster trusts`;
  }
  if (isRoot) return `is signed by "${issuer}", which is not in "tlsCaFile": it comes from another CA`;
  return `is signed by "${issuer}", which is not in "tlsCaFile" and was not sent along: it comes from another CA, or its file ` +
    "lacks the intermediate CAs";
}

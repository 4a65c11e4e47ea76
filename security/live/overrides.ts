/**
 * Applies what a role gets while it runs to what it has loaded from its settings: a renewed certificate, and
 * the scheduler's policy. Does no I/O.
 */

import { AuthorizationRules, checkAuthorization } from "../authorization.ts";
import { idIn } from "../join_ids.ts";
import type { Pair } from "../material/certificate_authority.ts";
import { SecurityError } from "../material/errors.ts";
import { keyBelongsTo, privateKeyOf } from "../material/keys.ts";
import { certificatePem, certificatesOf, sourceOf } from "../material/pem.ts";
import { PeerTrustPolicy } from "../peer_trust_policy.ts";
import { checkRevoked, parseLists, Revocation } from "../revocation.ts";
import { ROLE_FIELDS } from "../roles.ts";
import type { SharedPolicy } from "../shared_policy.ts";
import type { LoadedContext } from "./tls_context.ts";

/**
 * Returns `loaded` with another certificate and key of its role.
 *
 * @throws {SecurityError} If the pair can't be read, or does not belong together.
 */
export function withPair(loaded: LoadedContext, pair: Pair): LoadedContext {
  const chain = certificatesOf(sourceOf("The new certificate", pair.cert));
  const key = privateKeyOf(sourceOf("The new key", pair.key));
  const [certificate] = chain;
  if (certificate === undefined || !keyBelongsTo(key, certificate)) {
    throw new SecurityError("The new key does not belong to the new certificate");
  }
  const cert = chain.map(certificatePem).join("");
  const fields = ROLE_FIELDS[loaded.options.role];
  return {
    ...loaded,
    security: { ...loaded.security, [fields.cert]: cert, [fields.key]: key },
    options: { ...loaded.options, certificate, chain },
    material: { ...loaded.material, cert, key },
  };
}

/**
 * Returns `loaded` with the scheduler's policy. The dates of its revocation lists are not checked here: the
 * scheduler has done that, and this machine's clock may be behind. A list counts only for the CA that signed
 * it.
 *
 * @throws {SecurityError} If a part of the policy is invalid.
 */
export function withPolicy(
  loaded: LoadedContext,
  { revoked, rules, crls = [], ca, roots }: SharedPolicy,
): LoadedContext {
  const own = loaded.trust;
  const cas = ca === undefined ? own.cas : certificatesOf(sourceOf("The scheduler's CA", ca));
  const issuers = roots?.flatMap((root) => certificatesOf(sourceOf("The scheduler's root", root)));
  // Without the marker, the certificates below a root would count as ordinary ones.
  if (issuers?.some((root) => idIn(root, "worker-issuer") === undefined) === true) {
    throw new SecurityError("The scheduler's policy has a root that is not a worker issuer");
  }
  if (cas.length === 0) throw new SecurityError("The scheduler's policy has no CA");
  const lists = crls.flatMap((der) => parseLists(der, "The scheduler's policy"));
  const trust = new PeerTrustPolicy(
    cas,
    new Revocation(
      [...own.revocation.lists, ...lists],
      [...own.revocation.entries, ...checkRevoked(revoked)],
    ),
    own.rules,
    { ...own.joining, ...issuers && { roots: issuers } },
    { rules: rules && new AuthorizationRules(checkAuthorization({ rules })), ownRevocation: own.revocation },
  );
  return { ...loaded, trust, material: { ...loaded.material, ca: cas.map(certificatePem) } };
}

/**
 * Creates the two CAs that joining needs. Both are roots of their own, because Python's peers give full
 * access to every certificate below the cluster's CA. TypeScript roles learn the worker issuer from the
 * scheduler, and only the scheduler trusts the token issuer.
 */

import { newJoinId } from "../join_ids.ts";
import { CLOCK_SKEW_MS, type Pair } from "../material/certificate_authority.ts";
import { SecurityError } from "../material/errors.ts";
import { issuerRoot } from "../issuer_roots.ts";
import { certificatesOf, sourceOf } from "../material/pem.ts";
import { keyPem, makeKeys } from "../x509/issue_certificate.ts";

/** New issuers, with their keys. */
export interface IssuerPairs {
  /** The id of both, `issuer-I`. */
  readonly id: string;
  /** Signs the certificates of joined workers. */
  readonly worker: Pair;
  /** Signs tokens. */
  readonly token: Pair;
}

/**
 * Creates issuers that are valid as long as the cluster's CA.
 *
 * @param ca The cluster's CAs, PEM.
 * @throws {SecurityError} If none of them is valid any more.
 */
export async function makeIssuers(ca: string): Promise<IssuerPairs> {
  const ends = certificatesOf(sourceOf("The CA's certificate file", ca)).map(({ validTo }) => +validTo);
  const now = Date.now();
  if (!ends.some((end) => end > now)) throw new SecurityError("There is no CA that is still valid");
  const id = newJoinId("issuer");
  const period = { validFrom: new Date(now - CLOCK_SKEW_MS), validTo: new Date(Math.max(...ends)) };
  const make = async (kind: "worker-issuer" | "token-issuer"): Promise<Pair> => {
    const keys = await makeKeys();
    return { cert: await issuerRoot(kind, id, keys, period), key: await keyPem(keys) };
  };
  return { id, worker: await make("worker-issuer"), token: await make("token-issuer") };
}

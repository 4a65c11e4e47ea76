/**
 * Creates the two CAs that joining needs.
 *
 * The worker issuer is an intermediate below the cluster's CA. That CA allows no intermediates (path length
 * 0), except self-issued ones, which have its name and a key of their own (RFC 5280, 4.2.1.9). The token
 * issuer is a root of its own, so only a scheduler that names it accepts tokens.
 */

import { joinUris, newJoinId } from "../join_ids.ts";
import { CLOCK_SKEW_MS, loadSigner, type Pair } from "../material/certificate_authority.ts";
import { SecurityError } from "../material/errors.ts";
import { parseCertificate } from "../x509/certificate.ts";
import { keyPem, makeCertificate, makeKeys } from "../x509/issue_certificate.ts";
import { nameConstraintsFault } from "../x509/path_validation.ts";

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
 * Creates issuers that are valid as long as the cluster's CA `root`.
 *
 * @throws {SecurityError} If `root` can't sign.
 */
export async function makeIssuers(root: Pair): Promise<IssuerPairs> {
  const { certificate, issuer } = await loadSigner(root);
  const id = newJoinId("issuer");
  const validFrom = new Date(Date.now() - CLOCK_SKEW_MS);
  const common = { ca: true, pathLength: 0, validFrom, validTo: certificate.validTo };
  const [workerKeys, tokenKeys] = [await makeKeys(), await makeKeys()];
  const worker = await makeCertificate({
    ...common,
    subject: issuer.name,
    uris: joinUris("worker-issuer", id),
    publicKey: workerKeys.publicKey,
    issuer,
  });
  if (nameConstraintsFault([parseCertificate(worker), certificate]) !== undefined) {
    throw new SecurityError("The CA's name constraints forbid URIs, which hold the ids of joined workers");
  }
  const name = [["CN", `tokens of ${id}`]] as const;
  const token = await makeCertificate({
    ...common,
    subject: name,
    uris: joinUris("token-issuer", id),
    publicKey: tokenKeys.publicKey,
    issuer: { name, keys: tokenKeys },
  });
  return {
    id,
    worker: { cert: worker, key: await keyPem(workerKeys) },
    token: { cert: token, key: await keyPem(tokenKeys) },
  };
}

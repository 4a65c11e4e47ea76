/** Creates the self-signed certificates of the issuers for joining. */

import { idIn, joinUris } from "./join_ids.ts";
import type { Certificate } from "./x509/certificate.ts";
import { makeCertificate } from "./x509/issue_certificate.ts";
import { isSignedBy } from "./x509/signatures.ts";
import { loadSigner, type Pair } from "./material/certificate_authority.ts";
import { SecurityError } from "./material/errors.ts";

/** Returns the certificate of an issuer, PEM. */
export function issuerRoot(
  kind: "worker-issuer" | "token-issuer",
  id: string,
  keys: CryptoKeyPair,
  { validFrom, validTo }: Pick<Certificate, "validFrom" | "validTo">,
): Promise<string> {
  const name = [["CN", `${kind === "worker-issuer" ? "workers" : "tokens"} of ${id}`]] as const;
  return makeCertificate({
    ca: true,
    pathLength: 0,
    validFrom,
    validTo,
    subject: name,
    uris: joinUris(kind, id),
    publicKey: keys.publicKey,
    issuer: { name, keys },
  });
}

/**
 * Returns a worker issuer as a root. One that 0.3 made is an intermediate of the cluster's CA, and gets a
 * root for the same key. The root has another name, so that what it signs does not lead to the CA, even if
 * its owner presents the intermediate.
 *
 * @throws {SecurityError} If `pair` is not a worker issuer with its key.
 */
export async function workerRoot(pair: Pair): Promise<Pair> {
  const { certificate, issuer } = await loadSigner(pair);
  const id = idIn(certificate, "worker-issuer");
  if (id === undefined) throw new SecurityError("The certificate is not that of a worker issuer");
  if (isSignedBy(certificate.raw, certificate)) return pair;
  return { cert: await issuerRoot("worker-issuer", id, issuer.keys, certificate), key: pair.key };
}

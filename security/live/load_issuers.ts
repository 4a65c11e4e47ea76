/** Loads and validates the two issuers with which a scheduler lets workers join. */

import { getLogger } from "../../runtime/config/logging.ts";
import { idIn } from "../join_ids.ts";
import type { Pair } from "../material/certificate_authority.ts";
import { ContradictionError, SecurityError } from "../material/errors.ts";
import { keyBelongsTo, privateKeyOf } from "../material/keys.ts";
import { certificatePem, certificatesOf, readPems } from "../material/pem.ts";
import { ISSUER_FIELDS } from "../roles.ts";
import type { Security } from "../security.ts";
import { type Certificate, parseCertificate } from "../x509/certificate.ts";
import { isSignedBy } from "../x509/signatures.ts";

const logger = getLogger("distributed.security");

const REMEDY = 'make both issuers with "dask certs FOLDER --issuers --force"';

/** A scheduler's issuers. */
export interface Issuers {
  /** The id of both, `issuer-I`. */
  readonly id: string;
  /** The root that signs the certificates of joined workers, with its key. */
  readonly worker: Pair;
  /** The certificate of {@linkcode Issuers.worker}, parsed. */
  readonly workerCertificate: Certificate;
  /** The cluster's CA, if the worker issuer in the settings is its intermediate, as 0.3 made them. */
  readonly formerCa: Certificate | undefined;
  /** The CA of tokens. The scheduler does not need its key. */
  readonly token: Certificate;
}

/**
 * Returns the issuers that `security` names; undefined if it names none. An intermediate ends with its
 * CA, which is only logged, because the rest of the cluster works without issuers.
 *
 * @throws {SecurityError} If a field is missing, or a file can't be read or is not the issuer's.
 */
export async function loadIssuers(
  security: Security,
  cas: readonly Certificate[],
): Promise<Issuers | undefined> {
  const { tlsWorkerIssuerCert, tlsWorkerIssuerKey, tlsTokenIssuerCert } = security;
  if (
    tlsWorkerIssuerCert === undefined || tlsWorkerIssuerKey === undefined || tlsTokenIssuerCert === undefined
  ) {
    const missing = ISSUER_FIELDS.filter((field) => security[field] === undefined);
    if (missing.length === ISSUER_FIELDS.length) return undefined;
    throw new ContradictionError(`Joining by token also needs "${missing.join('" and "')}": ${REMEDY}`);
  }
  const worker = await readIssuer("tlsWorkerIssuerCert", tlsWorkerIssuerCert, "worker-issuer");
  const token = await readIssuer("tlsTokenIssuerCert", tlsTokenIssuerCert, "token-issuer");
  if (worker.id !== token.id) {
    throw new SecurityError(`${worker.label} and ${token.label} were not made together: ${REMEDY}`);
  }
  const keyFile = await readPems("tlsWorkerIssuerKey", tlsWorkerIssuerKey);
  const key = privateKeyOf(keyFile);
  if (!keyBelongsTo(key, worker.certificate)) {
    throw new SecurityError(`The private key of ${keyFile.label} does not belong to ${worker.label}`);
  }
  const signer = [worker.certificate, ...cas].find((ca) => isSignedBy(worker.certificate.raw, ca));
  if (signer === undefined) {
    logger.warning(
      `No worker can join by token, because no CA in "tlsCaFile" signed ${worker.label}: ${REMEDY}`,
    );
    return undefined;
  }
  const { workerRoot } = await import("../issuer_roots.ts");
  const root = await workerRoot({ cert: certificatePem(worker.certificate), key });
  return {
    id: worker.id,
    worker: root,
    workerCertificate: parseCertificate(root.cert),
    formerCa: signer === worker.certificate ? undefined : signer,
    token: token.certificate,
  };
}

/** Requires the marker, without which the certificates below an issuer would count as ordinary ones. */
async function readIssuer(field: string, value: string, kind: "worker-issuer" | "token-issuer") {
  const source = await readPems(field, value);
  const [certificate] = certificatesOf(source);
  const id = certificate && idIn(certificate, kind);
  if (certificate === undefined || id === undefined) {
    throw new SecurityError(`${source.label} is not a ${kind.replace("-", " ")}: ${REMEDY}`);
  }
  return { certificate, id, label: source.label };
}

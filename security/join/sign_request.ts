/** Signs the certificates of a worker that joins or renews. The scheduler chooses all of their names. */

import type { JoinedPeer } from "../../protocol/messages/types/access_grant.ts";
import { belowCaUris, joinUris, newWorkerId } from "../join_ids.ts";
import { TlsContext } from "../live/tls_context.ts";
import { CLOCK_SKEW_MS, loadSigner, type Pair, type Signer } from "../material/certificate_authority.ts";
import { SecurityError } from "../material/errors.ts";
import { makeCertificate } from "../x509/issue_certificate.ts";
import { type CertificateRequest, provenKey } from "./certificate_request.ts";

/** The certificates of a joined worker. Each is PEM, followed by the worker issuer's certificate. */
export interface SignedWorker {
  /** The worker's id, `worker-T-W`. */
  readonly id: string;
  /** The certificate with the role `worker`. */
  readonly workerCert: string;
  /** The certificate of its tasks, for the same key. Absent unless the token allows them to submit. */
  readonly clientCert?: string;
  /** When both expire. */
  readonly validTo: Date;
}

/** The imported key of each worker issuer, because importing and checking it costs more than signing. */
const signers = new WeakMap<Pair, Promise<Signer>>();

/**
 * Signs a request. A token gets a new id, and a worker keeps its own.
 *
 * @param context The scheduler's context.
 * @param requester The peer that sent the request.
 * @param lifetimeMs How long the certificates are valid. They never outlive the issuer.
 * @throws {SecurityError} If the requester may not have a certificate, or the request is invalid.
 */
export async function signRequest(
  context: TlsContext,
  requester: JoinedPeer,
  request: CertificateRequest,
  lifetimeMs: number,
): Promise<SignedWorker> {
  const publicKey = await provenKey(request, requester.id);
  const pair = issuerFor(context, requester);
  const signer = signers.get(pair) ?? loadSigner(pair);
  signers.set(pair, signer);
  const { certificate, issuer } = await signer;
  const now = Date.now();
  const last = certificate.validTo.getTime();
  if (last <= now) {
    throw new SecurityError(`The worker issuer has expired on ${certificate.validTo.toISOString()}`);
  }
  // Certificates have whole seconds.
  const validTo = new Date(Math.min(Math.ceil((now + lifetimeMs) / 1000) * 1000, last));
  const id = requester.kind === "token" ? newWorkerId(requester.id) : requester.id;
  const sign = async (kind: "worker" | "client"): Promise<string> =>
    await makeCertificate({
      // Not "OU=client": a peer that knows no ids would apply its rules, by default that of an administrator.
      subject: [["OU", kind === "worker" ? kind : "tasks"], ["CN", id]],
      uris: [...joinUris(kind, id, requester.allowSubmit), ...belowCaUris(requester, now)],
      usages: kind === "worker" ? ["serverAuth", "clientAuth"] : ["clientAuth"],
      validFrom: new Date(now - CLOCK_SKEW_MS),
      validTo,
      publicKey,
      issuer,
    }) + pair.cert;
  const workerCert = await sign("worker");
  return { id, workerCert, ...requester.allowSubmit && { clientCert: await sign("client") }, validTo };
}

/** Returns the worker issuer, or throws if it must not sign for `requester`. */
function issuerFor(context: TlsContext, requester: JoinedPeer): Pair {
  const { issuers } = TlsContext.material(context);
  const refusal = (why: string) => new SecurityError(`No certificate is signed for ${requester.id}: ${why}`);
  if (issuers === undefined) throw refusal("the scheduler has no issuers");
  if (requester.kind === "client") throw refusal("only the worker itself may renew, not its tasks");
  // Otherwise the thief of a replaced issuer's key could trade its certificates for new ones.
  if (requester.issuer !== issuers.id) {
    throw refusal(`the scheduler's issuers have replaced ${requester.issuer}, so it needs a new token`);
  }
  const revoked = context.trust.revocation.refusalOfId(requester);
  if (revoked !== undefined) throw refusal(`it ${revoked}`);
  return issuers.worker;
}

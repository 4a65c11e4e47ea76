/** Requests certificates as a joining worker does, for tests of the scheduler's side. */

import type { Comm } from "../../../comm/core/comm.ts";
import { connect } from "../../../comm/core/connect.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { call } from "../../../comm/rpc/send_recv.ts";
import {
  type CertificateRequest,
  type ClusterTrust,
  JOIN_OPERATIONS,
  type Joined,
  type Revoke,
  type Revoked,
} from "../../../protocol/messages/requests/joining.ts";
import type { Operation } from "../../../protocol/messages/types/operation_table.ts";
import { makeRequest } from "../../../security/join/certificate_request.ts";
import { decodeToken } from "../../../security/join/token.ts";
import { idIn } from "../../../security/join_ids.ts";
import type { TlsRole } from "../../../security/roles.ts";
import type { Security } from "../../../security/security.ts";
import { parseCertificate } from "../../../security/x509/certificate.ts";

/** What a join or a renewal gave. */
export interface Member {
  /** `worker-T-W`. */
  readonly id: string;
  /** For `Worker.start`, and with a token that allows it for `Client.connect`. */
  readonly security: Security;
  /** Whom the scheduler trusts. */
  readonly trust: ClusterTrust;
}

/** Connects with the certificate that `security` has for `role`. */
export async function dialAs(address: string, security: Security, role: TlsRole): Promise<Comm> {
  return await connect(address, await loadCommOptions(security, role));
}

/** Returns a record that shows a token's credential in the place of a client's and a worker's. */
export function securityOfToken(token: string): Security {
  const { ca, cert, key } = decodeToken(token);
  return { tlsCaFile: ca, tlsClientCert: cert, tlsClientKey: key, tlsWorkerCert: cert, tlsWorkerKey: key };
}

/** Asks for certificates for a new key, in the name of the token or worker `requester`. */
export async function requestOn(
  comm: Comm,
  op: "join_cluster" | "renew_certificate",
  requester: string,
): Promise<Member> {
  const { key, request } = await makeRequest(requester);
  const row: Operation<CertificateRequest<typeof op>, Joined> = JOIN_OPERATIONS[op];
  const { certificates: { worker, client }, trust } = await call(comm, row, { request });
  const id = idIn(parseCertificate(worker), "worker") ?? "";
  const security = {
    tlsCaFile: trust.ca ?? "",
    tlsWorkerCert: worker,
    tlsWorkerKey: key,
    ...client !== null && { tlsClientCert: client, tlsClientKey: key },
  };
  return { id, security, trust };
}

/** Joins the scheduler at `address`. */
export async function join(address: string, token: string): Promise<Member> {
  await using comm = await dialAs(address, securityOfToken(token), "client");
  return await requestOn(comm, "join_cluster", decodeToken(token).id);
}

/** Renews a member's certificates. */
export async function renew(address: string, { id, security }: Omit<Member, "trust">): Promise<Member> {
  await using comm = await dialAs(address, security, "worker");
  return await requestOn(comm, "renew_certificate", id);
}

/** Asks for a revocation, with the client's certificate in `security`. */
export async function revoke(
  address: string,
  security: Security,
  kind: Revoke["kind"],
  name: string,
): Promise<Revoked> {
  await using comm = await dialAs(address, security, "client");
  return await call(comm, JOIN_OPERATIONS.revoke, { kind, name });
}

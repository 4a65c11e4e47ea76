/** A cluster's CA with the issuers for joining, its tokens and its joined workers, all in memory. */

import type { JoinedPeer } from "../../../protocol/messages/types/access_grant.ts";
import type { Authorization } from "../../../security/authorization.ts";
import { makeRequest } from "../../../security/join/certificate_request.ts";
import { type IssuerPairs, makeIssuers } from "../../../security/join/issuers.ts";
import { signRequest } from "../../../security/join/sign_request.ts";
import { decodeToken, encodeToken, makeToken, type TokenOptions } from "../../../security/join/token.ts";
import { loadTlsContext } from "../../../security/live/tls_context.ts";
import { CertificateAuthority, type Pair } from "../../../security/material/certificate_authority.ts";
import type { Security } from "../../../security/security.ts";
import { parseCertificate } from "../../../security/x509/certificate.ts";

/** A worker that has joined. */
export interface JoinedWorker {
  /** Its id. */
  readonly id: string;
  /** The id of its token. */
  readonly token: string;
  /** Its certificates, key, CA and pinned scheduler. */
  readonly security: Security;
}

/** A CA as `dask certs` makes it. */
export class JoinPki {
  /** Rules that give each ordinary certificate its role, and the client `administer`. */
  readonly rules: Authorization = {
    rules: [
      { ou: "scheduler", role: "scheduler" },
      { ou: "worker", role: "worker" },
      { ou: "client", role: "client", access: "administer" },
    ],
  };

  private constructor(
    /** The cluster's CA. */
    readonly authority: CertificateAuthority,
    /** The issuers, with their keys. */
    readonly issuers: IssuerPairs,
    /** The certificates of the three ordinary roles, and the issuers, as PEM text. It has no rules. */
    readonly security: Security,
  ) {}

  /** Creates the CA, its issuers and a certificate for each ordinary role. */
  static async make(): Promise<JoinPki> {
    const authority = await CertificateAuthority.make(
      [["O", "dask"], ["CN", `CA ${crypto.randomUUID()}`]],
      365,
    );
    const issuers = await makeIssuers(authority.cert);
    const pair = (role: string): Promise<Pair> =>
      authority.issue([["O", "dask"], ["OU", role], ["CN", role]]);
    const [scheduler, worker, client] = [await pair("scheduler"), await pair("worker"), await pair("client")];
    return new JoinPki(authority, issuers, {
      tlsCaFile: authority.cert,
      tlsSchedulerCert: scheduler.cert,
      tlsSchedulerKey: scheduler.key,
      tlsWorkerCert: worker.cert,
      tlsWorkerKey: worker.key,
      tlsClientCert: client.cert,
      tlsClientKey: client.key,
      tlsWorkerIssuerCert: issuers.worker.cert,
      tlsWorkerIssuerKey: issuers.worker.key,
      tlsTokenIssuerCert: issuers.token.cert,
    });
  }

  /** Returns the text of a token for the scheduler at `address`. A negative `ttlMs` gives an expired one. */
  async token(
    address: string,
    terms: Partial<Pick<TokenOptions, "ttlMs" | "allowSubmit" | "uses">> = {},
  ): Promise<string> {
    const scheduler = parseCertificate(this.security.tlsSchedulerCert ?? "");
    const issuer = this.issuers.token;
    return encodeToken(
      await makeToken({
        issuer,
        address,
        scheduler,
        ca: this.authority.cert,
        ttlMs: 3_600_000,
        allowSubmit: false,
        ...terms,
      }),
    );
  }

  /** Joins a worker without a network. @param options `token` is the text of a token; default: a new one. */
  async joined(
    options: { readonly allowSubmit?: boolean; readonly lifetimeMs?: number; readonly token?: string } = {},
  ): Promise<JoinedWorker> {
    const { allowSubmit = false, lifetimeMs = 7 * 86_400_000 } = options;
    const token = decodeToken(options.token ?? await this.token("tls://127.0.0.1:8786", { allowSubmit }));
    const { id, schedulerIdentity } = token;
    const peer: JoinedPeer = {
      kind: "token",
      id,
      token: id,
      issuer: this.issuers.id,
      allowSubmit: token.allowSubmit,
    };
    const { key, request } = await makeRequest(id);
    const signed = await signRequest(
      await loadTlsContext(this.security, "scheduler"),
      peer,
      request,
      lifetimeMs,
    );
    const security = {
      tlsCaFile: token.ca,
      tlsWorkerCert: signed.workerCert,
      tlsWorkerKey: key,
      ...signed.clientCert !== undefined && { tlsClientCert: signed.clientCert, tlsClientKey: key },
      tlsSchedulerIdentity: schedulerIdentity,
    };
    return { id: signed.id, token: id, security };
  }
}

/**
 * The certificates of a Slurm cluster, and a join token for each job. Slurm stores a job's script on a disk
 * that is often shared, and may keep it for years. So a script has only a token, which works once, and no
 * longer than its job lives. The worker makes its own key.
 */

import { toLine } from "../../runtime/processes/messages.ts";
import type { ClusterTokens } from "../../scheduler/join/certificate_requests.ts";
import { type IssuerPairs, makeIssuers } from "../../security/join/issuers.ts";
import { encodeToken, makeToken } from "../../security/join/token.ts";
import { temporaryAuthority } from "../../security/material/temporary_certificates.ts";
import { type Security, temporarySecurity } from "../../security/security.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import type { JobTask } from "./job_task.ts";

/** Issues the tokens of one cluster, and knows which of them are unused. */
export class JobTokens implements ClusterTokens {
  /** The temporary certificates of the cluster and its clients. */
  readonly security: Security;
  readonly #issuers: IssuerPairs;
  /** The tokens that are neither used nor withdrawn, by id: their workers' names and unfetched settings. */
  readonly #unused = new Map<string, { readonly name: string; readonly settings?: string }>();

  private constructor(security: Security, issuers: IssuerPairs) {
    this.security = security;
    this.#issuers = issuers;
  }

  /** Creates a CA and its issuers, in memory. */
  static async make(): Promise<JobTokens> {
    const authority = await temporaryAuthority();
    const issuers = await makeIssuers(authority.cert);
    return new JobTokens(await temporarySecurity(authority), issuers);
  }

  /** The certificates of the scheduler, which also accepts tokens and signs the keys of workers. */
  get schedulerSecurity(): Security {
    const { worker, token } = this.#issuers;
    return {
      ...this.security,
      tlsWorkerIssuerCert: worker.cert,
      tlsWorkerIssuerKey: worker.key,
      tlsTokenIssuerCert: token.cert,
    };
  }

  /** Returns the token with which the worker `name` fetches `task`, and joins at `address`. */
  async issue(name: string, address: string, task: JobTask): Promise<string> {
    const { tlsCaFile: ca = "", tlsSchedulerCert = "" } = this.security;
    const token = await makeToken({
      issuer: this.#issuers.token,
      address,
      scheduler: parseCertificate(tlsSchedulerCert),
      ca,
      ttlMs: Infinity, // a job may wait without a limit
      allowSubmit: true, // as on the workers of the other clusters
    });
    this.#unused.set(token.id, { name, settings: toLine(task) });
    return encodeToken(token);
  }

  /** Makes the token of the worker `name` worthless. If the worker has joined, it stays. */
  withdraw(name: string): void {
    for (const [id, worker] of this.#unused) if (worker.name === name) this.#unused.delete(id);
  }

  takeSettings(id: string): string | undefined {
    const worker = this.#unused.get(id);
    if (worker !== undefined) this.#unused.set(id, { name: worker.name });
    return worker?.settings;
  }

  redeem(id: string): boolean {
    return this.#unused.delete(id);
  }
}

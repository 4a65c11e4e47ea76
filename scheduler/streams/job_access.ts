/**
 * Decides what the program of a detached job may do. Its connections have its worker's certificate, and a
 * ticket that the worker has written into their handshake. They count as the submitter's, with `submit`
 * access, while the job runs (`docs/operations/security.md`).
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { JobId } from "../../protocol/messages/monitoring/jobs.ts";
import type { JobTicket } from "../../protocol/messages/requests/detached_jobs.ts";
import { covers, type Grant } from "../../protocol/messages/types/access_grant.ts";
import { type Access, mayUse } from "../../protocol/messages/types/operation_table.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import type { ProgramAccess, Submitter } from "../state/model/jobs/detached_job.ts";
import type { StoredFacts } from "../state/model/journal_facts.ts";
import { proofOf } from "./authorization.ts";
import { detachedIdentity } from "../state/model/ownership.ts";

const OF_PROGRAMS: Grant = { role: "client", access: "submit" };

/** The programs that may connect. */
export class JobAccess {
  readonly #context: TlsContext | undefined;
  readonly #comms: () => Iterable<Comm>;
  readonly #programs = new Map<JobId, ProgramAccess>();
  /** The connections whose tickets were accepted. They no longer show the worker's certificate. */
  readonly #admitted = new WeakSet<Comm>();

  /** @param comms Returns the connections that the scheduler has accepted. */
  constructor(context: TlsContext | undefined, facts: StoredFacts, comms: () => Iterable<Comm>) {
    this.#context = context;
    this.#comms = comms;
    for (const { id: [job], value: { access } } of facts.of("detached-job")) {
      if (access !== null) this.allow(job as JobId, access);
    }
  }

  /** Returns the certificate of a connection's peer, with its chain; null without TLS. */
  submitterOf({ tls }: Comm): Submitter | null {
    if (tls === undefined) return null;
    const { name, identity, subject, issuer, fingerprint256 } = tls.peer;
    const chain = this.#context?.connections.chainOf(tls.peer) ?? [];
    return { name, identity, subject, issuer, fingerprint256, chain };
  }

  /** Lets the program of a job connect. */
  allow(job: JobId, access: ProgramAccess): void {
    this.#programs.set(job, access);
  }

  /** Closes the connections of a job's program, and refuses new ones. */
  end(job: JobId): void {
    this.#programs.delete(job);
    for (const comm of [...this.#comms()]) if (comm.peerInfo.javascript?.job?.id === job) comm.abort();
  }

  /**
   * Returns why a connection with a ticket may not use an operation; undefined if it may. From then on, the
   * connection has the submitter's name.
   */
  refusal(ticket: JobTicket, op: string, access: Access, comm: Comm): string | undefined {
    const program = this.#programs.get(ticket.id);
    if (program === undefined || !this.#admit(comm, ticket, program)) {
      return "this connection belongs to a detached job that is not running on its worker";
    }
    // Otherwise a program could keep its submitter's rights after its job has been cancelled.
    if (op === "submit_job") return "a detached job can't submit another";
    if (op === "cancel_job") return "a detached job can't cancel jobs";
    return mayUse(access, OF_PROGRAMS) ? undefined : 'a detached job has at most "submit" access';
  }

  #admit(comm: Comm, { id, secret }: JobTicket, { proof, worker, submitter }: ProgramAccess): boolean {
    if (this.#admitted.has(comm)) return true;
    if (proofOf(secret) !== proof || (comm.tls?.peer.identity ?? null) !== worker) return false;
    this.#admitted.add(comm);
    if (submitter !== null) {
      const { chain: _, ...peer } = submitter;
      // Not the submitter's identity, or the worker could plant tasks that the submitter would `replay`.
      comm.actAs?.({ ...peer, identity: detachedIdentity(id), grant: OF_PROGRAMS });
    }
    return true;
  }

  /** Whether a certificate may still submit. As for open connections, its expiry is ignored. */
  trusts(submitter: Submitter | null): boolean {
    if (this.#context === undefined || submitter === null) return true;
    const verdict = this.#context.trust.keep(submitter.chain.map((der) => parseCertificate(der)));
    return !("kind" in verdict) && covers(verdict.grant ?? OF_PROGRAMS, OF_PROGRAMS);
  }

  /** Returns the running jobs whose submitters may no longer submit. */
  untrusted(): JobId[] {
    return [...this.#programs].filter(([, { submitter }]) => !this.trusts(submitter)).map(([job]) => job);
  }
}

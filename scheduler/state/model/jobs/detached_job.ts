/** What the scheduler keeps about the program of a detached job, and the requests that concern it. */

import type { JobId } from "../../../../protocol/messages/monitoring/jobs.ts";
import type { Address } from "../../../../protocol/messages/types/field_validators.ts";
import type { JobOwner } from "./job.ts";
import type { Keeping, KeptCallRequest } from "./kept_call.ts";

/** The certificate that submitted a job. All of this is public. */
export interface Submitter extends JobOwner {
  /** Distinguished name. */
  readonly subject: string;
  /** Distinguished name of the issuer. */
  readonly issuer: string;
  /** SHA-256 of the certificate. */
  readonly fingerprint256: string;
  /** The certificate and its intermediates, in DER, to check them for revocation. */
  readonly chain: readonly Uint8Array[];
}

/** Who may connect as the program of a job, and with whose rights. */
export interface ProgramAccess {
  /** SHA-256 of the secret in the job's ticket. */
  readonly proof: string;
  /** Identity in the certificate of the job's worker; null without TLS. */
  readonly worker: string | null;
  /** Null without TLS. */
  readonly submitter: Submitter | null;
}

/** The journal's fact about a detached job. */
export interface DetachedJobFact {
  /** Identifies the request that submitted the job. */
  readonly submission: string;
  /** Null once the program has ended. */
  readonly access: ProgramAccess | null;
}

/** The reply to `place_job`: the job of an earlier submission, or else the workers to try, best first. */
export type JobPlacement = { readonly known: JobId } | { readonly workers: readonly Address[] };

/**
 * A request of the scheduler's shell about a detached job.
 *
 * - `place_job` replies with a {@linkcode JobPlacement}.
 * - `open_job` opens the record, and replies with its id. The reply is null if the worker no longer takes
 *   jobs, or the submission already has a job.
 * - `abandon_job` ends a job as lost, because its program may not have started.
 */
export type DetachedJobRequest =
  | { readonly op: "place_job"; readonly submission: string }
  | {
    readonly op: "open_job";
    readonly submission: string;
    readonly name: string;
    readonly worker: Address;
    readonly access: ProgramAccess;
    readonly keeping?: Keeping | null;
  }
  | KeptCallRequest
  | { readonly op: "abandon_job"; readonly job: JobId; readonly reason: string };

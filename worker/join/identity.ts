/** A joined worker's identity as plain data, which a nanny sends to its worker and a directory stores. */

import type { Joined } from "../../protocol/messages/requests/joining.ts";
import { isRecord, isString } from "../../protocol/messages/types/field_validators.ts";
import { idIn } from "../../security/join_ids.ts";
import { certificatesOf, sourceOf } from "../../security/material/pem.ts";

/** Where a cluster's scheduler is, and how it is recognized. */
export interface ClusterContact {
  /** The scheduler's address. */
  readonly address: string;
  /** The identity that the scheduler's certificate must have. */
  readonly schedulerIdentity: string;
  /** The trusted CAs, PEM. */
  readonly ca: string;
}

/** Everything that a joined worker needs to connect. It has a private key, so it must never be logged. */
export interface WorkerIdentity extends ClusterContact {
  /** The worker's private key, PEM. */
  readonly key: string;
  /** The worker's certificate followed by its issuer's, PEM. */
  readonly workerCert: string;
  /** The same for the clients of its tasks; null unless its token allows them to submit. */
  readonly clientCert: string | null;
}

/** Returns the identity that results from the scheduler's `reply` to a request for `key`. */
export function identityFrom(contact: ClusterContact, key: string, reply: Joined): WorkerIdentity {
  return {
    address: contact.address,
    schedulerIdentity: contact.schedulerIdentity,
    ca: reply.trust.ca ?? contact.ca,
    key,
    workerCert: reply.certificates.worker,
    clientCert: reply.certificates.client,
  };
}

/**
 * Returns the id of the issuer that signed `identity`, which tells clusters apart.
 *
 * @throws {SecurityError} If its certificates are damaged.
 */
export function issuerOf({ workerCert }: WorkerIdentity): string | undefined {
  const [, issuer] = certificatesOf(sourceOf("its certificate", workerCert));
  return issuer && idIn(issuer, "worker-issuer");
}

/** Whether `value` has the fields of an identity. PEM text has line breaks, so none of them is a path. */
export function isIdentity(value: unknown): value is WorkerIdentity {
  if (!isRecord(value)) return false;
  const { address, schedulerIdentity, ca, key, workerCert, clientCert } = value;
  const pems = [ca, key, workerCert, ...clientCert === null ? [] : [clientCert]];
  return isString(address) && isString(schedulerIdentity) &&
    pems.every((text) => isString(text) && text.includes("\n"));
}

/**
 * Describes why results could not be fetched from a worker. The message names both ends, because it is
 * forwarded to the clients that wait for the results.
 */

import { CommAuthError, CommTimeoutError } from "../core/errors.ts";
import { messageOf } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { GatherFailureInfo } from "../../protocol/messages/requests/data_transfer.ts";
import { SecurityError } from "../../security/material/errors.ts";
import { TlsRefusedError } from "../../security/tls_errors.ts";

/**
 * Describes the error of a request for results.
 *
 * @param reader The peer that sent the request, such as `worker tls://10.0.0.7:9000`.
 * @param worker The worker that holds the results.
 */
export function gatherFault(reader: string, worker: Address, error: unknown): GatherFailureInfo {
  const message = messageOf(error);
  if (error instanceof CommAuthError) return { reason: refusal(reader, worker, error), isFinal: true };
  if (error instanceof CommTimeoutError || error instanceof SecurityError) {
    return { reason: `${reader} can't reach worker ${worker}: ${message}`, isFinal: true };
  }
  return { reason: `${reader} can't fetch from worker ${worker}: ${message}`, isFinal: false };
}

function refusal(reader: string, worker: Address, { cause, message }: CommAuthError): string {
  if (!(cause instanceof TlsRefusedError)) return `worker ${worker} seems to refuse ${reader}: ${message}`;
  return cause.side === "here"
    ? `${reader} refuses worker ${worker}'s certificate: ${cause.message}`
    : `worker ${worker} refuses ${reader}'s certificate: ${cause.message}`;
}

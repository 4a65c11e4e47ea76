/** The error for a request whose remote handler failed. */

import { DistributedError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { RemoteErrorInfo } from "../../protocol/values/errors/remote_error.ts";
import { isTransientFailure } from "../core/errors.ts";

/**
 * A request failed on the peer, which replied with the error.
 *
 * ```ts
 * import { Client, RpcError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * try {
 *   console.log((await client.schedulerInfo()).type); // Scheduler
 * } catch (error) {
 *   if (!(error instanceof RpcError)) throw error;
 *   console.error(`${error.op} failed at ${error.address}: ${error.remote.message}`);
 * }
 * ```
 */
export class RpcError extends DistributedError {
  /** Address of the peer that received the request. */
  readonly address: Address;
  /** Name of the operation. */
  readonly op: string;
  /** The error that the peer reported. */
  readonly remote: RemoteErrorInfo;

  /** Creates the error. For internal use. */
  constructor(address: Address, op: string, remote: RemoteErrorInfo, options?: ErrorOptions) {
    super("RPC_ERROR", `"${op}" failed at "${address}": ${remote.name}: ${remote.message}`, options);
    this.address = address;
    this.op = op;
    this.remote = remote;
  }
}

/**
 * Whether a request failed because the scheduler is closing or unreachable, so that a later one may succeed.
 */
export function isOutage(error: unknown): boolean {
  if (error instanceof RpcError) return error.remote.fields?.["code"] === "SCHEDULER_CLOSING";
  return isTransientFailure(error);
}

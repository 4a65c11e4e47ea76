/** Connection errors. Match on `code` or the class; messages may change. */

import { DistributedError, TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";

/**
 * An address can't be parsed, or has a scheme that this package does not support.
 *
 * ```ts
 * import { AddressError, Client } from "jsr:@dask/distributed";
 *
 * const error = await Client.connect("http://127.0.0.1:8786").catch((reason: unknown) => reason);
 * console.log(error instanceof AddressError && error.address); // http://127.0.0.1:8786
 * ```
 */
export class AddressError extends DistributedError {
  /** The invalid address. */
  readonly address: string;

  /** Creates the error. For internal use. */
  constructor(address: string, message: string, options?: ErrorOptions) {
    super("BAD_ADDRESS", message, options);
    this.address = address;
  }
}

/**
 * A connection is closed: one side closed it, or it failed.
 *
 * ```ts
 * import { Client, CommClosed, Scheduler } from "jsr:@dask/distributed";
 *
 * const scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
 * await using client = await Client.connect(scheduler.address);
 * await scheduler.close();
 * const error = await client.schedulerInfo().catch((reason: unknown) => reason);
 * console.log(error instanceof CommClosed && error.address === client.schedulerAddress); // true
 * ```
 */
export class CommClosed extends DistributedError {
  /** Address of the peer. */
  readonly address: Address;

  /** Creates the error. For internal use. */
  constructor(address: Address, message: string, options?: ErrorOptions) {
    super("COMM_CLOSED", message, options);
    this.address = address;
  }
}

/**
 * One end refused the other's identity, such as its certificate. Retrying does not help.
 *
 * ```ts
 * import { Client, CommAuthError, Scheduler, Security } from "jsr:@dask/distributed";
 *
 * const [security, other] = [await Security.temporary(), await Security.temporary()];
 * await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
 * const client = Client.connect(scheduler.address, { security: other });
 * const error = await client.catch((reason: unknown) => reason);
 * console.log(error instanceof CommAuthError && error.code); // COMM_AUTH
 * ```
 */
export class CommAuthError extends CommClosed {
  /** `"COMM_AUTH"`. */
  override readonly code: string = "COMM_AUTH";
}

/**
 * No connection was established within the timeout, or the peer did not respond to a request in time. `cause`
 * is the error of the last connection attempt.
 *
 * ```ts
 * import { Client, CommTimeoutError } from "jsr:@dask/distributed";
 *
 * const options = { timeout: 200 }; // milliseconds
 * const error = await Client.connect("tcp://127.0.0.1:1", options).catch((reason: unknown) => reason);
 * console.log(error instanceof CommTimeoutError && error.address); // tcp://127.0.0.1:1
 * ```
 */
export class CommTimeoutError extends TimeoutError {
  /** Address of the peer. */
  readonly address: Address;

  /** Creates the error. For internal use. */
  constructor(address: Address, message: string, options?: ErrorOptions) {
    super(message, options);
    this.address = address;
  }
}

/** Whether `error` is a connection failure or timeout, so that a retry or another peer may succeed. */
export function isConnectionFailure(error: unknown): error is CommClosed | CommTimeoutError {
  return error instanceof CommClosed || error instanceof CommTimeoutError;
}

/** Whether an error is a connection failure that another attempt may avoid, so not a refused certificate. */
export function isTransientFailure(error: unknown): boolean {
  return isConnectionFailure(error) && !(error instanceof CommAuthError);
}

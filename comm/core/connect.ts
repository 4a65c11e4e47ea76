/** Connects to an address, with retries, and returns a {@linkcode Comm}. */

import { parseTimedelta } from "../../internal/units.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { normalizeAddress, parseAddress } from "./address.ts";
import type { Comm } from "./comm.ts";
import { dialling, type DialOptions } from "./dial.ts";
import { connectInproc } from "./inproc.ts";
import { checkEncryption } from "./connection_options.ts";
import { withRetries } from "./retry.ts";

/** Dask's `distributed.comm.timeouts.connect`. */
export const CONNECT_TIMEOUT = "30s";

/** Options of a connection. */
export interface ConnectOptions extends DialOptions {
  /** Maximum number of attempts. Default: as many as fit into the timeout. */
  readonly tries?: number | undefined;
  /** Cancels the attempt; the promise rejects with its reason. */
  readonly signal?: AbortSignal | undefined;
  /** Replaces the system clock in tests. */
  readonly clock?: Clock | undefined;
  /** Replaces the random source for back-off jitter in tests. */
  readonly random?: (() => number) | undefined;
  /** Called with the error of each failed attempt. */
  readonly onFailure?: ((error: unknown) => void) | undefined;
}

/**
 * Connects, retrying after failures that may be temporary. Returns a comm whose handshake is complete.
 *
 * @param address Such as `"tls://10.0.0.7:8786"`; the port may be omitted if it is 8786.
 * @throws {AddressError} If the address is invalid.
 * @throws {SecurityError} If the options forbid plain TCP, or have no certificates for TLS.
 * @throws {CommAuthError} If one end refused the other. This is not retried.
 * @throws {CommTimeoutError} If no connection is established within `timeout`.
 */
export async function connect(address: string, options: ConnectOptions = {}): Promise<Comm> {
  const { signal, timeout = CONNECT_TIMEOUT, tries, clock, random, onFailure } = options;
  const parsed = parseAddress(address);
  const peer = normalizeAddress(address);
  checkEncryption("connect to", address, parsed, options);
  signal?.throwIfAborted();
  if (parsed.scheme === "inproc") return connectInproc(peer);
  const timeoutMs = parseTimedelta(timeout, "ms") * 1000;
  const attempt = dialling(peer, parsed, options);
  return await withRetries(peer, attempt, { timeoutMs, tries, signal, clock, random, onFailure });
}

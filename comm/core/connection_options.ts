/**
 * Options that connecting and listening have in common, and the check that encryption is used where it is
 * required.
 */

import type { FrameMemory } from "../../protocol/framing/frames.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import { ContradictionError } from "../../security/material/errors.ts";
import type { ParsedAddress } from "./address.ts";
import type { HandshakeInfo } from "./comm.ts";
import type { FullConnectionLimits } from "./limits/limits.ts";
import type { Comm } from "./comm.ts";
import type { SchedulerRoute } from "./scheduler_route.ts";

/** Retry policy for data requests (`distributed.comm.retry`). */
export interface RequestRetries {
  /** Number of retries after the first attempt. */
  readonly count: number;
  /** Milliseconds before the third attempt; the delay doubles with each further attempt. */
  readonly delayMin: number;
  /** Maximum delay in milliseconds. */
  readonly delayMax: number;
}

/** Options for connecting and listening. */
export interface CommOptions {
  /** Certificates, for `tls://`. */
  readonly context?: TlsContext | undefined;
  /** Whether `tcp://` is refused. Default: the setting of `context`; false without one. */
  readonly requireEncryption?: boolean | undefined;
  /** Role that the dialled peer must have under the `authorization` rules. Default: scheduler or worker. */
  readonly expect?: "scheduler" | "worker" | undefined;
  /** Server name (SNI) for TLS handshakes with a scheduler. Default: the host name in its address, if any. */
  readonly schedulerSni?: string | undefined;
  /** Tracks the scheduler's current IP address. Default: each connection resolves the host name. */
  readonly route?: SchedulerRoute | undefined;
  /** Runs on each connection that a `SchedulerSearch` opens, before its caller gets the connection. */
  readonly onReached?: ((comm: Comm, signal: AbortSignal | undefined) => Promise<void>) | undefined;
  /** Compression that is offered to peers on other hosts. Default: none. */
  readonly compression?: string | null | undefined;
  /** Timeout for connecting: milliseconds, or a string such as `"30s"`, the default. */
  readonly timeout?: number | string | undefined;
  /** Milliseconds without data or heartbeats after which a peer is considered dead. Default: no timeout. */
  readonly silenceTimeout?: number | undefined;
  /** Retry policy for data requests. Default: no retries. */
  readonly retries?: RequestRetries | undefined;
  /** Maximum bytes of a payload frame; larger frames are split. Default: 64 MiB. */
  readonly shardBytes?: number | undefined;
  /** Limits on peers. */
  readonly limits?: Partial<FullConnectionLimits> | undefined;
  /** Allocates the buffers that large payloads are read into. Default: memory that is not shared. */
  readonly memory?: FrameMemory | undefined;
  /** Overrides fields of this side's handshake message. */
  readonly handshake?: Partial<HandshakeInfo> | undefined;
}

/**
 * Checks that the options allow the scheme of an address.
 *
 * @param what `"connect to"` or `"listen on"`, for the error message.
 * @throws {SecurityError} For `tcp://` if encryption is required, and for `tls://` without certificates.
 */
export function checkEncryption(
  what: string,
  address: string,
  { scheme }: ParsedAddress,
  { context, requireEncryption = context?.requireEncryption ?? false }: CommOptions,
): void {
  if (scheme === "tcp" && requireEncryption) {
    throw new ContradictionError(
      `Cannot ${what} "${address}": encryption is required ("requireEncryption"), and tcp:// is plain text; use tls://`,
    );
  }
  if (scheme === "tls" && context === undefined) {
    throw new ContradictionError(
      `Cannot ${what} "${address}": TLS needs certificates, and no security was given ` +
        `("tlsCaFile", and a certificate with its key; as flags: --tls-ca-file, --tls-cert, --tls-key)`,
    );
  }
}

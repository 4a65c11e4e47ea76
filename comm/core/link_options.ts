/**
 * Options that connecting and listening have in common, and the check that encryption is used where it is
 * required.
 *
 * @module
 */

import type { FrameMemory } from "../../protocol/framing/frames.ts";
import type { TlsContext } from "../../security/live/context.ts";
import { ContradictionError } from "../../security/material/errors.ts";
import type { ParsedAddress } from "./address.ts";
import type { HandshakeInfo } from "./comm.ts";
import type { FullLinkLimits } from "./limits/limits.ts";
import type { SchedulerRoute } from "./scheduler_route.ts";

/** How often requests for data are sent again (`distributed.comm.retry`). */
export interface RequestRetries {
  /** Tries after the first one. */
  readonly count: number;
  /** Milliseconds before the third try; the pause doubles with each more. */
  readonly delayMin: number;
  /** Longest pause, in milliseconds. */
  readonly delayMax: number;
}

/** Options of links. */
export interface LinkOptions {
  /** Certificates, for `tls://`. */
  readonly context?: TlsContext | undefined;
  /** Whether `tcp://` is refused. Default: the setting of `context`; false without one. */
  readonly requireEncryption?: boolean | undefined;
  /** What a dialled peer must be by `authorization`, if there is one. Default: scheduler or worker. */
  readonly expect?: "scheduler" | "worker" | undefined;
  /** Name that is sent in the TLS handshake with a scheduler. Default: that in its address, if any. */
  readonly schedulerSni?: string | undefined;
  /** Where the role's stream has reached its scheduler. Default: each link looks up the name. */
  readonly route?: SchedulerRoute | undefined;
  /** Compression that is offered to peers on other hosts. Default: none. */
  readonly compression?: string | null | undefined;
  /** Time-out for connecting: milliseconds, or a text such as `"30s"`, the default. */
  readonly timeout?: number | string | undefined;
  /**
   * Milliseconds without a sign of life after which a peer is given up. Default: it is never, unless the
   * link ends.
   */
  readonly silenceTimeout?: number | undefined;
  /**
   * Whether no other code runs in this role's event loop. Peers that dial it are told, and do not take its
   * silence for work. Default: false.
   */
  readonly isAlone?: boolean | undefined;
  /** How often requests for data are sent again. Default: they are not. */
  readonly retries?: RequestRetries | undefined;
  /** Larger frames of values are cut. Default: 64 MiB. */
  readonly shardBytes?: number | undefined;
  /** Limits on peers. */
  readonly limits?: Partial<FullLinkLimits> | undefined;
  /** Where large values are read to. Default: memory of this thread alone. */
  readonly memory?: FrameMemory | undefined;
  /** Replaces fields of this side's first message. */
  readonly handshake?: Partial<HandshakeInfo> | undefined;
}

/**
 * Checks an address against the options.
 *
 * @param what `"connect to"` or `"listen on"`, for the message.
 * @throws {SecurityError} If the link would be plain and must not be, or would be TLS without certificates.
 */
export function checkLink(
  what: string,
  address: string,
  { scheme }: ParsedAddress,
  { context, requireEncryption = context?.requireEncryption ?? false }: LinkOptions,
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

/**
 * Explains why a scheduler refuses a worker that it has accepted before. The scheduler can't say why: it
 * sends nothing to a peer that fails its checks.
 */

import { SpeaksTlsError } from "../../comm/core/handshake.ts";
import { looksRefused } from "../../comm/core/retry.ts";
import { joinedOf } from "../../security/join_ids.ts";
import { ownFaults, type TlsContext } from "../../security/live/tls_context.ts";
import { TlsRefusedError } from "../../security/tls_errors.ts";
import { certificateName } from "../../security/x509/certificate.ts";

/**
 * Returns the explanation; undefined unless `error` means that the scheduler refuses the worker's
 * certificate.
 */
export function explainRefusal(error: unknown, context: TlsContext | undefined): string | undefined {
  if (context === undefined || !isRefusedByPeer(error)) return undefined;
  const remedy = joinedOf(context.chain) === undefined ? "certificate" : "token";
  return `the scheduler refuses this worker: ${reasonOf(context)}. Give the worker a new ${remedy}`;
}

/** Whether a dial failed because the peer refuses this side's certificate, or seems to. */
export function isRefusedByPeer(error: unknown): boolean {
  if (!(error instanceof Error) || !looksRefused(error)) return false;
  const { cause } = error;
  return !(cause instanceof SpeaksTlsError || (cause instanceof TlsRefusedError && cause.side === "here"));
}

/** Judges the worker's certificate by its own settings, which usually equal the scheduler's. */
function reasonOf({ chain, certificate, trust }: TlsContext): string {
  const [fault] = ownFaults(chain, "worker", trust.anchors(), new Date());
  if (fault !== undefined) return `its ${fault}`;
  const verdict = trust.keep(chain);
  if ("kind" in verdict) return verdict.reason;
  return `its certificate "${
    certificateName(certificate)
  }" is most likely revoked, unless the scheduler's CA or ` +
    "authorization rules have changed; the scheduler's log has the reason";
}

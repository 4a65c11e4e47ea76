/**
 * Keeps Python workers out while a joined worker's certificate below the cluster's CA may be valid. Python
 * gives such a certificate full access, even after a revocation.
 *
 * Only 0.3 signed them, and it kept no list. So the evidence is a worker that has or had one, a journal of
 * 0.3 with joined workers or revocations, or revoked ids beside an issuer of 0.3.
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { JoinedPeer } from "../../protocol/messages/types/access_grant.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { joinIdKind } from "../../security/join_ids.ts";
import { TlsContext } from "../../security/live/tls_context.ts";
import { fingerprint256 } from "../../security/x509/certificate.ts";
import type { Driver } from "../driver/driver.ts";
import type { StoredFacts } from "../state/model/journal_facts.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

const logger = getLogger("distributed.scheduler");

/** What {@linkcode CertificatesBelowCa} needs from its scheduler. */
export interface BelowCaHost {
  readonly context: TlsContext;
  readonly state: SchedulerView;
  readonly driver: Driver;
  readonly clock: Clock;
}

/** What a scheduler knows of joined workers' certificates below its CAs. */
export class CertificatesBelowCa {
  readonly #host: BelowCaHost;
  /** When the last one expires, in seconds since the epoch, by the fingerprint of its CA. */
  readonly #until: Record<string, number>;

  /**
   * The context must have all revocations by now.
   *
   * @param lifetimeMs How long a certificate of unknown date is taken to last from now.
   */
  constructor(host: BelowCaHost, facts: StoredFacts, lifetimeMs: number) {
    this.#host = host;
    const [recorded] = facts.of("below-ca");
    this.#until = { ...recorded?.value.until };
    const { issuers } = TlsContext.material(host.context);
    const { entries } = host.context.trust.revocation;
    const wasUsed = facts.of("revoked").length > 0 ||
      facts.of("worker").some(({ value: { owner } }) =>
        joinIdKind(owner?.split("/")[0] ?? "") === "issuer"
      ) ||
      (issuers?.formerCa !== undefined && entries.values().some((one) => joinIdKind(one) !== undefined));
    if (recorded === undefined && wasUsed) this.#extend(host.clock.time() + lifetimeMs / 1000);
  }

  /** Writes what is known to the journal. Later workers and revocations in it are then no evidence. */
  save(): void {
    const value = { until: { ...this.#until } };
    this.#host.driver.handle([{ op: "fact-changed", change: { kind: "below-ca", id: [], value } }]);
  }

  /** Takes note of a joined worker, and closes the Python workers if it has such a certificate. */
  saw({ belowCaUntil }: JoinedPeer): void {
    if (belowCaUntil === undefined || !this.#extend(belowCaUntil)) return;
    this.save();
    const { state, driver } = this.#host;
    const [refusal, workers] = [this.refusal(), state.workers.ofRuntime("python")];
    if (refusal === undefined || workers.length === 0) return;
    logger.error(`Closing the Python workers (${workers.length}). ${refusal}`);
    const removal = { op: "remove-worker", expected: true, stimulusId: "certificate-below-ca" } as const;
    driver.handle(workers.map(({ address }) => ({ ...removal, worker: address })));
  }

  /** Returns why Python workers are refused now; undefined if they are not. */
  refusal(): string | undefined {
    const { context, clock } = this.#host;
    const { issuers } = TlsContext.material(context);
    const { cas, revocation } = context.trust;
    // The key of a revoked issuer has leaked, and signs as long as the CA lasts.
    const leaked = issuers !== undefined && revocation.entries.has(issuers.id) ? issuers.formerCa : undefined;
    const until = Math.max(
      (leaked?.validTo.getTime() ?? 0) / 1000,
      ...cas.map(({ raw }) => this.#until[fingerprint256(raw)] ?? 0),
    );
    if (until < clock.time()) return undefined;
    return "Python workers are not safe in this cluster: workers that joined by token under release 0.3 got " +
      `certificates below its CA, which can run code on Python workers, at the latest until ${
        new Date(until * 1000).toISOString()
      }. Replace the CA with "dask certs FOLDER --force". Or wait until those certificates have expired, ` +
      'replace the issuers with "dask certs FOLDER --issuers --force", and restart the scheduler';
  }

  /** Notes a certificate that lasts until `time`. Returns whether that is later than all known ones. */
  #extend(time: number): boolean {
    const { context } = this.#host;
    const formerCa = TlsContext.material(context).issuers?.formerCa;
    const earlier = (formerCa === undefined ? context.trust.cas : [formerCa])
      .map(({ raw }) => fingerprint256(raw)).filter((ca) => (this.#until[ca] ?? 0) < time);
    for (const ca of earlier) this.#until[ca] = time;
    return earlier.length > 0;
  }
}

/**
 * Finds out how long a joined worker's certificate below the cluster's CA may be valid. Python gives such a
 * certificate full access.
 *
 * Only 0.3 signed them, and it kept no list. So the evidence is a worker that has or had one, a journal of
 * 0.3 with joined workers or revocations, or revoked ids beside an issuer of 0.3.
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { JoinedPeer } from "../../protocol/messages/types/access_grant.ts";
import { joinIdKind } from "../../security/join_ids.ts";
import { TlsContext } from "../../security/live/tls_context.ts";
import { fingerprint256 } from "../../security/x509/certificate.ts";
import type { Driver } from "../driver/driver.ts";
import type { StoredFacts } from "../state/model/journal_facts.ts";

/** Certificates that Python workers would obey, but must not. */
export interface Threat {
  /** A clause that ends with the certificates. */
  readonly what: string;
  /** When the last one expires, in seconds since the epoch; `Infinity` if that is unknown. */
  readonly until: number;
  /** Continues the sentence "Replace the CA". */
  readonly cure: string;
}

/** What {@linkcode CertificatesBelowCa} needs from its scheduler. */
export interface BelowCaHost {
  readonly context: TlsContext;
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

  /** Takes note of a joined worker. Returns whether that has prolonged the threat. */
  saw({ belowCaUntil }: JoinedPeer): boolean {
    if (belowCaUntil === undefined || !this.#extend(belowCaUntil)) return false;
    this.save();
    return true;
  }

  /** Returns the threat of these certificates. It has ended long ago if none is known. */
  threat(): Threat {
    const { context } = this.#host;
    const { issuers } = TlsContext.material(context);
    const { cas, revocation } = context.trust;
    // The key of a revoked issuer has leaked, and signs as long as the CA lasts.
    const leaked = issuers !== undefined && revocation.entries.has(issuers.id) ? issuers.formerCa : undefined;
    const until = Math.max(
      (leaked?.validTo.getTime() ?? 0) / 1000,
      ...cas.map(({ raw }) => this.#until[fingerprint256(raw)] ?? 0),
    );
    return {
      what: "workers that joined by token under release 0.3 got certificates below its CA",
      until,
      cure: ". Or wait until those certificates have expired, replace the issuers with " +
        '"dask certs FOLDER --issuers --force", and restart the scheduler',
    };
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

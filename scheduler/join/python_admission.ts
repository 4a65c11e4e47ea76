/**
 * Keeps Python workers out while a certificate below the cluster's CA may be valid that must not have full
 * access. Python gives that to every such certificate, and checks no revocations.
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { NANNY_OPERATIONS } from "../../protocol/messages/requests/nanny_operations.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { TlsContext } from "../../security/live/tls_context.ts";
import type { StoredFacts } from "../state/model/journal_facts.ts";
import type { PythonRefused } from "../state/model/stimulus.ts";
import { type BelowCaHost, CertificatesBelowCa, type Threat } from "./certificates_below_ca.ts";
import { RevokedCertificates } from "./revoked_certificates.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

const logger = getLogger("distributed.scheduler");

/** What {@linkcode PythonAdmission} needs from its scheduler. */
export interface AdmissionHost extends BelowCaHost {
  readonly state: SchedulerView;
  readonly pool: Pick<ConnectionPool, "call">;
  /** Wakes the graphs that wait for a Python worker. */
  readonly graphs: { workersRefused(): void };
}

/** Decides whether a scheduler with TLS may have Python workers. */
export class PythonAdmission {
  readonly #host: AdmissionHost;
  readonly #joined: CertificatesBelowCa;
  readonly #revoked: RevokedCertificates;
  #refusal: PythonRefused["refusal"] = null;

  /** The arguments are those of {@linkcode CertificatesBelowCa}. */
  constructor(host: AdmissionHost, facts: StoredFacts, lifetimeMs: number) {
    this.#host = host;
    this.#joined = new CertificatesBelowCa(host, facts, lifetimeMs);
    this.#revoked = new RevokedCertificates(host.context);
  }

  /** Applies the rule, now and after each reload. The state machine must have its journal by now. */
  start(): void {
    this.#joined.save();
    this.#apply();
    this.#host.context.onChange(() => this.#apply());
  }

  /** Takes note of a peer's certificate. */
  saw({ tls }: Pick<Comm, "tls">): void {
    if (tls === undefined) return;
    this.#revoked.saw(tls.peer);
    if (tls.peer.joined !== undefined && this.#joined.saw(tls.peer.joined)) this.#apply();
  }

  /** Returns why Python workers are refused now; undefined if they are not. */
  refusal(): string | undefined {
    const refusal = this.#refusal;
    return this.#host.clock.time() > (refusal?.until ?? Infinity) ? undefined : refusal?.reason;
  }

  #apply(): void {
    const { context, clock, state, driver, graphs, pool } = this.#host;
    const threats = TlsContext.record(context).unsafePythonWorkers === true
      ? []
      : [this.#joined.threat(), ...this.#revoked.threats()].filter(({ until }) => until >= clock.time());
    const end = threats.reduce((latest, { until }) => Math.max(latest, until), 0);
    const last = threats.find(({ until }) => until === end);
    const refusal = last === undefined ? null : refusalFor(last);
    if (refusal?.reason === this.#refusal?.reason) return;
    this.#refusal = refusal;
    const workers = refusal === null ? [] : state.workers.ofRuntime("python");
    if (workers.length > 0) {
      logger.error(`Closing the Python workers (${workers.length}). ${refusal?.reason}`);
    }
    // A nanny runs code too, and would stay until its worker has finished its tasks. One may be gone already.
    for (const { nanny } of workers.length > 0 ? state.workers.members("python") : []) {
      if (nanny !== null) {
        pool.call(nanny, NANNY_OPERATIONS.terminate, { timeout: 1, reason: "python-refused" }).catch(
          () => {},
        );
      }
    }
    const removal = { op: "remove-worker", expected: true, stimulusId: "python-refused" } as const;
    driver.handle([
      ...workers.map(({ address }) => ({ ...removal, worker: address })),
      { op: "python-refused", refusal },
    ]);
    if (refusal !== null) graphs.workersRefused();
  }
}

function refusalFor({ what, until, cure }: Threat): NonNullable<PythonRefused["refusal"]> {
  const isKnown = until < Infinity;
  const end = isKnown ? `, at the latest until ${new Date(until * 1000).toISOString()}` : "";
  const reason =
    `Python workers are not safe in this cluster: ${what}, which can read results and run code ` +
    `on Python workers${end}. Replace the CA with "dask certs FOLDER --force"${cure}. To accept the risk, ` +
    'set "distributed.comm.tls.unsafe-python-workers" to true in the scheduler\'s configuration';
  return { reason, until: isKnown ? until : null };
}

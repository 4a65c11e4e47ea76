/** The TLS contexts of a joined worker or of its nanny. They live in memory, and have no files to watch. */

import type { CommOptions } from "../../comm/core/connection_options.ts";
import { commSettings, withConfigured } from "../../comm/core/options_from_config.ts";
import { SchedulerRoute } from "../../comm/core/scheduler_route.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { ClusterTrust } from "../../protocol/messages/requests/joining.ts";
import { configOf } from "../../runtime/config/load.ts";
import { joinedOf } from "../../security/join_ids.ts";
import { loadTlsContext, type TlsContext } from "../../security/live/tls_context.ts";
import { ContradictionError, SecurityError } from "../../security/material/errors.ts";
import type { TlsRole } from "../../security/roles.ts";
import type { Security } from "../../security/security.ts";
import type { WorkerOptions } from "../driver/options.ts";
import type { WorkerIdentity } from "./identity.ts";

/** The options that affect a joined worker's connections. */
export type ConnectionChoices = Pick<WorkerOptions, "config" | "security" | "schedulerSni">;

/** The fields of `Security` that neither add trust nor say who the worker is. */
const LOCAL_FIELDS: readonly string[] = [
  "tlsCiphers",
  "tlsMinVersion",
  "tlsMaxVersion",
  "tlsRevoked",
  "extraConnArgs",
];

/**
 * Returns the TLS options that a joined worker takes from `security` and the settings. Its own revoked
 * entries apply in addition to the scheduler's, and configured rules apply if the scheduler has none.
 * Configured CAs and certificates are ignored: they may belong to another cluster, or give tasks a user's
 * rights.
 *
 * @throws {ContradictionError} If `security` has any other field, or the settings name a revocation list.
 */
export function localSecurity({ security, config }: ConnectionChoices): Security {
  const refusal = (name: string) =>
    new ContradictionError(
      `"${name}" can't be used by a worker that joins by token, which always uses TLS and gets its ` +
        "certificates, rules and revocations from the scheduler: leave it out",
    );
  for (const [field, value] of Object.entries(security ?? {})) {
    const isImplied = value === undefined || (field === "requireEncryption" && value === true);
    if (!isImplied && !LOCAL_FIELDS.includes(field)) throw refusal(field);
  }
  const all = withConfigured(security, configOf(config));
  if (all.tlsCrlFile !== undefined) throw refusal("distributed.comm.tls.crl-file");
  const kept = [...LOCAL_FIELDS, "authorization"];
  return Object.fromEntries(Object.entries(all).filter(([field]) => kept.includes(field)));
}

/** Returns the options for connections of `role` with `context`. */
export function commOptionsWith(
  context: TlsContext,
  role: TlsRole,
  { config, schedulerSni }: ConnectionChoices,
): CommOptions & { readonly context: TlsContext } {
  return { ...commSettings(role, configOf(config)), context, requireEncryption: true, schedulerSni };
}

type JoinedOptions = ReturnType<typeof commOptionsWith>;

/** Holds a joined worker's current identity, and the connection options that present it. */
export class JoinedCredentials {
  /** The worker's id, which stays the same across renewals. */
  readonly id: string;
  /** Options for the worker's own connections. */
  readonly commOptions: JoinedOptions;
  /** Called after each renewal. */
  onRenewed: (identity: WorkerIdentity) => void = () => {};
  readonly #ofTasks: JoinedOptions | undefined;
  #identity: WorkerIdentity;

  private constructor(identity: WorkerIdentity, own: JoinedOptions, ofTasks: JoinedOptions | undefined) {
    const joined = joinedOf(own.context.chain);
    if (joined?.kind !== "worker") throw new SecurityError("the certificate is not that of a joined worker");
    const route = new SchedulerRoute();
    this.id = joined.id;
    this.#identity = identity;
    this.commOptions = { ...own, route };
    this.#ofTasks = ofTasks && { ...ofTasks, route };
  }

  /**
   * Loads `identity`. The caller must pass the scheduler's rules to `receive` before it accepts connections.
   *
   * @throws {SecurityError} If a certificate or the key is invalid, or has expired.
   */
  static async load(identity: WorkerIdentity, choices: ConnectionChoices): Promise<JoinedCredentials> {
    const { ca, schedulerIdentity, key, workerCert, clientCert } = identity;
    const common = { ...localSecurity(choices), tlsCaFile: ca, tlsSchedulerIdentity: schedulerIdentity };
    const load = async (role: TlsRole, pair: Security) =>
      commOptionsWith(await loadTlsContext({ ...common, ...pair }, role), role, choices);
    return new JoinedCredentials(
      identity,
      await load("worker", { tlsWorkerCert: workerCert, tlsWorkerKey: key }),
      clientCert === null
        ? undefined
        : await load("client", { tlsClientCert: clientCert, tlsClientKey: key }),
    );
  }

  /** The current identity, with its private key. */
  get identity(): WorkerIdentity {
    return this.#identity;
  }

  /**
   * Returns the options for connections that tasks open.
   *
   * @throws {SecurityError} If the worker's token does not allow any.
   */
  taskOptions(): CommOptions {
    if (this.#ofTasks !== undefined) return this.#ofTasks;
    throw new SecurityError(
      "Tasks on this worker may not submit tasks or call actors, because its token does not allow that. " +
        'Start the worker with a token from "dask token --allow-submit"',
    );
  }

  /** Presents renewed certificates on new connections. Open connections are not affected. */
  renew(identity: WorkerIdentity): void {
    const { key, workerCert, clientCert } = identity;
    this.commOptions.context.replaceCertificate({ cert: workerCert, key });
    if (clientCert !== null) this.#ofTasks?.context.replaceCertificate({ cert: clientCert, key });
    this.#identity = identity;
    this.onRenewed(identity);
  }

  /** Applies the scheduler's CAs, rules and revocations, and closes the connections that they forbid. */
  receive(trust: ClusterTrust): void {
    this.commOptions.context.receive(trust);
    this.#ofTasks?.context.receive(trust);
  }

  /**
   * Stands in for a reload, for which there are no files.
   *
   * @throws {SecurityError} If `security` is given.
   */
  reload(security: Security | undefined): void {
    if (security === undefined) return;
    throw new SecurityError("The security of a joined worker can't be replaced: it comes from the scheduler");
  }

  /** The error, with code `CERTIFICATE_REVOKED`, that ends a revoked worker; otherwise undefined. */
  get revocation(): DistributedError | undefined {
    const { trust, chain } = this.commOptions.context;
    const verdict = trust.keep(chain);
    if (!("kind" in verdict) || verdict.kind !== "revoked") return undefined;
    return new DistributedError(
      "CERTIFICATE_REVOKED",
      `The scheduler has revoked this worker: ${verdict.reason}. To join again, it needs a new token`,
    );
  }
}

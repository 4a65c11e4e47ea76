/**
 * Types that describe a cluster to peers, tools and users: identities of schedulers and workers, metrics,
 * explanations of waiting tasks, certificates and connections.
 */

import type { Address, Key, WorkerStatus } from "../types/field_validators.ts";
import type { Grant, JoinedPeer } from "../types/access_grant.ts";

/** Versions of the host and of packages; the maps can be empty. */
export interface Versions {
  /** Operating system and runtime. */
  readonly host: Readonly<Record<string, string | null>>;
  /** Versions by package name. */
  readonly packages: Readonly<Record<string, string | null>>;
}

/** The metrics that a worker sends with each heartbeat. Only those that the scheduler uses are listed. */
export interface WorkerMetrics {
  /** Network bandwidth in bytes per second: overall, by peer worker, and by type of result. */
  readonly bandwidth: {
    readonly total: number;
    readonly workers: Readonly<Record<string, unknown>>;
    readonly types: Readonly<Record<string, unknown>>;
  };
  /**
   * Measurements since the last heartbeat, by name or by labels
   * (`protocol/messages/monitoring/performance_metrics.ts`).
   */
  readonly digests_total_since_heartbeat:
    | Readonly<Record<string, number>>
    | ReadonlyMap<readonly string[], number>;
  /** Resident bytes of the process. */
  readonly memory: number;
  /** Bytes of results held. */
  readonly managed_bytes: number;
  /** Bytes of spilled results: their size in memory, and on disk. */
  readonly spilled_bytes: { readonly memory: number; readonly disk: number };
  /** Number of tasks by state. */
  readonly task_counts: Readonly<Record<string, number>>;
  /** Time of the measurement, in seconds since the epoch. */
  readonly time: number;
  /** Processor use in percent, 100 per core. */
  readonly cpu: number;
  /**
   * Not in Dask: for each cancelled task that still runs and occupies a thread, the seconds since it was
   * cancelled. The scheduler does not count those threads as available. Absent if there are no such tasks.
   */
  readonly held_threads?: Readonly<Record<string, number>>;
  /** Not in Dask: number of task runs that failed since the worker registered, including retried ones. */
  readonly failed_runs?: number;
  /** Not in Dask: whole days until the worker's certificate expires; absent without TLS. */
  readonly certificate_days_left?: number;
}

/** A worker in {@linkcode SchedulerIdentity}. */
export interface WorkerIdentity {
  /** Always `"Worker"`. */
  readonly type: "Worker";
  /** Name of the worker. */
  readonly id: string;
  /** Host part of the worker's address. */
  readonly host: string;
  /** Name of the worker. */
  readonly name: string;
  /** Number of tasks that the worker runs at once. */
  readonly nthreads: number;
  /** Memory limit in bytes; null for no limit. */
  readonly memory_limit: number | null;
  /** When the scheduler last heard from the worker, in seconds since the epoch. */
  readonly last_seen: number;
  /** Status of the worker. */
  readonly status: WorkerStatus;
  /** Abstract resources. */
  readonly resources: Readonly<Record<string, number>>;
  /** Directory that the worker spills to. */
  readonly local_directory: string;
  /** Ports of HTTP services. */
  readonly services: Readonly<Record<string, number>>;
  /** Address of the worker's nanny, if any. */
  readonly nanny: Address | null;
  /** Not in Dask: when the worker's certificate expires, in seconds since the epoch; absent without TLS. */
  readonly certificate_expiry?: number;
  /** Not in Dask: true if the worker hosts or is creating an actor; otherwise absent. */
  readonly has_actors?: boolean;
  /** Not in Dask: true while it runs the program of a detached job. */
  readonly has_jobs?: boolean;
  /** Metrics from the latest heartbeat. */
  readonly metrics: WorkerMetrics;
}

/** A scheduler's response to `identity`. */
export interface SchedulerIdentity {
  /** Always `"Scheduler"`. */
  readonly type: "Scheduler";
  /** `Scheduler-<uuid>`. */
  readonly id: string;
  /** Contact address. */
  readonly address: Address;
  /** Ports of HTTP services. */
  readonly services: Readonly<Record<string, number>>;
  /** When the scheduler started, in seconds since the epoch. */
  readonly started: number;
  /** Number of workers. */
  readonly n_workers: number;
  /** Number of tasks that all workers together run at once. */
  readonly total_threads: number;
  /** Sum of the workers' memory limits, in bytes. */
  readonly total_memory: number;
  /** Workers by address, at most the number that was requested. */
  readonly workers: Readonly<Record<string, WorkerIdentity>>;
  /** Not in Dask: URL of the dashboard; absent if there is none. */
  readonly dashboard_link?: string;
  /** Not in Dask: work that waits because no worker can run it; absent if there is none. */
  readonly waiting?: readonly WaitingFacts[];
  /** Not in Dask: the certificates in use, and counts of refused peers and requests. Absent without TLS. */
  readonly security?: SecurityFacts;
}

/** The state of a task, and the reason for it. */
export interface TaskReason {
  /** Key of the task. */
  readonly key: Key;
  /** State of the task, such as `"queued"`; null if the scheduler does not know the task. */
  readonly state: string | null;
  /** The reason, as a clause: `"there is no Python worker"`. */
  readonly reason: string;
}

/** Why a task does not run. */
export interface TaskExplanation extends TaskReason {
  /** Up to ten root causes: tasks that this one transitively waits for, and that wait for no other task. */
  readonly blockers: readonly TaskReason[];
  /** If the task is ready: why each worker can't run it, by address, for at most 100 workers. */
  readonly workers: Readonly<Record<Address, string>>;
}

/** The tasks and graphs that wait for the same kind of worker. */
export interface WaitingFacts {
  /** Why they wait, as a clause: `"there is no Python worker"`. */
  readonly reason: string;
  /** Number of tasks, counted up to 10,000. */
  readonly tasks: number;
  /** Number of graphs from Python clients that are not yet materialized into tasks. */
  readonly graphs: number;
}

/** A worker's response to `identity`. */
export interface WorkerOwnIdentity {
  /** Always `"Worker"`. */
  readonly type: "Worker";
  /** Name of the worker. */
  readonly id: string;
  /** Address of the worker's scheduler. */
  readonly scheduler: Address;
  /** Number of tasks that the worker runs at once. */
  readonly nthreads: number;
  /** Memory limit in bytes; null for no limit. */
  readonly memory_limit: number | null;
  /** Not in Dask: cancelled tasks that still occupy threads; see {@linkcode WorkerMetrics.held_threads}. */
  readonly held_threads?: Readonly<Record<string, number>>;
  /** Not in Dask: the certificates in use, and counts of refused peers and requests. Absent without TLS. */
  readonly security?: SecurityFacts;
}

/**
 * Not in Dask: a server's own certificate, the certificates of its peers, and counts of the connections and
 * requests that it refused. Part of the response to `identity`.
 */
export interface SecurityFacts {
  /** The server's own certificate. */
  readonly certificate: CertificateFacts;
  /** Trusted CAs. */
  readonly ca: readonly CertificateFacts[];
  /** The issuers of joined workers and of tokens; only on a scheduler that lets workers join. */
  readonly issuers?: { readonly worker: CertificateFacts; readonly token: CertificateFacts };
  /** The distinct certificates of the peers on open connections, without those of joined workers. */
  readonly peers: readonly CertificateFacts[];
  /** For each issuer of a certificate revocation list, the days until its next list is due. */
  readonly crl_days_left: Readonly<Record<string, number>>;
  /** Numbers of connections and requests that were refused since the server started. */
  readonly refused: RefusalCounts;
  /** Number of times that certificates, keys or revocation lists were reloaded. */
  readonly reloads: number;
}

/** A summary of a certificate. */
export interface CertificateFacts {
  /**
   * Name of the certificate in logs. It is `subject` if that has a common name; otherwise a URI or DNS name
   * of the certificate, or its fingerprint.
   */
  readonly name: string;
  /** Distinguished name; may be empty. */
  readonly subject: string;
  /** SHA-256, upper-case hexadecimal with colons. */
  readonly fingerprint256: string;
  /** When the certificate expires. */
  readonly valid_to: string;
  /** Whole days until the certificate expires; negative afterwards. */
  readonly days_left: number;
  /** Set for the certificate of a joined worker, which renews it without help. */
  readonly auto_renewed?: true;
}

/** A connection or request that a server refused. */
export interface RefusedPeer {
  /** Time in seconds since the epoch. */
  readonly time: number;
  /** The peer's host and port. */
  readonly address: string;
  /** Why it was refused, with the name in its certificate if it showed one. */
  readonly reason: string;
}

/** Numbers of connections and requests that a server refused, by reason. */
export interface RefusalCounts {
  /**
   * Connections refused in the TLS handshake or by TLS policy: the certificate is missing, expired or from an
   * untrusted CA, or the TLS version or cipher is not allowed.
   */
  readonly handshake: number;
  /** Connections refused because the peer's certificate is revoked. */
  readonly revoked: number;
  /**
   * Connections refused because the certificate matches no authorization rule, or is for a different role.
   */
  readonly unauthorized: number;
  /** Requests refused because the peer is not authorized for the requested operation. */
  readonly operation: number;
  /** Open connections that were closed because their peer is no longer trusted. */
  readonly ended: number;
  /** Connections that were closed before their handshake, because a connection limit was reached. */
  readonly kept_out: number;
}

/** One open connection of a scheduler, worker or client. */
export interface ConnectionInfo {
  /** Address of the peer: the dialled address, or the peer's ephemeral address for an accepted connection. */
  readonly peer: Address;
  /** Whether this side opened the connection. */
  readonly dialled: boolean;
  /** TLS details; absent for other schemes. */
  readonly tls?: {
    /** `"TLSv1.2"` or `"TLSv1.3"`. */
    readonly protocol: string;
    /** OpenSSL's name of the negotiated suite. */
    readonly cipher: string;
    /**
     * The peer's certificate: name, subject, issuer, SHA-256 fingerprint, an identity that is stable across
     * renewals, serial number, expiry, and the role and access that it grants.
     */
    readonly peer: {
      readonly name: string;
      readonly subject: string;
      readonly issuer: string;
      readonly fingerprint256: string;
      readonly identity: string;
      readonly serial?: string;
      readonly validTo?: string;
      readonly grant?: Grant;
      readonly joined?: JoinedPeer;
    };
  };
}

/**
 * A worker's TLS credentials. They outlive each registration, so that certificates are also refreshed while
 * the worker reconnects.
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import { SchedulerRoute } from "../../comm/core/scheduler_route.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { isOutage, RpcError } from "../../comm/rpc/errors.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { DistributedError } from "../../internal/errors.ts";
import { type ClusterTrust, JOIN_OPERATIONS } from "../../protocol/messages/requests/joining.ts";
import { configOf } from "../../runtime/config/load.ts";
import { Credentials } from "../../security/live/credentials.ts";
import type { Security } from "../../security/security.ts";
import type { WorkerOptions } from "./options.ts";
import { TaskCredentials } from "../actors/task_credentials.ts";

/** Credentials that come from the scheduler; implemented and documented by `JoinedCredentials`. */
interface IssuedCredentials {
  readonly commOptions: CommOptions;
  readonly revocation: Error | undefined;
  taskOptions(): CommOptions;
  receive(trust: ClusterTrust): void;
  reload(security: Security | undefined): void;
}

/**
 * The credentials for a worker's own connections, and for connections that its tasks open. They come from
 * files, or from the scheduler if the worker has joined by token. A nanny has the same as its worker.
 */
export class WorkerCredentials implements AsyncDisposable {
  /** Options for the worker's own connections. */
  readonly commOptions: CommOptions;
  /** Keeps the worker's own certificates up to date. */
  readonly own: Credentials;
  /** Options for connections that tasks open. */
  readonly ofTasks: Pick<TaskCredentials, "options">;
  readonly #source: TaskCredentials | IssuedCredentials;

  private constructor(commOptions: CommOptions, source: TaskCredentials | IssuedCredentials) {
    this.commOptions = { ...commOptions, onReached: (comm, signal) => this.#fetchTrust(comm, signal) };
    this.own = new Credentials(commOptions.context);
    this.#source = source;
    this.ofTasks = source instanceof TaskCredentials
      ? source
      : { options: () => Promise.try(() => source.taskOptions()) };
  }

  /**
   * Loads the credentials that `options` name, unless the worker has `joined`.
   *
   * @throws {SecurityError | ConfigError} If `security`, a setting or a file is invalid.
   */
  static async load(
    options: Pick<WorkerOptions, "config" | "security" | "schedulerSni">,
    joined?: IssuedCredentials,
  ): Promise<WorkerCredentials> {
    if (joined !== undefined) return new WorkerCredentials(joined.commOptions, joined);
    const { security, schedulerSni } = options;
    const config = configOf(options.config);
    const commOptions = {
      ...await loadCommOptions(security, "worker", config),
      schedulerSni,
      route: new SchedulerRoute(),
    };
    return new WorkerCredentials(commOptions, new TaskCredentials(security, config, commOptions));
  }

  /** As {@linkcode Credentials.reload}. */
  async reload(security: Security | undefined): Promise<void> {
    if (this.#source instanceof TaskCredentials) await this.own.reload(security);
    await this.#source.reload(security);
  }

  /**
   * Applies what the scheduler trusts, also to the connections of tasks.
   *
   * @returns The error with which the worker must end, if it has joined by token and is now revoked.
   * @throws {SecurityError} If `trust` is invalid.
   */
  receive(trust: ClusterTrust): Error | undefined {
    this.commOptions.context?.receive(trust);
    this.#source.receive(trust);
    return this.#source instanceof TaskCredentials ? undefined : this.#source.revocation;
  }

  /**
   * Asks the scheduler on `comm` whom it trusts, and applies that. This comes before a worker or nanny
   * listens, so that it never serves by wider rules than the scheduler's.
   */
  async #fetchTrust(comm: Comm, signal: AbortSignal | undefined): Promise<void> {
    if (comm.tls === undefined || isPython(comm.peerInfo)) return;
    const trust = await call(comm, JOIN_OPERATIONS.get_trust, {}, signal).catch((cause) => {
      if (!(cause instanceof RpcError)) throw cause;
      if (isOutage(cause)) throw new CommClosed(comm.peerAddress, cause.message); // wait for its successor
      const text = `Cannot register with "${comm.peerAddress}": ${cause.message}`;
      throw new DistributedError("REGISTER", text, { cause });
    });
    this.receive(trust);
  }

  /** Stops watching the certificate files. */
  async [Symbol.asyncDispose](): Promise<void> {
    const ofTasks = this.#source instanceof TaskCredentials ? this.#source : undefined;
    await Promise.all([this.own.close(), ofTasks?.[Symbol.asyncDispose]()]);
  }
}

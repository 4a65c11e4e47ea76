/** Selects and refreshes the TLS certificate that a worker presents on behalf of its tasks. */

import type { CommOptions } from "../../comm/core/connection_options.ts";
import { loadCommOptions, withConfigured } from "../../comm/core/options_from_config.ts";
import type { Config } from "../../runtime/config/config.ts";
import { freshConfig } from "../../runtime/config/load.ts";
import type { ClusterTrust } from "../../protocol/messages/requests/joining.ts";
import { grantText } from "../../protocol/messages/types/access_grant.ts";
import { Credentials, lastRead } from "../../security/live/credentials.ts";
import { SecurityError } from "../../security/material/errors.ts";
import type { Security } from "../../security/security.ts";
import { certificateName } from "../../security/x509/certificate.ts";

/**
 * Provides the options for connections that tasks open: with the client certificate if one is configured,
 * else with the worker's own. Certificates are refreshed in the same way as the worker's.
 */
export class TaskCredentials implements AsyncDisposable {
  #config: Config;
  readonly #own: CommOptions;
  #security: Security | undefined;
  /** The options in use; undefined until a task needs them. */
  #chosen: CommOptions | undefined;
  #credentials: Credentials | undefined;
  /** What the scheduler last said that it trusts. */
  #trust: ClusterTrust | undefined;
  #closed = false;
  #loading: Promise<unknown> = Promise.resolve();

  /** @param own Options for the worker's own connections. */
  constructor(security: Security | undefined, config: Config, own: CommOptions) {
    this.#security = security;
    this.#config = config;
    this.#own = own;
    own.context?.onChange(() => this.#forgetOwn());
  }

  /**
   * Returns the connection options. The client certificate is read when a task first opens a connection.
   *
   * @throws {SecurityError} If a file is unusable, or the authorization rules do not give the certificate the
   * client role, so that tasks would act as the worker.
   */
  async options(): Promise<CommOptions> {
    const commOptions = this.#chosen ?? await this.#loadSerially(); // hot: per request to an actor
    const { trust, certificate } = commOptions.context ?? {};
    const grant = certificate && trust?.rightsOf(certificate);
    if (certificate === undefined || grant === undefined || "kind" in grant || grant.role === "client") {
      return commOptions;
    }
    throw new SecurityError(
      `According to the "authorization" rules, the certificate "${certificateName(certificate)}" is ${
        grantText(grant)
      }, so ` +
        "tasks may not use it. Give the worker a separate client certificate with submit access " +
        "for its tasks (distributed.comm.tls.client.cert and .key)",
    );
  }

  get #hasClient(): boolean {
    return withConfigured(this.#security, this.#config).tlsClientCert !== undefined;
  }

  /** Stops falling back to the worker's certificate, because a reload may have added one for tasks. */
  #forgetOwn(): void {
    if (this.#chosen === this.#own) this.#chosen = undefined;
  }

  #loadSerially(): Promise<CommOptions> {
    const loaded = this.#loading.then(() => this.#load());
    this.#loading = loaded.catch(() => {}); // the caller gets the error from `loaded`
    return loaded;
  }

  async #load(): Promise<CommOptions> {
    if (this.#chosen !== undefined) return this.#chosen;
    if (this.#own.context === undefined) return this.#chosen = this.#own;
    this.#config = freshConfig(this.#config); // the files may have changed since start-up
    if (!this.#hasClient) return this.#chosen = this.#own;
    const { schedulerSni, route } = this.#own;
    const own = await loadCommOptions(this.#security, "client", this.#config);
    if (this.#trust !== undefined) own.context?.receive(this.#trust);
    const commOptions = this.#chosen = { ...own, schedulerSni, route };
    if (!this.#closed) this.#credentials = new Credentials(commOptions.context);
    return commOptions;
  }

  /** Applies what the scheduler trusts, and closes the connections that it forbids. */
  receive(trust: ClusterTrust): void {
    this.#trust = trust;
    this.#chosen?.context?.receive(trust);
  }

  /** As {@linkcode Credentials.reload}. */
  async reload(security: Security | undefined): Promise<void> {
    await this.#loading;
    this.#forgetOwn();
    this.#security = security ?? this.#security;
    if (this.#own.context !== undefined) this.#config = freshConfig(this.#config);
    if (this.#hasClient) return await this.#credentials?.reload(security);
    await this.#credentials?.close();
    this.#chosen = this.#credentials = undefined;
  }

  /** Stops watching the certificate files. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed = true;
    if (this.#own.context !== undefined) await lastRead(this.#loading);
    await this.#credentials?.close();
  }
}

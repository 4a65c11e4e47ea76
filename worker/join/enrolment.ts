/** Obtains a joined worker's certificates at start-up: by renewing its stored identity, or by its token. */

import type { Comm } from "../../comm/core/comm.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import { CommAuthError, CommClosed } from "../../comm/core/errors.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { SchedulerSearch } from "../../comm/core/scheduler_search.ts";
import { startWithRetries } from "../../comm/core/startup_retry.ts";
import { isOutage, RpcError } from "../../comm/rpc/errors.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import {
  type CertificateRequest,
  JOIN_OPERATIONS,
  type Joined,
} from "../../protocol/messages/requests/joining.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { Operation } from "../../protocol/messages/types/operation_table.ts";
import { DistributedError } from "../../internal/errors.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { makeRequest } from "../../security/join/certificate_request.ts";
import { type JoinToken, periodFault, tokenContext } from "../../security/join/token.ts";
import { CLOCK_SKEW_MS } from "../../security/material/certificate_authority.ts";
import { ContradictionError, SecurityError } from "../../security/material/errors.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import type { WorkerOptions } from "../driver/options.ts";
import { isRefusedByPeer } from "../registration/refusal.ts";
import { type ClusterContact, identityFrom, issuerOf, type WorkerIdentity } from "./identity.ts";
import type { IdentityFile } from "./identity_file.ts";
import {
  commOptionsWith,
  type ConnectionChoices,
  JoinedCredentials,
  localSecurity,
} from "./joined_credentials.ts";
import { readToken } from "./read_token.ts";
import type { JoinOptions } from "../driver/join_options.ts";

const logger = getLogger("distributed.worker");

/** The worker's options that joining uses. */
export type EnrolmentOptions =
  & JoinOptions
  & ConnectionChoices
  & Pick<WorkerOptions, "deathTimeout" | "schedulerFile" | "signal">;

/** A worker's identity, and whom it must trust. */
export interface Enrolled {
  readonly identity: WorkerIdentity;
  readonly trust: Joined["trust"];
}

const NEW_TOKEN = 'Make a new token with "dask token", and give it to the worker with --join';

/** One attempt of a worker to get certificates. It waits for a scheduler that is not up yet. */
export class Enrolment {
  readonly #address: string | undefined;
  readonly #options: EnrolmentOptions;
  readonly #platform: Platform;

  /** @param address The scheduler's address, if the user gave one. It must be the token's. */
  constructor(address: string | undefined, options: EnrolmentOptions, platform: Platform) {
    this.#address = address;
    this.#options = options;
    this.#platform = platform;
  }

  /**
   * Returns fresh certificates. A stored identity is renewed at once, which also fetches the current rules.
   *
   * @throws {SecurityError} If neither the stored identity nor the token is usable, or options conflict.
   * @throws {DistributedError} With code `CERTIFICATE_REVOKED` instead, if the scheduler refuses the stored
   * identity.
   * @throws {TimeoutError} If no scheduler answered within `deathTimeout`.
   */
  async run(file: IdentityFile | undefined): Promise<Enrolled> {
    const { join, identityDirectory } = this.#options;
    const token = join === undefined ? undefined : await readToken(join).catch(onlyRefusal);
    const problems: string[] = [];
    let isRevoked = false;
    const failure = (text: string, cause?: Error) =>
      isRevoked
        ? new DistributedError("CERTIFICATE_REVOKED", text, { cause })
        : new SecurityError(text, { cause });
    if (file !== undefined) {
      const resumed = await this.#resume(file, token instanceof Error ? undefined : token).catch(onlyRefusal);
      if (resumed instanceof Error) {
        isRevoked = isRefusedByPeer(resumed.cause);
        problems.push(`The identity in "${file.path}" can't be used: ${resumed.message}`);
      } else if (resumed !== undefined) return resumed;
    }
    if (token === undefined) {
      const [problem = `There is no identity for this worker in "${identityDirectory}"`] = problems;
      throw failure(`${problem}. ${NEW_TOKEN}`);
    }
    const joined = token instanceof Error ? token : await this.#join(token).catch(onlyRefusal);
    if (joined instanceof Error) {
      throw failure([...problems, joined.message].join(". "), joined);
    }
    for (const problem of problems) logger.warning(`${problem}. The worker has joined again by its token`);
    return joined;
  }

  /** Renews the stored identity; undefined if there is none. A token has the scheduler's latest address. */
  async #resume(file: IdentityFile, token: JoinToken | undefined): Promise<Enrolled | undefined> {
    const stored = await file.read(token?.issuer);
    if (stored === undefined) return undefined;
    const isValid = token !== undefined && !this.#hasExpired(token);
    if (isValid && token.issuer !== issuerOf(stored)) return undefined;
    const fault = periodFault(stored.workerCert, "join again");
    if (fault !== undefined) throw new SecurityError(`its certificate ${fault}`);
    if (isValid && token.allowSubmit !== (stored.clientCert !== null)) {
      throw new SecurityError("it differs from the token in whether tasks may submit (--allow-submit)");
    }
    const contact = { ...stored, address: token?.address ?? stored.address };
    const { id, commOptions } = await JoinedCredentials.load(contact, this.#options);
    try {
      return await this.#request(JOIN_OPERATIONS.renew_certificate, id, contact, commOptions);
    } catch (error) {
      throw explained(error, `the scheduler refuses ${id}, which is most likely revoked`, "stored identity");
    }
  }

  /**
   * Fetches the settings that a cluster keeps for the worker of `token`. It does not use the token up.
   *
   * @throws {Error} If the scheduler refuses the token or has no settings for it, or after `deathTimeout`.
   */
  settings(token: JoinToken): Promise<string> {
    const ask = (comm: Comm, signal?: AbortSignal) => call(comm, JOIN_OPERATIONS.worker_settings, {}, signal);
    return this.#asToken(token, (commOptions) => this.#ask(token.address, commOptions, ask));
  }

  #join(token: JoinToken): Promise<Enrolled> {
    const { join_cluster } = JOIN_OPERATIONS;
    return this.#asToken(token, (commOptions) => this.#request(join_cluster, token.id, token, commOptions));
  }

  /** Calls `request` with the options that present `token`, and explains a refusal. */
  async #asToken<T>(token: JoinToken, request: (commOptions: CommOptions) => Promise<T>): Promise<T> {
    const context = await tokenContext(token, localSecurity(this.#options));
    try {
      return await request(commOptionsWith(context, "client", this.#options));
    } catch (error) {
      const why = this.#hasExpired(token)
        ? `it expired at ${token.expires.toISOString()}`
        : "it was withdrawn, one of its workers was revoked, the scheduler's configuration lacks its issuer, " +
          "or the scheduler's clock differs from this machine's; the scheduler's log says which";
      throw explained(error, `The scheduler refuses the token ${token.id}: ${why}. ${NEW_TOKEN}`, "token");
    }
  }

  #hasExpired({ expires }: JoinToken): boolean {
    return expires.getTime() <= 1000 * this.#platform.clock.time();
  }

  async #request(
    operation: Operation<CertificateRequest<"join_cluster" | "renew_certificate">, Joined>,
    requester: string,
    contact: ClusterContact,
    commOptions: CommOptions,
  ): Promise<Enrolled> {
    const { key, request } = await makeRequest(requester);
    const ask = (comm: Comm, signal?: AbortSignal) => call(comm, operation, { request }, signal);
    const reply = await this.#ask(contact.address, commOptions, ask);
    checkClock(reply.certificates.worker);
    return { identity: identityFrom(contact, key, reply), trust: reply.trust };
  }

  /** Calls `ask` with a connection to the scheduler, and waits for one that is not up yet. */
  #ask<T>(
    address: string,
    commOptions: CommOptions,
    ask: (comm: Comm, signal?: AbortSignal) => Promise<T>,
  ): Promise<T> {
    this.#checkAddress(address);
    const [platform, { signal, deathTimeout }] = [this.#platform, this.#options];
    const place = { address: address as Address, isPlainByDefault: false };
    return startWithRetries(async (timeout) => {
      using search = new SchedulerSearch(place, { signal, timeout, commOptions, platform, logger });
      await using comm = await search.reach();
      return await ask(comm, search.signal).catch((error) => {
        // Wait for the successor of a scheduler that is closing.
        throw error instanceof RpcError && isOutage(error)
          ? new CommClosed(place.address, error.message)
          : error;
      });
    }, { clock: platform.clock, logger, signal, timeout: deathTimeout });
  }

  #checkAddress(address: string): void {
    const [given = address, { schedulerFile }] = [this.#address, this.#options];
    if (schedulerFile === undefined && [given, `tls://${given}`].includes(address)) return;
    const other = schedulerFile === undefined ? `the address "${given}"` : "the scheduler file";
    throw new ContradictionError(
      `The worker's token is for the scheduler at "${address}": leave out ${other}. For another address, ` +
        'make a token with "dask token --address"',
    );
  }
}

/** Throws if a certificate that the scheduler has just signed is not valid here. */
function checkClock(pem: string): void {
  const [{ validFrom, validTo }, now] = [parseCertificate(pem), new Date()];
  if (validFrom <= now && now <= validTo) return;
  throw new SecurityError(
    `This machine's clock says ${now.toISOString()}, but the scheduler's says ${
      new Date(validFrom.getTime() + CLOCK_SKEW_MS).toISOString()
    }, so the worker's new certificate is not valid here: set the clock that is wrong`,
  );
}

/** Returns an error which means that a credential is unusable, and throws any other, such as a timeout. */
function onlyRefusal(error: unknown): Error {
  const isRefusal = error instanceof SecurityError || error instanceof CommAuthError ||
    error instanceof RpcError;
  if (isRefusal && !(error instanceof ContradictionError)) return error;
  throw error;
}

/** Explains a refused dial. `text` is for a refusal by the scheduler, which gives no reason. */
function explained(error: unknown, text: string, source: "token" | "stored identity"): unknown {
  if (isRefusedByPeer(error)) return new SecurityError(text, { cause: error });
  if (!(error instanceof CommAuthError)) return error;
  const why = error.message.replace('"tlsCaFile"', `the ${source}`); // a joined worker has no such file
  return new SecurityError(`${why}. The ${source} may be for another cluster`, { cause: error });
}

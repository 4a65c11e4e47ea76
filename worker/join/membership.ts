/**
 * Keeps a joined worker's identity: obtains, stores and renews it. It runs in the nanny if there is one, so
 * that the identity outlives the worker's processes, and otherwise in the worker.
 */

import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { codeOf, DistributedError, messageOf, TimeoutError } from "../../internal/errors.ts";
import { type ClusterTrust, JOIN_OPERATIONS } from "../../protocol/messages/requests/joining.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { makeRequest, renewalTime } from "../../security/join/certificate_request.ts";
import { type Enrolled, Enrolment, type EnrolmentOptions } from "./enrolment.ts";
import { identityFrom } from "./identity.ts";
import { IdentityFile } from "./identity_file.ts";
import { JoinedCredentials, localSecurity } from "./joined_credentials.ts";

const logger = getLogger("distributed.worker");

/** Maximum milliseconds between looks at the wall clock. Timers stand still while a machine is suspended. */
const WAKE_MS = 60_000;
/** Milliseconds that one attempt to renew may take. */
const ATTEMPT_MS = 60_000;
/** Bounds in milliseconds of the pause between attempts, which is a tenth of the remaining lifetime. */
const [PAUSE_MIN_MS, PAUSE_MAX_MS] = [500, 60_000];

/** The identity of one joined worker, which is renewed until it is disposed of. */
export class Membership implements AsyncDisposable {
  /** The current certificates. */
  readonly credentials: JoinedCredentials;
  /** What the scheduler trusted at start-up. Later changes arrive on the worker's stream. */
  readonly trust: ClusterTrust;
  /** Resolves if the certificate expires, with an error whose code is `CERTIFICATE_EXPIRED`. It is logged. */
  readonly expired: Promise<Error>;
  readonly #file: IdentityFile | undefined;
  readonly #platform: Platform;
  readonly #closing = new AbortController();
  readonly #renewing: Promise<void>;

  private constructor(
    credentials: JoinedCredentials,
    trust: ClusterTrust,
    file: IdentityFile | undefined,
    platform: Platform,
  ) {
    const expiry = Promise.withResolvers<Error>();
    this.credentials = credentials;
    this.trust = trust;
    this.expired = expiry.promise;
    this.#file = file;
    this.#platform = platform;
    this.#renewing = this.#keepRenewing().catch((error) => {
      if (this.#closing.signal.aborted) return;
      logger.error(messageOf(error));
      expiry.resolve(error);
    }).finally(() => file?.[Symbol.dispose]());
  }

  /**
   * Gets certificates from the scheduler, with the stored identity or else with the token.
   *
   * @param address The scheduler's address, if the user gave one. It must be the token's.
   * @throws {SecurityError} If neither is usable, the identity can't be stored, or options conflict.
   * @throws {DistributedError} With code `CERTIFICATE_REVOKED` instead, if the stored identity is revoked.
   * @throws {TimeoutError} If no scheduler answered within `deathTimeout`.
   */
  static async start(
    address: string | undefined,
    options: EnrolmentOptions,
    platform: Platform,
  ): Promise<Membership> {
    localSecurity(options); // reports conflicting options first
    using stack = new DisposableStack();
    const enrolment = new Enrolment(address, options, platform);
    const { identity, trust, file } = await enrol(enrolment, options.identityDirectory);
    stack.use(file);
    const credentials = await JoinedCredentials.load(identity, options);
    credentials.receive(trust);
    await file?.write(identity);
    stack.move();
    const membership = new Membership(credentials, trust, file, platform);
    logger.info(`Joined as ${credentials.id}, with a certificate until ${membership.#until}`);
    return membership;
  }

  get #certificate() {
    return this.credentials.commOptions.context.certificate;
  }

  get #until(): string {
    return this.#certificate.validTo.toISOString();
  }

  /** Returns the milliseconds until `time`, which is in milliseconds since the epoch. */
  #msUntil(time: number): number {
    return time - 1000 * this.#platform.clock.time();
  }

  /** Renews at two thirds of each lifetime. Rejects when the certificate has expired, or on closing. */
  async #keepRenewing(): Promise<never> {
    const [{ clock }, { signal }] = [this.#platform, this.#closing];
    for (let failure: string | undefined;;) {
      const dueMs = this.#msUntil(renewalTime(this.#certificate));
      const leftMs = this.#msUntil(this.#certificate.validTo.getTime());
      if (leftMs <= 0) throw this.#expiryError(failure);
      if (dueMs <= 0) failure = await this.#tryRenewing(Math.min(ATTEMPT_MS, leftMs), failure);
      // Pause after a success too: if this machine's clock is far ahead, the new certificate is due at once.
      const pauseMs = dueMs > 0 ? Math.min(dueMs, WAKE_MS) : Math.min(leftMs / 10, PAUSE_MAX_MS);
      await clock.sleep(Math.max(pauseMs, PAUSE_MIN_MS), signal);
    }
  }

  /** Returns why the renewal failed; undefined if it succeeded. Warns only of the first failure in a row. */
  async #tryRenewing(timeout: number, previous: string | undefined): Promise<string | undefined> {
    try {
      await this.#renew(timeout);
    } catch (error) {
      this.#closing.signal.throwIfAborted();
      const text = `Cannot renew the certificate, which is valid until ${this.#until}: ${messageOf(error)}`;
      logger[previous === undefined ? "warning" : "debug"](`${text}. Still trying`);
      return messageOf(error);
    }
    logger.info(`Renewed the certificate of ${this.credentials.id}, until ${this.#until}`);
    await this.#file?.write(this.credentials.identity).catch((error) => logger.error(messageOf(error)));
    return undefined;
  }

  async #renew(timeout: number): Promise<void> {
    const [{ clock, network }, { id, identity, commOptions }] = [this.#platform, this.credentials];
    const late = () => new TimeoutError(`the scheduler at "${identity.address}" did not answer`);
    using deadline = new Deadline({ signal: this.#closing.signal, timeout }, late, clock);
    const { signal } = deadline;
    const { key, request } = await makeRequest(id);
    const dial = { ...commOptions, expect: "scheduler", clock, signal, tries: 1 } as const;
    await using comm = await network.connect(identity.address as Address, dial);
    const reply = await call(comm, JOIN_OPERATIONS.renew_certificate, { request }, signal);
    // The reply's rules and revocations are not applied, because the stream may have brought newer ones.
    this.credentials.renew(identityFrom(identity, key, reply));
  }

  #expiryError(failure = "the machine was suspended, or its clock was changed"): DistributedError {
    return new DistributedError(
      "CERTIFICATE_EXPIRED",
      `The certificate of ${this.credentials.id} expired at ${this.#until}, before it could be renewed: ` +
        `${failure}. Start the worker again with a valid token`,
    );
  }

  /** Stops renewing, and releases the stored identity. Idempotent. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await this.#renewing;
  }
}

/**
 * Runs `enrolment` with a file in `directory`, which the caller must dispose of. A revoked identity that the
 * token can't replace is skipped, if the directory has another that no worker uses.
 */
async function enrol(
  enrolment: Enrolment,
  directory: string | undefined,
): Promise<Enrolled & { readonly file?: IdentityFile }> {
  if (directory === undefined) return await enrolment.run(undefined);
  using skipped = new DisposableStack(); // these stay locked, so that the next claim gets another file
  for (let revocation: unknown;;) {
    const file = await IdentityFile.claim(directory);
    try {
      if (revocation === undefined || await file.read().catch(() => undefined) !== undefined) {
        return { ...await enrolment.run(file), file };
      }
    } catch (error) {
      skipped.use(file);
      if (codeOf(error) !== "CERTIFICATE_REVOKED") throw error;
      revocation ??= error;
      continue;
    }
    skipped.use(file);
    throw revocation;
  }
}

/**
 * Keeps a running role's certificates up to date: watches the files, reloads them when they change, warns
 * before certificates expire, and reports their status.
 *
 * The files are polled, which needs only read permission, and detects rotated secret mounts (a symlink that
 * gets a new target). `Deno.watchFs` notices such a symlink only if the whole folder is readable, and misses
 * writes that another machine makes over NFS.
 */

import type { CertificateFacts, SecurityFacts } from "../../protocol/messages/monitoring/cluster_info.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Refusals } from "./refusals.ts";
import type { TlsContext } from "./tls_context.ts";
import { daysLeft, ExpiryWarnings } from "./expiry_warnings.ts";
import { isShortLived } from "../join_ids.ts";
import { SecurityError } from "../material/errors.ts";
import { digest, stamp } from "../material/file_changes.ts";
import { asksForTls, type Security } from "../security.ts";
import { type Certificate, certificateName, fingerprint256, nameText } from "../x509/certificate.ts";

const logger = getLogger("distributed.security");

/** Milliseconds between polls of the files. */
const POLL_MS = 5000;
/**
 * Maximum milliseconds that `close` waits for a pending file read. A read can hang forever if an NFS server
 * is down.
 */
const LAST_READ_MS = 1000;

/** Waits up to one second for a reload that is in progress when a role closes. */
export async function lastRead(reading: Promise<unknown>): Promise<void> {
  const { promise: late, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, LAST_READ_MS);
  await Promise.race([reading, late]).finally(() => clearTimeout(timer));
}

/**
 * Watches and reloads the certificates of one role until it is closed. Does nothing for a role without TLS.
 */
export class Credentials {
  readonly #context: TlsContext | undefined;
  readonly #expiry = new ExpiryWarnings();
  #timer: ReturnType<typeof setInterval> | undefined;
  /** Sizes and timestamps of the certificate files at the last poll. */
  #stamp = "";
  /**
   * If the last reload failed: the hash of the files at that time (`held`), and the error message (`why`).
   */
  #refused = { held: "", why: "" };
  #reloading: Promise<void> = Promise.resolve();
  #isChecking = false;
  #closed = false;

  /** Starts polling the files of `context`. */
  constructor(context: TlsContext | undefined) {
    this.#context = context;
    if (context === undefined) return;
    this.#warn(context);
    this.#timer = setInterval(() => void this.check().catch(() => {}), POLL_MS); // `#reload` logs errors
  }

  /**
   * Reloads the files, whether or not they changed. New connections use the new certificates, and connections
   * whose peer is no longer trusted are closed. If a file is invalid, nothing changes.
   *
   * @param security Replaces the record that user code originally passed.
   * @throws {SecurityError} If a file can't be read or is invalid; the error is also logged.
   */
  reload(security?: Security): Promise<void> {
    const context = this.#context;
    if (context === undefined) {
      if (security === undefined || !asksForTls(security)) return Promise.resolve();
      return Promise.reject(
        new SecurityError(
          "TLS can't be turned on while a role runs: restart the process with the certificates",
        ),
      );
    }
    return this.#queue(context, security, false);
  }

  #queue(context: TlsContext, security: Security | undefined, isRegular: boolean): Promise<void> {
    const done = this.#reloading.then(() => this.#reload(context, security, isRegular));
    this.#reloading = done.catch(() => {});
    return done;
  }

  async #reload(
    context: TlsContext,
    security: Security | undefined,
    isRegular: boolean,
  ): Promise<void> {
    if (this.#closed) return;
    // Hash the files before reloading, so that the next poll notices a write that happens during the reload.
    const held = await digest(context.files);
    try {
      await context.reload(security);
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      const shouldLog = held !== this.#refused.held || withoutTimes(why) !== withoutTimes(this.#refused.why);
      this.#refused = { held, why };
      if (shouldLog || !isRegular) {
        logger.error(
          `Cannot reload certificates, so the ${context.role} keeps the old ones: ${why}`,
        );
      }
      throw error;
    }
    this.#refused = { held: "", why: "" };
    const { role, certificate } = context;
    const until = certificate.validTo.toISOString();
    logger.info(
      `Certificates of the ${role} were read again: "${certificateName(certificate)}", until ${until}`,
    );
    this.#warn(context);
  }

  /** Reloads if a file changed, and warns about certificates that expire soon. Called regularly. */
  async check(): Promise<void> {
    const context = this.#context;
    if (context === undefined || this.#isChecking || this.#closed) return;
    this.#isChecking = true;
    try {
      this.#warn(context);
      if (await this.#hasChanged(context)) await this.#queue(context, undefined, true);
    } finally {
      this.#isChecking = false;
    }
  }

  async #hasChanged(context: TlsContext): Promise<boolean> {
    const stamps = await stamp(context.files);
    // After a failed reload, try again even if the files are unchanged, because a certificate may have become
    // valid meanwhile.
    if (stamps === this.#stamp && this.#refused.held === "") return false;
    this.#stamp = stamps;
    return await digest(context.files) !== context.digest;
  }

  #warn(context: TlsContext): void {
    const { certificate, trust, connections, role } = context;
    const now = Date.now();
    const check = (what: string, one: Certificate) => {
      if (!isShortLived(one)) this.#expiry.check(() => `${what} "${certificateName(one)}"`, one, now);
    };
    check(`The ${role}'s own certificate`, certificate);
    for (const ca of trust.cas) check("The certificate of the CA", ca);
    for (const peer of connections.peers()) check("The certificate of the peer", peer);
    for (const { issuer, nextUpdate } of trust.revocation.lists) {
      if (nextUpdate === undefined) continue;
      const name = () => `The revocation list of "${nameText(issuer)}"`;
      this.#expiry.check(name, { validTo: nextUpdate }, now, [1]);
    }
  }

  /** The peers that were refused; undefined without TLS. */
  get refusals(): Refusals | undefined {
    return this.#context?.refusals;
  }

  /** Returns the status of the certificates and the refusal counters; undefined without TLS. */
  facts(): SecurityFacts | undefined {
    const context = this.#context;
    if (context === undefined) return undefined;
    const now = Date.now();
    const { handshake, revoked, unauthorized, operation, ended, keptOut } = context.refusals;
    const peers = new Map<string, CertificateFacts>();
    for (const peer of context.connections.peers()) {
      // A joined worker renews its certificate, but its connection goes on showing the first one.
      if (isShortLived(peer)) continue;
      const facts = detailsOf(peer, now);
      peers.set(facts.fingerprint256, facts);
    }
    const lists: Record<string, number> = {};
    for (const { issuer, nextUpdate } of context.trust.revocation.lists) {
      if (nextUpdate !== undefined) lists[nameText(issuer)] = daysLeft(nextUpdate, now);
    }
    const issuers = context.issuerCertificates;
    return {
      certificate: detailsOf(context.certificate, now),
      ca: context.trust.cas.map((ca) => detailsOf(ca, now)),
      ...issuers && {
        issuers: { worker: detailsOf(issuers.worker, now), token: detailsOf(issuers.token, now) },
      },
      peers: [...peers.values()],
      crl_days_left: lists,
      refused: { handshake, revoked, unauthorized, operation, ended, kept_out: keptOut },
      reloads: context.generation,
    };
  }

  /** Returns metrics for a worker's heartbeat; empty without TLS, and if the worker renews by itself. */
  metrics(): { readonly certificate_days_left?: number } {
    if (this.#context === undefined || isShortLived(this.#context.certificate)) return {};
    return { certificate_days_left: daysLeft(this.#context.certificate.validTo, Date.now()) };
  }

  /** Stops checking files. Idempotent. */
  async close(): Promise<void> {
    this.#closed = true;
    clearInterval(this.#timer);
    if (this.#context !== undefined) await lastRead(this.#reloading);
  }

  /** As {@linkcode close}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/** Removes timestamps from an error message, so that a repeated error is recognized and logged only once. */
function withoutTimes(text: string): string {
  return text.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "");
}

/**
 * Caches the immutable details of certificates, because every `identity` request reports those of all peers.
 */
const cachedDetails = new WeakMap<Certificate, Omit<CertificateFacts, "days_left">>();

function detailsOf(certificate: Certificate, now: number): CertificateFacts {
  const details = cachedDetails.get(certificate) ?? {
    name: certificateName(certificate),
    subject: nameText(certificate.subject),
    fingerprint256: fingerprint256(certificate.raw),
    valid_to: certificate.validTo.toISOString(),
    ...isShortLived(certificate) && { auto_renewed: true as const },
  };
  cachedDetails.set(certificate, details);
  return { ...details, days_left: daysLeft(certificate.validTo, now) };
}

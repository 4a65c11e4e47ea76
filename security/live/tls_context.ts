/**
 * Loads, validates and reloads the certificates and keys of one role. A mistake fails the start-up with a
 * clear message, rather than making connections fail later.
 */

import { isDeepStrictEqual } from "node:util";
import { getLogger } from "../../runtime/config/logging.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { grantText } from "../../protocol/messages/types/access_grant.ts";
import {
  forbiddenPreference,
  parseCiphers,
  type TlsVersion,
  unknownCipherWords,
} from "../ciphers/ciphers.ts";
import { SecurityError } from "../material/errors.ts";
import type { Pair } from "../material/certificate_authority.ts";
import { certificatePem, certificatesOf, isPemText, readPems, type Source } from "../material/pem.ts";
import { idIn, isShortLived } from "../join_ids.ts";
import type { SharedPolicy } from "../shared_policy.ts";
import { type Issuers, loadIssuers } from "./load_issuers.ts";
import { withPair, withPolicy } from "./overrides.ts";
import { AuthorizationRules } from "../authorization.ts";
import { diagnose } from "../x509/explain_rejection.ts";
import { digest } from "../material/file_changes.ts";
import { findPath, type Purpose } from "../x509/path_validation.ts";
import { OpenConnections } from "./open_connections.ts";
import { Refusals } from "./refusals.ts";
import { checkLists, readLists, Revocation } from "../revocation.ts";
import type { TlsContextOptions } from "../handshake_policy.ts";
import { PeerTrustPolicy } from "../peer_trust_policy.ts";
import { asksForTls, checkSecurity, requiresEncryption, type Security } from "../security.ts";
import { forRole, ISSUER_FIELDS, ROLE_FIELDS, type TlsRole } from "../roles.ts";
import { type Certificate, certificateName, fingerprint256, isSame } from "../x509/certificate.ts";
import { isSignedBy } from "../x509/signatures.ts";
import { isRsa, keyBelongsTo, keyProblem, privateKeyOf } from "../material/keys.ts";

const logger = getLogger("distributed.security");

/** The certificates and the private key that are passed to the TLS implementation. */
export interface TlsMaterial {
  /** The trusted certificates, PEM. */
  readonly ca: readonly string[];
  /** The role's certificate followed by its intermediates, PEM. */
  readonly cert: string;
  /** Own private key, PEM. */
  readonly key: string;
  /** The issuers of a scheduler that lets workers join. */
  readonly issuers: Issuers | undefined;
}

/** The contents of a {@linkcode TlsContext} from one load or reload. */
export interface LoadedContext {
  /** A `Security` record that reproduces this context. */
  readonly security: Security;
  /** The parts that are not secret. */
  readonly options: TlsContextOptions;
  /** The parts that include the private key. */
  readonly material: TlsMaterial;
  /** Decides which peers are accepted. */
  readonly trust: PeerTrustPolicy;
  /** Paths of the certificate, key, CA and revocation files. */
  readonly files: readonly string[];
  /** Hash of the contents of `files` and of the configuration files. */
  readonly digest: string;
}

/** Provides the `Security` record for each reload. */
export interface SecuritySource {
  /** Returns the current record. `given` replaces the record that user code originally passed. */
  readonly read: (given?: Security) => Security;
  /** Configuration files that `read` depends on. */
  readonly files: readonly string[];
}

/** A role's certificates and TLS policy, used in every handshake. Inspecting it does not reveal the key. */
export class TlsContext implements TlsContextOptions {
  /** The open TLS connections. */
  readonly connections: OpenConnections = new OpenConnections();
  /** The peers that were refused. */
  readonly refusals: Refusals = new Refusals();
  readonly #onChange = new Set<() => void>();
  readonly #source: SecuritySource;
  #given: Security | undefined;
  /** What the settings give, with `#pair`. */
  #own: LoadedContext;
  /** What is in force: `#own` with `#received`. */
  #loaded: LoadedContext;
  #pair: Pair | undefined;
  #received: SharedPolicy | undefined;
  #generation = 0;

  /** Created by {@linkcode loadTlsContext}. */
  constructor(loaded: LoadedContext, source: SecuritySource) {
    this.#own = this.#loaded = loaded;
    this.#source = source;
  }

  /** The role whose certificate is presented. */
  get role(): TlsRole {
    return this.#loaded.options.role;
  }

  /** Whether unencrypted connections are forbidden. */
  get requireEncryption(): boolean {
    return this.#loaded.options.requireEncryption;
  }

  /** Lowest TLS version. */
  get minVersion(): "1.2" | "1.3" {
    return this.#loaded.options.minVersion;
  }

  /** Highest TLS version. */
  get maxVersion(): "1.2" | "1.3" {
    return this.#loaded.options.maxVersion;
  }

  /** Allowed cipher suites; undefined if all are allowed. */
  get ciphers(): ReadonlySet<string> | undefined {
    return this.#loaded.options.ciphers;
  }

  /** Whether TCP keep-alive is enabled. */
  get keepAlive(): boolean {
    return this.#loaded.options.keepAlive;
  }

  /** Whether small messages are sent without delay (`TCP_NODELAY`). */
  get noDelay(): boolean {
    return this.#loaded.options.noDelay;
  }

  /** The role's certificate. */
  get certificate(): Certificate {
    return this.#loaded.options.certificate;
  }

  /** The role's certificate, followed by its intermediates. */
  get chain(): readonly Certificate[] {
    return this.#loaded.options.chain;
  }

  /** Decides which peers are accepted. */
  get trust(): PeerTrustPolicy {
    return this.#loaded.trust;
  }

  /** Whether this is the context of a scheduler with the issuers that let workers join by token. */
  get acceptsJoins(): boolean {
    return this.#loaded.material.issuers !== undefined;
  }

  /** The certificates of those issuers; undefined if there are none. */
  get issuerCertificates(): { readonly worker: Certificate; readonly token: Certificate } | undefined {
    const { issuers } = this.#loaded.material;
    return issuers && { worker: issuers.workerCertificate, token: issuers.token };
  }

  /** Number of successful calls of {@linkcode TlsContext.reload}. */
  get generation(): number {
    return this.#generation;
  }

  /** Files to watch: a change in any of them calls for a reload. */
  get files(): readonly string[] {
    return [...this.#loaded.files, ...this.#source.files];
  }

  /** Hash of the contents of {@linkcode TlsContext.files} at the last load. */
  get digest(): string {
    return this.#loaded.digest;
  }

  /**
   * Reloads all files. New connections use the new certificates, and connections whose peer is no longer
   * trusted are closed. The reload is atomic: if anything is invalid, nothing changes. As an exception, if
   * peers would refuse the role's new certificate but accept the old one, the old certificate is kept and the
   * rest is reloaded.
   *
   * @param given Replaces the record that user code originally passed.
   * @throws {SecurityError} If a file can't be read or is invalid.
   */
  async reload(given?: Security): Promise<void> {
    const record = given ?? this.#given;
    const wanted = this.#source.read(record);
    if (this.requireEncryption !== requiresEncryption(wanted)) {
      throw new SecurityError(
        `"requireEncryption" can't be ${
          this.requireEncryption ? "turned off" : "turned on"
        } while a role runs: restart the process`,
      );
    }
    if (this.#own.trust.rules !== undefined && wanted.authorization === undefined) {
      throw new SecurityError(
        '"authorization" can\'t be removed while a role runs, because every certificate of the CA would get full rights: ' +
          "restart the process",
      );
    }
    // The certificate and the CA in the settings may have expired since they were replaced.
    const { cert, key } = ROLE_FIELDS[this.role];
    const current = {
      ...wanted,
      ...this.#pair && { [cert]: this.#pair.cert, [key]: this.#pair.key },
      ...this.#received?.ca !== undefined && { tlsCaFile: this.#received.ca },
    };
    const loaded = await load(current, this.role, this.#source.files, this.#own);
    this.#given = record;
    this.#generation++;
    // The certificate may have been replaced again during the load.
    this.#change(this.#pair === undefined ? loaded : withPair(loaded, this.#pair), this.#received);
  }

  /**
   * Presents another certificate on new connections, also after reloads. Open connections stay.
   *
   * @param pair PEM text. The certificate is followed by its intermediates.
   * @throws {SecurityError} If the pair can't be read, or does not belong together.
   */
  replaceCertificate(pair: Pair): void {
    const own = withPair(this.#own, pair);
    this.#pair = { cert: pair.cert, key: pair.key };
    this.#change(own, this.#received);
  }

  /**
   * Applies `policy` on top of the settings, also after reloads, in place of the policy that was received
   * before. Closes the connections whose peer is no longer trusted.
   *
   * @throws {SecurityError} If the policy is invalid; then nothing changes.
   */
  receive(policy: SharedPolicy): void {
    const { ca: _, ...withoutCa } = policy;
    // Only a joined worker has no file of CAs that somebody could update.
    const received = isShortLived(this.certificate) ? policy : withoutCa;
    if (!isDeepStrictEqual(received, this.#received)) this.#change(this.#own, received);
  }

  /** Returns a scheduler's CAs, roots, rules and revocations, for another role to `receive`. */
  sharedPolicy(): SharedPolicy {
    const { rules, revocation, joining: { roots = [] } } = this.trust;
    // A scheduler's rules need not match its own certificate, but workers must accept its connections.
    const itself = rules?.grant(this.certificate) === undefined
      ? [{ fingerprint: fingerprint256(this.certificate.raw), role: "scheduler" } as const]
      : [];
    return {
      ca: this.#loaded.material.ca.join(""),
      revoked: [...revocation.entries],
      crls: revocation.lists.map(({ raw }) => raw),
      roots: roots.map(certificatePem),
      ...rules && { rules: [...rules.given, ...itself] },
    };
  }

  #change(own: LoadedContext, received: SharedPolicy | undefined): void {
    this.#loaded = received === undefined ? own : withPolicy(own, received);
    this.#own = own;
    this.#received = received;
    for (const changed of this.#onChange) changed();
    this.connections.recheck(this.trust, this.refusals);
  }

  /** Calls `changed` after every reload, renewal and new policy, until the returned function is called. */
  onChange(changed: () => void): () => void {
    this.#onChange.add(changed);
    return () => void this.#onChange.delete(changed);
  }

  /** Returns the certificates and private key of `context`, for the TLS implementation. */
  static material(context: TlsContext): TlsMaterial {
    return context.#loaded.material;
  }

  /** Returns a record from which another thread can load the same context. It may contain the role's key. */
  static record(context: TlsContext): Security {
    return checkSecurity(forRole(context.#loaded.security, context.role));
  }
}

/** The OpenSSL command that error messages suggest for replacing an X.509 v1 certificate by a v3 one. */
const MAKE_V3 = "openssl x509 -req -in ROLE.csr -CA ca.pem -CAkey ca-key.pem -days 365 -out ROLE.pem " +
  '-extfile <(printf "basicConstraints=critical,CA:FALSE\\nkeyUsage=critical,digitalSignature,keyEncipherment\\n' +
  'extendedKeyUsage=serverAuth,clientAuth\\n")';

/**
 * Loads and validates the certificates that `security` specifies for `role`.
 *
 * @param source Provides the record for reloads. Default: the same record.
 * @throws {SecurityError} If a field is missing, or a file can't be read or is invalid.
 */
export async function loadTlsContext(
  security: Security,
  role: TlsRole,
  source: SecuritySource = { read: (given) => given ?? security, files: [] },
): Promise<TlsContext> {
  return new TlsContext(await load(security, role, source.files), source);
}

/**
 * Reads and validates all certificate, key and revocation files of a role.
 *
 * @param before On a reload, the context that is currently in use. A revocation list that this context
 * already has is accepted even if it has expired. Otherwise the expired list would make every reload fail,
 * including one that revokes a leaked key.
 */
async function load(
  security: Security,
  role: TlsRole,
  sources: readonly string[],
  before?: LoadedContext,
): Promise<LoadedContext> {
  const checked = checkSecurity(security);
  const fields = ROLE_FIELDS[role];
  const files = filesOf(checked, role);
  const digested = await digest([...files, ...sources]);
  const cas = await loadCa(required(checked, "tlsCaFile", role));
  const certValue = required(checked, fields.cert, role);
  const keyValue = checked[fields.key];
  const certFile = await readPems(fields.cert, certValue);
  const keyFile = keyValue === undefined ? certFile : await readPems(fields.key, keyValue);
  const [own, ...intermediates] = certificatesOf(certFile);
  if (own === undefined) {
    throw new SecurityError(
      `${certFile.label} holds no certificate: it must be PEM text ("-----BEGIN CERTIFICATE-----")${certFile.hint}`,
    );
  }
  const hint = keyValue === undefined ? `: set "${fields.key}", or add the key to that file` : undefined;
  const key = privateKeyOf(keyFile, hint);
  const given = [own, ...intermediates] as const;
  checkOwn(given, certFile, key, keyFile, cas);
  const issuers = role === "scheduler" ? await loadIssuers(checked, cas) : undefined;
  const trust = await loadTrust(checked, cas, given, issuers, before?.trust.revocation);
  // A token is not from the cluster's CA, and only the scheduler can tell whether it is valid.
  const refusals = idIn(own, "token") === undefined ? refusalsOf(given, role, certFile.label, trust) : [];
  for (const refusal of refusals) logger.warning(refusal);
  const old = refusals.length > 0 ? stillAccepted(before, role, trust) : undefined;
  if (old !== undefined) logger.warning(`The ${role} keeps its old certificate, which peers accept`);
  const chain = old?.options.chain ?? given;
  const { tlsMinVersion: minVersion = "1.2", tlsMaxVersion: maxVersion = "1.3" } = checked;
  const settings = {
    role,
    requireEncryption: requiresEncryption(checked),
    minVersion,
    maxVersion,
    ciphers: loadCiphers(checked.tlsCiphers, minVersion, maxVersion, isRsa(own)),
    keepAlive: checked.extraConnArgs?.keepAlive ?? true,
    noDelay: checked.extraConnArgs?.noDelay ?? true,
    certificate: old?.options.certificate ?? own,
    chain,
  };
  // Re-encode the certificates, because Deno parses PEM by different rules than this package and OpenSSL.
  const material = {
    ca: cas.map(certificatePem),
    cert: chain.map(certificatePem).join(""),
    key: old?.material.key ?? key,
    issuers,
  };
  const kept = old && { [fields.cert]: material.cert, [fields.key]: material.key };
  return { security: { ...checked, ...kept }, options: settings, material, trust, files, digest: digested };
}

/** Returns the values in `security` that are file paths, as opposed to PEM text. */
function filesOf(security: Security, role: TlsRole): string[] {
  const { cert, key } = ROLE_FIELDS[role];
  const issuers = role === "scheduler" ? ISSUER_FIELDS : [];
  return (["tlsCaFile", cert, key, "tlsCrlFile", ...issuers] as const).flatMap((field) => {
    const value = security[field];
    return value === undefined || isPemText(value) ? [] : [value];
  });
}

/**
 * Loads the revocation lists and the authorization rules.
 *
 * @param chain The role's certificate and its intermediates, which may have signed a revocation list.
 */
async function loadTrust(
  security: Security,
  cas: readonly Certificate[],
  chain: readonly Certificate[],
  issuers: Issuers | undefined,
  held: Revocation | undefined,
): Promise<PeerTrustPolicy> {
  const { tlsCrlFile, tlsRevoked = [], authorization } = security;
  const lists = tlsCrlFile === undefined ? [] : await readLists(tlsCrlFile);
  checkLists(lists, [...cas, ...chain.slice(1)], new Date(), (list) => held?.has(list) ?? false);
  // Until the scheduler names the roots, a role from a worker issuer knows that one.
  const roots = issuers === undefined
    ? chain.slice(1).filter((one) => idIn(one, "worker-issuer") !== undefined && isSignedBy(one.raw, one))
    : [issuers.workerCertificate];
  return new PeerTrustPolicy(
    cas,
    new Revocation(lists, tlsRevoked),
    authorization === undefined ? undefined : new AuthorizationRules(authorization),
    { roots, tokenIssuer: issuers?.token, schedulerIdentity: security.tlsSchedulerIdentity },
  );
}

function required(security: Security, field: keyof Security, role: TlsRole): string {
  const value = security[field];
  if (typeof value === "string") return value;
  const given = Object.keys(security).filter((name) => name !== "requireEncryption");
  throw new SecurityError(
    `Security for a ${role} has no "${field}"${asksForTls(security) ? `, only ${given.join(", ")}` : ""}: ` +
      `a ${role} needs "tlsCaFile" and "${ROLE_FIELDS[role].cert}"`,
  );
}

async function loadCa(value: string): Promise<readonly Certificate[]> {
  const source = await readPems("tlsCaFile", value);
  const certificates = certificatesOf(source);
  if (certificates.length === 0) {
    throw new SecurityError(
      `${source.label} holds no certificate: it must be the PEM text of the trusted CA${source.hint}`,
    );
  }
  const now = Date.now();
  const live = certificates.filter((certificate) => certificate.validTo.getTime() >= now);
  if (live.length === 0) {
    throw new SecurityError(`${source.label} holds no CA that is still valid: ${validity(certificates[0])}`);
  }
  const problems = live.map((ca) => ({ ca, problem: keyProblem(ca) })).filter(({ problem }) =>
    problem !== undefined
  );
  for (const { ca, problem } of problems) {
    const text = `${source.label} holds the CA "${certificateName(ca)}" with ${problem}`;
    if (problems.length === live.length) throw new SecurityError(text);
    logger.warning(`${text}: certificates that it signed are refused`);
  }
  return certificates;
}

function checkOwn(
  [own, ...intermediates]: readonly [Certificate, ...(readonly Certificate[])],
  certFile: Source,
  key: string,
  keyFile: Source,
  cas: readonly Certificate[],
): void {
  if (own.version !== 3) {
    throw new SecurityError(
      `${certFile.label} is an X.509 v${own.version} certificate, which is refused: for such a certificate, ` +
        `Deno does not check that the owner has the private key. Make a v3 one: ${MAKE_V3}`,
    );
  }
  const { unknownCritical } = own.extensions;
  if (unknownCritical.length > 0 && runtime.name === "Deno") {
    throw new SecurityError(
      `${certFile.label} has a critical extension that Deno does not know (${
        unknownCritical.join(", ")
      }), so no ` +
        "handshake with it would succeed: have it reissued without that extension, or with it marked non-critical",
    );
  }
  if (!isValidNow(own)) {
    throw new SecurityError(`${certFile.label} is not valid now: ${validity(own)}`);
  }
  const problem = keyProblem(own);
  if (problem !== undefined) throw new SecurityError(`${certFile.label} holds a certificate with ${problem}`);
  if (!keyBelongsTo(key, own)) {
    throw new SecurityError(
      `The private key of ${keyFile.label} does not belong to the certificate "${certificateName(own)}" of ` +
        certFile.label +
        (intermediates.length > 0
          ? ". That option gives a chain, whose first certificate must be the role's own"
          : ""),
    );
  }
  for (const ca of findPath([own, ...intermediates], cas)?.slice(1, -1) ?? []) {
    const weak = keyProblem(ca);
    if (weak === undefined) continue;
    throw new SecurityError(
      `${certFile.label} is signed through the intermediate CA "${certificateName(ca)}", which has ${weak}`,
    );
  }
  const old = intermediates.find((one) => one.version !== 3 && !cas.some((ca) => isSame(ca, one)));
  if (old !== undefined) {
    throw new SecurityError(
      `${certFile.label} has "${certificateName(old)}" after the role's own certificate, which is X.509 ` +
        `v${old.version}. This intermediate certificate is refused, because only v3 can mark a certificate ` +
        `as a CA. Make a v3 one, with the ` +
        'extension "basicConstraints=critical,CA:TRUE"',
    );
  }
}

/**
 * The purposes that a role's certificate must allow: `client` to dial, and `server` to accept connections.
 */
const PURPOSES: Readonly<Record<TlsRole, readonly Purpose[]>> = {
  client: ["client"],
  scheduler: ["server", "client"],
  worker: ["server", "client"],
};

/**
 * Returns the reasons why peers with the same security settings would refuse this role; empty if none.
 *
 * @param source Describes where the certificate comes from, for the messages.
 */
function refusalsOf(
  chain: readonly Certificate[],
  role: TlsRole,
  source: string,
  trust: PeerTrustPolicy,
): string[] {
  const refusals = ownFaults(chain, role, trust.anchors(), new Date()).map((why) =>
    `${source}: peers that trust the same CA will refuse this ${role}: ${why}`
  );
  const verdict = trust.keep(chain);
  const same = `Peers with the same security will refuse this ${role}`;
  if ("kind" in verdict && verdict.kind !== "handshake") {
    refusals.push(`${same}: ${verdict.reason}`);
  } else if ("grant" in verdict && verdict.grant !== undefined && verdict.grant.role !== role) {
    const name = chain[0] === undefined ? "" : certificateName(chain[0]);
    refusals.push(`${same}: by "authorization" its certificate "${name}" is ${grantText(verdict.grant)}`);
  }
  return refusals;
}

/**
 * Returns `before` if peers would still accept its certificate under the new CAs, revocation lists and rules.
 */
function stillAccepted(
  before: LoadedContext | undefined,
  role: TlsRole,
  trust: PeerTrustPolicy,
): LoadedContext | undefined {
  if (before === undefined) return undefined;
  return refusalsOf(before.options.chain, role, "", trust).length === 0 ? before : undefined;
}

function isValidNow({ validFrom, validTo }: Certificate): boolean {
  const now = Date.now();
  return validFrom.getTime() <= now && validTo.getTime() >= now;
}

/** Returns the distinct reasons why peers that trust `cas` would refuse `chain` for `role`; empty if none. */
export function ownFaults(
  chain: readonly Certificate[],
  role: TlsRole,
  cas: readonly Certificate[],
  now: Date,
): readonly string[] {
  const found = PURPOSES[role].map((purpose) => diagnose(chain, cas, now, purpose));
  return [...new Set(found.filter((why) => why !== undefined))];
}

/** Returns the allowed suites. Warns about settings that are valid but probably not intended. */
function loadCiphers(
  text: string | undefined,
  minVersion: TlsVersion,
  maxVersion: TlsVersion,
  rsa: boolean,
): ReadonlySet<string> | undefined {
  if (text === undefined) return undefined;
  const ciphers = parseCiphers(text, minVersion, maxVersion);
  for (const word of unknownCipherWords(text)) {
    logger.warning(
      `"tlsCiphers" has "${word}", which is not a known suite or keyword, and is ignored as in OpenSSL`,
    );
  }
  const preferred = forbiddenPreference({ ciphers, minVersion, maxVersion, rsa });
  if (preferred !== undefined && runtime.name === "Deno") { // Node and Bun offer only the allowed suites
    logger.warning(
      `"tlsCiphers" leaves out ${preferred}, which Deno always prefers: a connection between two roles ` +
        "of this package will be refused",
    );
  }
  return ciphers;
}

function validity(certificate: Certificate | undefined): string {
  if (certificate === undefined) return "no certificate";
  const { validFrom, validTo } = certificate;
  return `it is valid from ${validFrom.toISOString()} to ${validTo.toISOString()}, and now is ${
    new Date().toISOString()
  }`;
}

/** Certificates and TLS options of a role, as in Dask's `Security` (`distributed/security.py`). */

import { type Authorization, checkAuthorization } from "./authorization.ts";
import { parseCiphers } from "./ciphers/ciphers.ts";
import type { Config } from "../runtime/config/config.ts";
import { ContradictionError, SecurityError } from "./material/errors.ts";
import { securityFromConfig } from "./from_config.ts";
import { hidden } from "./material/redaction.ts";
import { nearest } from "../internal/options/nearest_name.ts";
import { BOOLEAN, oneOf, text } from "../internal/options/validators.ts";
import { described } from "../internal/options/described.ts";
import { checkOptions, type Validators } from "../runtime/options/options.ts";
import { isPemText } from "./material/pem.ts";
import { checkRevoked } from "./revocation.ts";
import { ROLE_FIELDS } from "./roles.ts";
import type { CertificateAuthority } from "./material/certificate_authority.ts";
import {
  temporaryAuthority,
  type TemporaryOptions,
  temporaryPems,
} from "./material/temporary_certificates.ts";

export type { TemporaryOptions } from "./material/temporary_certificates.ts";

/**
 * Socket options for `tcp://` and `tls://` connections. Any other option is rejected, so that none can weaken
 * verification.
 */
export interface ExtraConnArgs {
  /** Whether to enable TCP keep-alive. @default {true} */
  readonly keepAlive?: boolean;
  /** Whether to send small messages without delay (`TCP_NODELAY`). @default {true} */
  readonly noDelay?: boolean;
}

/**
 * Certificates, keys and TLS options. All fields are optional. A certificate, key or CA is a path, or PEM
 * text if it contains a newline.
 *
 * Both ends of a `tls://` connection always verify each other against `tlsCaFile` and nothing else. Host
 * names are not checked, so use a CA that signs for this cluster only. No option turns verification off.
 */
export type Security = Readonly<{
  /** Refuse to listen and to connect in plain text. @default {true} if any `tls…` field is given */
  requireEncryption?: boolean;
  /** The only CA that is trusted; the file can contain several certificates. */
  tlsCaFile?: string;
  /**
   * Allowed cipher suites as an OpenSSL cipher string, such as `"ECDHE+AESGCM:!AES128"`. It selects the TLS
   * 1.2 suites; all TLS 1.3 suites are allowed unless the string names some.
   *
   * @default All suites that Deno offers, which are safe
   */
  tlsCiphers?: string;
  /** Lowest TLS version. @default {"1.2"} */
  tlsMinVersion?: "1.2" | "1.3";
  /** Highest TLS version. @default {"1.3"} */
  tlsMaxVersion?: "1.2" | "1.3";
  /** Certificate of a client, followed by its intermediate CAs, if any. */
  tlsClientCert?: string;
  /** Private key of the client. @default The key in the certificate's file */
  tlsClientKey?: string;
  /** Certificate of a scheduler. */
  tlsSchedulerCert?: string;
  /** Private key of the scheduler. @default The key in the certificate's file */
  tlsSchedulerKey?: string;
  /** Certificate of a worker. */
  tlsWorkerCert?: string;
  /** Private key of the worker. @default The key in the certificate's file */
  tlsWorkerKey?: string;
  /** Certificate of the intermediate CA with which a scheduler signs for workers that join by token. */
  tlsWorkerIssuerCert?: string;
  /** Private key of that intermediate CA. */
  tlsWorkerIssuerKey?: string;
  /** Certificate of the CA whose join tokens a scheduler accepts. */
  tlsTokenIssuerCert?: string;
  /**
   * The `identity` of the only certificate that is accepted as the scheduler's. A worker that joins takes it
   * from its token.
   */
  tlsSchedulerIdentity?: string;
  /** Revocation lists of the CA, PEM or DER; the file can contain several. */
  tlsCrlFile?: string;
  /**
   * Certificates that are no longer trusted: SHA-256 fingerprints or serial numbers in hexadecimal, or the
   * ids of joined workers, tokens or issuers.
   */
  tlsRevoked?: readonly string[];
  /**
   * Lets a scheduler admit Python workers, although they would obey a revoked certificate. Its holder can
   * then read their results, and run code on them. @default {false}
   */
  unsafePythonWorkers?: boolean;
  /** Which certificates may play which role. @default Any certificate of the CA, any role, as in Dask */
  authorization?: Authorization;
  /** Socket options. */
  extraConnArgs?: ExtraConnArgs;
}>;

const TEMPORARY_OPTIONS: Validators<TemporaryOptions> = {
  shared: BOOLEAN,
  tlsMinVersion: oneOf("1.2", "1.3"),
  tlsMaxVersion: oneOf("1.2", "1.3"),
  tlsCiphers: text(1, 10_000),
};

/**
 * Functions that create and describe {@linkcode Security} records.
 *
 * ```ts
 * import { Security } from "jsr:@dask/distributed";
 *
 * const security = await Security.temporary({ shared: true });
 * console.log(Security.describe(security)["tlsCaFile"]); // Temporary (In-memory)
 * ```
 */
export const Security: {
  /**
   * Creates a throw-away CA, and a certificate and key for each role. They exist only in memory and are valid
   * for a year, which suits a cluster that one program starts. The record hides its keys from inspection and
   * from `JSON.stringify`.
   */
  temporary(options?: TemporaryOptions): Promise<Security>;
  /**
   * Returns a copy of a record that is safe to display: PEM text is replaced by `"Temporary (In-memory)"`.
   */
  describe(security: Security): Readonly<Record<string, unknown>>;
} = {
  async temporary(options: TemporaryOptions = {}): Promise<Security> {
    checkOptions("Security.temporary", options, TEMPORARY_OPTIONS);
    return await temporarySecurity(await temporaryAuthority(), options);
  },
  describe,
};

/** Like `Security.temporary`, for a caller that needs the CA for more. */
export async function temporarySecurity(
  authority: CertificateAuthority,
  options: TemporaryOptions = {},
): Promise<Security> {
  const pems = await temporaryPems(authority, options);
  const record: Security = checkSecurity({
    requireEncryption: true,
    ...pems,
    ...options.tlsMinVersion !== undefined && { tlsMinVersion: options.tlsMinVersion },
    ...options.tlsMaxVersion !== undefined && { tlsMaxVersion: options.tlsMaxVersion },
    ...options.tlsCiphers !== undefined && { tlsCiphers: options.tlsCiphers },
  });
  return hidden(record, "Security", () => describe(record));
}

/**
 * Returns the record of Dask's settings `distributed.comm.tls.…` and `distributed.comm.require-encryption`.
 * Roles fall back to it for all fields that are not set.
 *
 * @throws {SecurityError | ConfigError} If a setting is invalid; the message names it.
 */
export function configuredSecurity(config: Config): Security {
  return securityFromConfig(config, checkSecurity);
}

type Kind = "boolean" | "string" | "version" | "object" | "revoked" | "authorization";

const FIELDS: Readonly<Record<keyof Security, Kind>> = {
  requireEncryption: "boolean",
  tlsCaFile: "string",
  tlsCiphers: "string",
  tlsMinVersion: "version",
  tlsMaxVersion: "version",
  tlsClientCert: "string",
  tlsClientKey: "string",
  tlsSchedulerCert: "string",
  tlsSchedulerKey: "string",
  tlsWorkerCert: "string",
  tlsWorkerKey: "string",
  tlsWorkerIssuerCert: "string",
  tlsWorkerIssuerKey: "string",
  tlsTokenIssuerCert: "string",
  tlsSchedulerIdentity: "string",
  tlsCrlFile: "string",
  tlsRevoked: "revoked",
  unsafePythonWorkers: "boolean",
  authorization: "authorization",
  extraConnArgs: "object",
};

/**
 * Validates a user-supplied {@linkcode Security} record: all fields must be known, have the right type, and
 * be consistent. Reads no files. Fields that are `undefined` are dropped.
 *
 * @throws {SecurityError} If the record is invalid; the message names the field.
 */
export function checkSecurity(record: unknown): Security {
  if (typeof record !== "object" || record === null || Array.isArray(record)) {
    throw new SecurityError(
      `"security" must be a record such as { tlsCaFile, tlsClientCert }, not ${kindOf(record)}`,
    );
  }
  const checked: Record<string, unknown> = {};
  for (const [field, value] of Object.entries(record)) {
    const kind = Object.hasOwn(FIELDS, field) ? FIELDS[field as keyof Security] : undefined;
    if (kind === undefined) throw unknownField(field);
    if (value === undefined) continue;
    checked[field] = checkedValue(field, kind, value);
  }
  const security = checked as Security;
  checkTogether(security);
  return hasText(security) ? hidden(security, "Security", () => describe(security)) : security;
}

/** Whether any field implies TLS, in which case the role must not silently fall back to plain TCP. */
export function asksForTls(security: Security | undefined): boolean {
  return security !== undefined &&
    Object.entries(security).some(([field, value]) =>
      value !== undefined && (field.startsWith("tls") || field === "authorization")
    );
}

/** Whether unencrypted connections are forbidden. Default, as in Dask: true if any `tls…` field is given. */
export function requiresEncryption(security: Security | undefined): boolean {
  return security?.requireEncryption ?? asksForTls(security);
}

function unknownField(field: string): SecurityError {
  const guess = nearest(field, Object.keys(FIELDS));
  const hint = guess === undefined
    ? `known are ${Object.keys(FIELDS).join(", ")}`
    : `did you mean "${guess}"?`;
  return new SecurityError(`Unknown security option "${field}": ${hint}`);
}

/** Validates a field, and copies nested values so that later changes by the caller have no effect. */
function checkedValue(field: string, kind: Kind, value: unknown): unknown {
  if (kind === "authorization") return checkAuthorization(value);
  if (kind === "revoked") return checkRevoked(value);
  checkValue(field, kind, value);
  return kind === "object" ? { ...value as object } : value;
}

function checkValue(field: string, kind: Kind, value: unknown): void {
  if (kind === "version") {
    if (value !== "1.2" && value !== "1.3") {
      throw new SecurityError(`Security option "${field}" must be "1.2" or "1.3", not ${shown(value)}`);
    }
    return;
  }
  // Report only the type of a wrong value, because the value may contain a key.
  if (typeof value !== kind || value === null) {
    throw new SecurityError(`Security option "${field}" must be ${article(kind)}, not ${kindOf(value)}`);
  }
  if (value === "") {
    throw new SecurityError(`Security option "${field}" is empty: leave it out, or name a file`);
  }
  if (field === "extraConnArgs") checkConnArgs(value as object);
}

function checkConnArgs(args: object): void {
  const known = ["keepAlive", "noDelay"];
  for (const [name, value] of Object.entries(args)) {
    if (!known.includes(name)) {
      throw new SecurityError(
        `Unknown connection option "extraConnArgs.${name}": only ${
          known.join(" and ")
        } can be set, and no TLS options`,
      );
    }
    if (typeof value !== "boolean" && value !== undefined) {
      throw new SecurityError(
        `Connection option "extraConnArgs.${name}" must be a boolean, not ${kindOf(value)}`,
      );
    }
  }
}

function checkTogether(security: Security): void {
  const { tlsMinVersion = "1.2", tlsMaxVersion = "1.3" } = security;
  if (tlsMinVersion > tlsMaxVersion) {
    throw new ContradictionError(
      `"tlsMinVersion" ${tlsMinVersion} is above "tlsMaxVersion" ${tlsMaxVersion}`,
    );
  }
  if (security.tlsCiphers !== undefined) parseCiphers(security.tlsCiphers, tlsMinVersion, tlsMaxVersion);
  if (security.authorization !== undefined && !requiresEncryption(security)) {
    throw new ContradictionError(
      '"authorization" needs certificates, so it can\'t be used with unencrypted connections: give "tlsCaFile" and certificates, and leave ' +
        '"requireEncryption" on',
    );
  }
  for (const { cert, key } of Object.values(ROLE_FIELDS)) {
    if (security[key] !== undefined && security[cert] === undefined) {
      throw new ContradictionError(`"${key}" is given without "${cert}", the certificate that it belongs to`);
    }
  }
}

function describe(security: Security): Readonly<Record<string, unknown>> {
  const redacted: Record<string, unknown> = {};
  for (const [field, value] of Object.entries(security)) {
    if (value === undefined || !Object.hasOwn(FIELDS, field)) continue;
    redacted[field] = typeof value === "string" && isPemText(value) ? "Temporary (In-memory)" : value;
  }
  return redacted;
}

function hasText(security: Security): boolean {
  return Object.values(security).some((value) => typeof value === "string" && isPemText(value));
}

/**
 * Describes an invalid value. Strings and objects are described only by type, because they may contain a key.
 */
function kindOf(value: unknown): string {
  if (Array.isArray(value)) return "an array";
  const isNamed = typeof value === "string" || (typeof value === "object" && value !== null);
  return isNamed ? article(typeof value) : described(value);
}

function article(kind: string): string {
  return `${kind === "object" ? "an" : "a"} ${kind}`;
}

function shown(value: unknown): string {
  return typeof value === "string" ? JSON.stringify(value) : kindOf(value);
}

/**
 * Maps a peer's certificate to a role and an access level, by the rules in the `authorization` option. Does
 * no I/O.
 */

import type { ClientAccess, Grant } from "../protocol/messages/types/access_grant.ts";
import { ACCESS_LEVELS } from "./access_level.ts";
import { SecurityError } from "./material/errors.ts";
import { nearest } from "../internal/options/nearest_name.ts";
import type { TlsRole } from "./roles.ts";
import { hexFingerprints } from "./x509/malleable_signatures.ts";
import { type Certificate, hexOf } from "./x509/certificate.ts";

/**
 * A rule that assigns a role to matching certificates. All fields that are set must match; a rule without
 * patterns matches every certificate. `*` matches one or more characters: within one path segment of a URI,
 * within one label of a DNS name, and anywhere in OU and CN.
 */
export interface CertificateRule {
  /** URI in the subject alternative names, such as `spiffe://acme/worker/*`. */
  readonly uri?: string;
  /** DNS name in the subject alternative names; case does not matter. */
  readonly dns?: string;
  /** Organizational unit of the subject. */
  readonly ou?: string;
  /** Common name of the subject. */
  readonly cn?: string;
  /** SHA-256 of the certificate, hexadecimal, with or without colons. */
  readonly fingerprint?: string;
  /** Role of the certificate. */
  readonly role: TlsRole;
  /** Access level of a client. @default {"submit"} */
  readonly access?: ClientAccess;
}

/**
 * Which certificates may play which role. The first rule that matches decides; a certificate that matches no
 * rule is refused.
 */
export interface Authorization {
  /** The rules, in order of precedence. */
  readonly rules: readonly CertificateRule[];
}

const ROLES: readonly unknown[] = ["scheduler", "worker", "client"];
const ACCESS: readonly unknown[] = ACCESS_LEVELS;
const PATTERNS = ["uri", "dns", "ou", "cn", "fingerprint"] as const;
const FIELDS: readonly string[] = [...PATTERNS, "role", "access"];

/** The compiled form of {@linkcode Authorization}. */
export class AuthorizationRules {
  /** The rules as they were given. */
  readonly given: readonly CertificateRule[];
  readonly #rules: readonly CompiledRule[];

  /** Compiles rules that {@linkcode checkAuthorization} has validated. */
  constructor(authorization: Authorization) {
    this.given = authorization.rules;
    this.#rules = authorization.rules.map((rule) => new CompiledRule(rule));
  }

  /** Returns role and rights of the owner of `certificate`; undefined if no rule matches. */
  grant(certificate: Certificate): Grant | undefined {
    return this.#rules.find((rule) => rule.matches(certificate))?.grant;
  }
}

/**
 * Validates user-supplied authorization rules.
 *
 * @throws {SecurityError} If a rule is invalid; the message names its index and field.
 */
export function checkAuthorization(value: unknown): Authorization {
  if (!isPlain(value) || !Array.isArray(value["rules"])) {
    throw new SecurityError('Security option "authorization" must be a record { rules: [{ role, … }, …] }');
  }
  for (const field of Object.keys(value)) {
    if (field !== "rules") {
      throw new SecurityError(`Unknown option "authorization.${field}": the only option is "rules"`);
    }
  }
  const rules: readonly unknown[] = value["rules"];
  if (rules.length === 0) {
    throw new SecurityError(
      '"authorization.rules" is empty, which would refuse everybody: leave "authorization" out, or add rules',
    );
  }
  for (const [at, rule] of rules.entries()) checkRule(rule, `authorization.rules[${at}]`);
  return { rules: rules.map((rule) => ({ ...rule as CertificateRule })) };
}

function checkRule(rule: unknown, path: string): void {
  if (!isPlain(rule)) {
    throw new SecurityError(`"${path}" must be a record such as { cn: "worker-*", role: "worker" }`);
  }
  for (const [field, value] of Object.entries(rule)) {
    if (!FIELDS.includes(field)) {
      const guess = nearest(field, FIELDS);
      throw new SecurityError(
        `Unknown option "${path}.${field}": ${
          guess === undefined ? `known are ${FIELDS.join(", ")}` : `did you mean "${guess}"?`
        }`,
      );
    }
    // Reject even a field that is explicitly `undefined`: ignoring it would drop a restriction that the user
    // intended, and the rule might then match every certificate.
    if (typeof value !== "string" || value === "") {
      throw new SecurityError(`"${path}.${field}" must be a non-empty string`);
    }
  }
  const { role, access, fingerprint } = rule as Partial<Record<string, string>>;
  if (!ROLES.includes(role)) {
    throw new SecurityError(`"${path}.role" must be "scheduler", "worker" or "client", not ${shown(role)}`);
  }
  if (access !== undefined && !ACCESS.includes(access)) {
    throw new SecurityError(
      `"${path}.access" must be "observe", "submit" or "administer", not ${shown(access)}`,
    );
  }
  if (access !== undefined && role !== "client") {
    throw new SecurityError(
      `"${path}.access" applies only to clients, but the rule's role is "${role}": leave it out`,
    );
  }
  if (fingerprint !== undefined && !/^[0-9a-f]{64}$/i.test(hexOf(fingerprint))) {
    throw new SecurityError(
      `"${path}.fingerprint" must be a SHA-256 in hexadecimal (64 digits), as ` +
        '"openssl x509 -noout -fingerprint -sha256 -in CERT" prints it',
    );
  }
}

class CompiledRule {
  readonly grant: Grant;
  readonly #uri: RegExp | undefined;
  readonly #dns: RegExp | undefined;
  readonly #ou: RegExp | undefined;
  readonly #cn: RegExp | undefined;
  readonly #fingerprint: string | undefined;

  constructor(rule: CertificateRule) {
    this.grant = { role: rule.role, access: rule.access ?? "submit" };
    this.#uri = pattern(rule.uri, "[^/]+", "");
    this.#dns = pattern(rule.dns, "[^.]+", "i");
    this.#ou = pattern(rule.ou, "[^]+", "");
    this.#cn = pattern(rule.cn, "[^]+", "");
    this.#fingerprint = rule.fingerprint === undefined ? undefined : hexOf(rule.fingerprint);
  }

  matches(certificate: Certificate): boolean {
    const { uris, dnsNames } = certificate.extensions;
    return fits(this.#uri, uris) && fits(this.#dns, dnsNames) &&
      fits(this.#ou, named(certificate, "OU")) && fits(this.#cn, named(certificate, "CN")) &&
      (this.#fingerprint === undefined || hexFingerprints(certificate).includes(this.#fingerprint));
  }
}

function fits(pattern: RegExp | undefined, values: readonly string[]): boolean {
  return pattern === undefined || values.some((value) => pattern.test(value));
}

function named({ subject }: Certificate, type: string): string[] {
  return subject.filter(([name]) => name === type).map(([, value]) => value);
}

function pattern(text: string | undefined, star: string, flags: string): RegExp | undefined {
  if (text === undefined) return undefined;
  const [first, ...others] = text.split("*").map(RegExp.escape);
  // Match each literal part between two stars at its first occurrence, without backtracking. The first
  // occurrence is always a safe choice, because it leaves the longest remainder for the later parts.
  // Backtracking would take polynomial time in the length of the name.
  const rest = others.map((part, i) =>
    i === others.length - 1 ? star + part : `(?=(${star}?${part}))(?:\\${i + 1})`
  );
  return new RegExp(`^${first}${rest.join("")}$`, flags);
}

function isPlain(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function shown(value: string | undefined): string {
  return value === undefined ? "nothing" : JSON.stringify(value);
}

/**
 * The text of a role's self-contained configuration file: the scheduler's address, the CA, and the role's
 * certificate and key, in Dask's format.
 */

import type { TlsRole } from "../../security/roles.ts";
import type { Certificate } from "../../security/x509/certificate.ts";
import { hexFingerprints } from "../../security/x509/malleable_signatures.ts";

/** The PEM texts in a role's file, by the names of their settings. */
export type Credentials = Readonly<Record<"ca-file" | "cert" | "key", string>>;

/** The contents of a role's file. */
export interface RoleConfig {
  /** The role that reads the file. */
  readonly role: TlsRole;
  /** The scheduler's address. */
  readonly address: string;
  /** The CA, and the role's certificate and key. */
  readonly credentials: Credentials;
  /** Whether to restrict each certificate to the role in its organizational unit. */
  readonly hasRules: boolean;
}

const RULES = `      authorization: # who may do what; Python's Dask ignores it
        rules:
          - { ou: scheduler, role: scheduler }
          - { ou: worker, role: worker }
          - { ou: client, role: client, access: administer } # or submit, or observe
`;

/** The start of every role's file. */
const HEADER = "# Dask configuration of a ";

/** Whether `text` is that of a role's file, which the user may have edited. */
export function isRoleConfig(text: string): boolean {
  return text.includes(HEADER);
}

/** Returns the YAML of a role's file. */
export function roleConfigText({ role, address, credentials, hasRules }: RoleConfig): string {
  return `${HEADER}${role}. Keep it secret: it contains a private key.
scheduler-address: ${JSON.stringify(address)}
distributed:
  comm:
    require-encryption: true
    tls:
${block("      ", "ca-file", credentials)}      ${role}:
${block("        ", "cert", credentials)}${block("        ", "key", credentials)}${hasRules ? RULES : ""}`;
}

/**
 * Replaces the CA and the credentials of `role` in a role's file. It keeps all that the user has added,
 * such as revocations, or a client certificate for a worker's tasks. Returns undefined unless the file has
 * exactly one PEM block for each of the three settings.
 */
export function withCredentials(text: string, role: TlsRole, credentials: Credentials): string | undefined {
  const found: string[] = [];
  let section = "";
  const replaced = text.replaceAll("\r\n", "\n").replace(
    /^ +(scheduler|worker|client):|^( +)(ca-file|cert|key): \|\n(?:\2 +.*(?:\n|$))+/gm,
    (match, heading: string | undefined, indent: string, name: keyof Credentials) => {
      section = heading ?? section;
      if (heading !== undefined || (name !== "ca-file" && section !== role)) return match;
      found.push(name);
      return block(indent, name, credentials);
    },
  );
  return found.sort().join() === "ca-file,cert,key" ? replaced : undefined;
}

/** Returns the certificate of `role` in a role's file, as PEM. Default: the first role's. */
export function certificateIn(text: string, role?: TlsRole): string | undefined {
  const pattern = new RegExp(
    `^ +${role ?? "\\w+"}:\\s+cert: \\|\\s+(-+BEGIN CERTIFICATE[^]*?END CERTIFICATE-+)`,
    "m",
  );
  return pattern.exec(text)?.[1]?.replaceAll(/\s*\n\s*/g, "\n");
}

/** Whether a role's file has a rule with the fingerprint of a certificate. */
export function hasFingerprintRule(text: string, certificate: Certificate): boolean {
  const own = hexFingerprints(certificate).map((hex) => hex.toLowerCase());
  return text.matchAll(/\bfingerprint["']?:\s*["']?([\da-f:]+)/gi)
    .some(([, hex = ""]) => own.includes(hex.replaceAll(":", "").toLowerCase()));
}

const ADDRESS = /^scheduler-address: *["']?([^\s"']+)["']?/m;

/** Returns the scheduler's address in a role's file. */
export function addressIn(text: string): string | undefined {
  return ADDRESS.exec(text)?.[1];
}

/** Replaces the scheduler's address in a role's file. */
export function withAddress(text: string, address: string): string {
  return text.replace(ADDRESS, () => `scheduler-address: ${JSON.stringify(address)}`);
}

/** Returns one setting as a literal block of YAML. */
function block(indent: string, name: keyof Credentials, credentials: Credentials): string {
  const lines = credentials[name].split("\n").map((line) => line.trim()).filter((line) => line !== "");
  return `${indent}${name}: |\n${lines.map((line) => `${indent}  ${line}\n`).join("")}`;
}

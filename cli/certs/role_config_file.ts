/**
 * The text of a role's self-contained configuration file: the scheduler's address, the CA, and the role's
 * certificate and key, in Dask's format.
 */

import type { IssuerPairs } from "../../security/join/issuers.ts";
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
${block("      ", "ca-file", credentials["ca-file"])}      ${role}:
${block("        ", "cert", credentials.cert)}${block("        ", "key", credentials.key)}${
  hasRules ? RULES : ""
}`;
}

/**
 * Replaces the CA and the credentials of `role` in a role's file. It keeps all that the user has added,
 * such as revocations, or a client certificate for a worker's tasks. Returns undefined unless the file has
 * exactly one PEM block for each of the three settings.
 */
export function withCredentials(text: string, role: TlsRole, credentials: Credentials): string | undefined {
  const { replaced, found } = replaceBlocks(
    text,
    (section, name) => name === "ca-file" || section === role ? credentials[name] : undefined,
  );
  return found.sort().join() === "ca-file,cert,key" ? replaced : undefined;
}

/** The names of the issuers for joining: their sections in a scheduler's file, and their own files. */
export const ISSUERS = ["worker-issuer", "token-issuer"] as const;

/** Whether a scheduler's file has settings for issuers. */
export function hasIssuers(text: string): boolean {
  return /^[^#\n]*\b(?:worker|token)-issuer["']?:/m.test(text);
}

/**
 * Adds issuers to a scheduler's file, or replaces those that it has. A token issuer's key that the user has
 * removed stays out. Returns undefined if the file has no place for them, or has them in another form than
 * PEM blocks.
 */
export function withIssuers(text: string, { worker, token }: IssuerPairs): string | undefined {
  const pairs = new Map([["worker-issuer", worker], ["token-issuer", token]]);
  const { replaced, found } = replaceBlocks(
    text,
    (section, name) => name === "ca-file" ? undefined : pairs.get(section)?.[name],
  );
  if (hasIssuers(text)) return /^cert,cert,key(,key)?$/.test(found.sort().join()) ? replaced : undefined;
  const added = replaced.replace(/^( +)ca-file:.*\n(?:\1 +.*\n)*/m, (caFile, indent: string) => {
    const sections = [...pairs].map(([name, { cert, key }]) =>
      `${indent}${name}:\n${block(`${indent}  `, "cert", cert)}${block(`${indent}  `, "key", key)}`
    );
    return caFile + sections.join("");
  });
  return added === replaced ? undefined : added;
}

/** Replaces the PEM blocks for which `pemOf` has a text, and lists the names of their settings. */
function replaceBlocks(
  text: string,
  pemOf: (section: string, name: keyof Credentials) => string | undefined,
): { readonly replaced: string; readonly found: string[] } {
  const found: string[] = [];
  let section = "";
  const replaced = text.replaceAll("\r\n", "\n").replace(
    /^ +(scheduler|worker|client|\w+-issuer):|^( +)(ca-file|cert|key): \|\n(?:\2 +.*(?:\n|$))+/gm,
    (match, heading: string | undefined, indent: string, name: keyof Credentials) => {
      section = heading ?? section;
      const pem = heading === undefined ? pemOf(section, name) : undefined;
      if (pem === undefined) return match;
      found.push(name);
      return block(indent, name, pem);
    },
  );
  return { replaced, found };
}

/** Returns the certificate of a role or issuer in a role's file, as PEM. Default: the first role's. */
export function certificateIn(text: string, role?: TlsRole | typeof ISSUERS[number]): string | undefined {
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
function block(indent: string, name: keyof Credentials, pem: string): string {
  const lines = pem.split("\n").map((line) => line.trim()).filter((line) => line !== "");
  return `${indent}${name}: |\n${lines.map((line) => `${indent}  ${line}\n`).join("")}`;
}

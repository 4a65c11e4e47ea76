/**
 * Certificate revocation: revocation lists (CRLs; RFC 5280, 5) and the `tlsRevoked` option. Deno's TLS layer
 * accepts CRLs but ignores them, so they are enforced here.
 */

import { createHash } from "node:crypto";
import { getLogger } from "../runtime/config/logging.ts";
import { messageOf } from "../internal/errors.ts";
import { described } from "../internal/options/described.ts";
import type { JoinedPeer } from "../protocol/messages/types/access_grant.ts";
import { joinIdKind, tokenIdOf } from "./join_ids.ts";
import { looksLikeToken } from "./material/token_text.ts";
import { hexOf } from "./x509/certificate.ts";
import { DerReader, Tag } from "./x509/der.ts";
import { SecurityError } from "./material/errors.ts";
import { blockError, isPemText, readBytes, sourceOf, textOf } from "./material/pem.ts";
import { isSignedBy } from "./x509/signatures.ts";
import { hexFingerprints } from "./x509/malleable_signatures.ts";
import {
  type Certificate,
  fingerprint256,
  isSame,
  type NameAttribute,
  nameText,
  readName,
  readTime,
  serialText,
} from "./x509/certificate.ts";
import { type Extension, extensionList } from "./x509/extensions.ts";

const logger = getLogger("distributed.security");

/** A parsed revocation list whose signature and dates have not been checked. */
export interface RevocationList {
  /** Name of the CA that signed the list, and whose certificates it covers. */
  readonly issuer: readonly NameAttribute[];
  /** Time at which the list was issued. */
  readonly thisUpdate: Date;
  /** Time by which the next list is due; absent if the list never expires. */
  readonly nextUpdate: Date | undefined;
  /** Serial numbers of the revoked certificates, upper-case hexadecimal. */
  readonly serials: ReadonlySet<string>;
  /** Identifies the part of the CA's certificates that the list covers; empty if it covers all. */
  readonly scope: string;
  /** The whole list, DER. */
  readonly raw: Uint8Array;
}

/** Extensions that are safe to ignore: CRL number, authority key id, reason code and invalidity date. */
const HARMLESS = new Set(["2.5.29.20", "2.5.29.35", "2.5.29.21", "2.5.29.24"]);
/** The Issuing Distribution Point (RFC 5280, 5.2.5), which limits a list's scope. step-ca always adds it. */
const DISTRIBUTION_POINT = "2.5.29.28";
/** The fields of that extension that can't be honoured, by tag. */
const UNSUPPORTED_SCOPES: Readonly<Record<number, string>> = {
  0x83: "covers only some reasons for revocation",
  0x84: "is indirect: it covers certificates of other CAs",
  0x85: "covers only attribute certificates",
};
/**
 * Matches a SHA-1 fingerprint as `openssl x509 -fingerprint` prints it. A serial number does not match,
 * because OpenSSL prints those either without colons or in lower case.
 */
const SHA1_FINGERPRINT = /^[0-9A-F]{2}(?::[0-9A-F]{2}){19}$/;
/** Maximum size in bytes of a file of revocation lists. */
const MAX_BYTES = 64 * 1024 * 1024;

/**
 * Parses the revocation lists in a file: PEM blocks, ignoring text around them, or concatenated DER.
 *
 * @throws {SecurityError} If there is no list, or one is malformed.
 */
export function parseLists(bytes: Uint8Array, label: string): RevocationList[] {
  if (bytes[0] === Tag.sequence) return parseDerLists(bytes, label);
  const { blocks, hint } = sourceOf(label, textOf(label, bytes));
  const lists: RevocationList[] = [];
  for (const block of blocks) {
    if (block.fault !== undefined) throw blockError(label, block, block.fault);
    if (block.kind !== "X509 CRL") continue;
    try {
      lists.push(parseList(new DerReader(block.content).next(Tag.sequence).whole));
    } catch (cause) {
      throw blockError(label, block, `is a revocation list that can't be read: ${messageOf(cause)}`, cause);
    }
  }
  if (lists.length > 0) return lists;
  throw new SecurityError(
    `${label} holds no revocation list: it must be PEM ("-----BEGIN X509 CRL-----") or DER${hint}`,
  );
}

function parseDerLists(bytes: Uint8Array, label: string): RevocationList[] {
  const lists: RevocationList[] = [];
  try {
    for (const all = new DerReader(bytes); !all.done;) lists.push(parseList(all.next(Tag.sequence).whole));
    return lists;
  } catch (cause) {
    throw new SecurityError(`${label} holds a revocation list that can't be read: ${messageOf(cause)}`, {
      cause,
    });
  }
}

function parseList(raw: Uint8Array): RevocationList {
  const list = new DerReader(raw).enter(Tag.sequence).enter(Tag.sequence);
  if (list.peek() === Tag.integer) list.next(); // version
  list.next(Tag.sequence); // signature algorithm
  const issuer = readName(list.enter(Tag.sequence));
  const thisUpdate = readTime(list);
  const next = list.peek();
  const nextUpdate = next === Tag.utcTime || next === Tag.generalizedTime ? readTime(list) : undefined;
  const serials = new Set<string>();
  if (list.peek() === Tag.sequence) {
    const entries = list.enter(Tag.sequence);
    while (!entries.done) {
      const entry = entries.enter(Tag.sequence);
      serials.add(serialText(entry.next(Tag.integer).content));
      entry.next(); // revocation date
      if (!entry.done) refuseUnknown(extensionList(entry.enter(Tag.sequence)));
    }
  }
  const extensions = list.peek() === Tag.context
    ? extensionList(list.enter(Tag.context).enter(Tag.sequence))
    : [];
  refuseUnknown(extensions.filter(({ oid }) => oid !== DISTRIBUTION_POINT));
  const scope = extensions.filter(({ oid }) => oid === DISTRIBUTION_POINT).map(scopeOf).join();
  return { issuer, thisUpdate, nextUpdate, serials, scope, raw };
}

function scopeOf({ value }: Extension): string {
  for (const fields = new DerReader(value).enter(Tag.sequence); !fields.done;) {
    const unsupported = UNSUPPORTED_SCOPES[fields.next().tag];
    if (unsupported !== undefined) throw new SyntaxError(`X.509 CRL: the list ${unsupported}`);
  }
  return value.toBase64();
}

/** Rejects unknown critical extensions, such as the one that marks a delta CRL. */
function refuseUnknown(extensions: readonly Extension[]): void {
  for (const { oid, critical } of extensions) {
    if (critical && !HARMLESS.has(oid)) {
      throw new SyntaxError(`X.509 CRL: critical extension ${oid} is not known`);
    }
  }
}

/**
 * Caches the last parsed file, because every reload reads it, and a failed reload is retried at every poll.
 */
let lastParsed: { readonly digest: string; readonly lists: readonly RevocationList[] } | undefined;

/**
 * Reads the file of `tlsCrlFile`, or takes it as PEM text if it has a newline.
 *
 * @throws {SecurityError} If it can't be read.
 */
export async function readLists(value: string): Promise<RevocationList[]> {
  if (isPemText(value)) return parseLists(new TextEncoder().encode(value), '"tlsCrlFile" (PEM text)');
  const label = `"tlsCrlFile" file "${value}"`;
  const bytes = await readBytes(label, value, MAX_BYTES);
  const digest = createHash("sha256").update(bytes).digest("hex");
  if (lastParsed?.digest !== digest) lastParsed = { digest, lists: parseLists(bytes, label) };
  return [...lastParsed.lists];
}

/**
 * Verifies the signatures and validity periods of `lists`.
 *
 * @param issuers Possible signers: the trusted CAs and the role's own intermediates.
 * @param isHeld Whether a list is already in use. Such a list may be expired, which only refuses new peers.
 * @throws {SecurityError} If a list is not signed by one of `issuers`, or is not valid at `now`.
 */
export function checkLists(
  lists: readonly RevocationList[],
  issuers: readonly Certificate[],
  now: Date,
  isHeld: (list: RevocationList) => boolean = () => false,
): void {
  for (const list of lists) {
    const name = `The revocation list of "${nameText(list.issuer)}" in "tlsCrlFile"`;
    const named = issuers.filter((issuer) => nameText(issuer.subject) === nameText(list.issuer));
    if (named.length === 0) {
      throw new SecurityError(
        `${name} is not from any CA in "tlsCaFile": remove it, or replace it in the same step as the CA`,
      );
    }
    if (!named.some((issuer) => issuer.extensions.signsCrls && isSignedBy(list.raw, issuer))) {
      throw new SecurityError(
        `${name} has a wrong signature: the CA in "tlsCaFile" did not sign it. The list is forged, or comes from another CA with the same ` +
          "name: after a change of the CA, replace the list, too",
      );
    }
    if (list.thisUpdate > now) {
      throw new SecurityError(
        `${name} is not valid before ${list.thisUpdate.toISOString()}: compare the clocks`,
      );
    }
    if (list.nextUpdate !== undefined && list.nextUpdate < now) {
      const text = `${name} has expired on ${list.nextUpdate.toISOString()}: fetch the current one`;
      if (!isHeld(list)) throw new SecurityError(text);
      logger.warning(`${text}; until then, new peers with certificates from its CA are refused`);
    }
  }
}

/**
 * Checks `tlsRevoked`.
 *
 * @throws {SecurityError} If an entry is not a fingerprint, a serial number or an id.
 */
export function checkRevoked(value: unknown): readonly string[] {
  if (!Array.isArray(value)) {
    throw new SecurityError('Security option "tlsRevoked" must be an array of strings');
  }
  for (const [at, entry] of (value as unknown[]).entries()) {
    if (typeof entry !== "string") {
      throw new SecurityError(
        `"tlsRevoked[${at}]" must be a string (in YAML, put it in quotes), not ${described(entry)}`,
      );
    }
    if (joinIdKind(entry) !== undefined) continue;
    if (looksLikeToken(entry)) {
      throw new SecurityError(
        `"tlsRevoked[${at}]" is a whole token: give its id, such as "token-0123456789ab"`,
      );
    }
    if (!/^(?:[0-9A-F]{64}|[0-9A-F]{1,40})$/.test(hexOf(entry))) {
      throw new SecurityError(
        `"tlsRevoked[${at}]" is "${entry}": it must be a SHA-256 fingerprint (64 hexadecimal digits), or a serial ` +
          "number in hexadecimal (40 digits at most), as openssl x509 prints them, or the id of a joined " +
          "worker, a token or an issuer",
      );
    }
    if (SHA1_FINGERPRINT.test(entry)) {
      logger.warning(
        `"tlsRevoked[${at}]" is treated as a serial number; if it is a SHA-1 fingerprint, it revokes nothing: give ` +
          'the SHA-256 fingerprint instead ("openssl x509 -noout -fingerprint -sha256 -in CERT")',
      );
    }
  }
  return [...value as string[]];
}

/** Checks certificates against the revocation lists and `tlsRevoked`. */
export class Revocation {
  /** The entries of `tlsRevoked`, without repeats. */
  readonly entries: ReadonlySet<string>;
  readonly #lists: readonly RevocationList[];
  /** For each token that has a revoked worker, the id of one. */
  readonly #closedTokens = new Map<string, string>();
  readonly #fingerprints = new Set<string>();
  readonly #serials = new Set<string>();
  /** Caches whether a CA signed a list, by list and by the CA's fingerprint. */
  readonly #signers = new Map<RevocationList, Map<string, boolean>>();

  /** Takes revocation lists and `tlsRevoked` entries that were already validated. */
  constructor(lists: readonly RevocationList[], revoked: readonly string[]) {
    this.#lists = lists;
    this.entries = new Set(revoked);
    for (const entry of revoked) {
      const kind = joinIdKind(entry);
      if (kind === "worker") this.#closedTokens.set(tokenIdOf(entry), entry);
      if (kind !== undefined) continue;
      const hex = hexOf(entry);
      if (hex.length === 64) this.#fingerprints.add(hex);
      else this.#serials.add(hex.replace(/^0+(?=.)/, ""));
    }
  }

  /** The revocation lists. */
  get lists(): readonly RevocationList[] {
    return this.#lists;
  }

  /** Whether an identical list is loaded. */
  has(list: RevocationList): boolean {
    return this.#lists.some((one) => isSame(one, list));
  }

  /** Whether `tlsRevoked` names a certificate. */
  names(certificate: Certificate): boolean {
    if (this.#serials.has(certificate.serial)) return true;
    return this.#fingerprints.size > 0 &&
      hexFingerprints(certificate).some((one) => this.#fingerprints.has(one));
  }

  /**
   * Returns why the ids of a token or joined worker are revoked, as a phrase that continues "its
   * certificate"; undefined if they are not.
   */
  refusalOfId({ kind, id, token, issuer }: JoinedPeer): string | undefined {
    const entry = [id, token, issuer].find((one) => this.entries.has(one));
    if (entry !== undefined) return `is revoked (${entry})`;
    // Otherwise a revoked worker could join again, under a new id.
    const worker = kind === "token" ? this.#closedTokens.get(id) : undefined;
    return worker && `is closed to new joins, because its worker ${worker} is revoked`;
  }

  /**
   * Returns the first revoked certificate of a path, with a reason that continues the phrase "its
   * certificate"; undefined if none is revoked.
   *
   * @param path Certificates, each followed by its issuer.
   */
  refusal(
    path: readonly Certificate[],
  ): { readonly certificate: Certificate; readonly reason: string } | undefined {
    for (const [at, certificate] of path.entries()) {
      const { serial } = certificate;
      if (this.names(certificate)) {
        return { certificate, reason: `is revoked by "tlsRevoked" (serial ${serial})` };
      }
      if (this.#listsOf(path, at).some((list) => list.serials.has(serial))) {
        return { certificate, reason: `is revoked by its CA (serial ${serial})` };
      }
    }
    return undefined;
  }

  /** Returns a reason to refuse new peers if the revocation list for a certificate of `path` has expired. */
  staleness(path: readonly Certificate[], now: Date): string | undefined {
    for (const [at, { issuer }] of path.entries()) {
      // A current list replaces an expired one only if both cover the same certificates.
      const scopes = Map.groupBy(this.#listsOf(path, at), ({ scope }) => scope).values();
      if (scopes.every((lists) => lists.some(({ nextUpdate = now }) => nextUpdate >= now))) continue;
      return `can't be checked: the revocation list of "${
        nameText(issuer)
      }" has expired; fetch the current one`;
    }
    return undefined;
  }

  /**
   * Returns the lists that cover `path[at]`. They are matched by signing key, because two CAs may share a
   * name.
   */
  #listsOf(path: readonly Certificate[], at: number): RevocationList[] {
    const [certificate, issuer = certificate] = path.slice(at, at + 2);
    if (certificate === undefined || issuer === undefined) return [];
    const name = nameText(certificate.issuer);
    return this.#lists.filter((list) => nameText(list.issuer) === name && this.#isBy(list, issuer));
  }

  #isBy(list: RevocationList, issuer: Certificate): boolean {
    let known = this.#signers.get(list);
    if (known === undefined) this.#signers.set(list, known = new Map());
    const id = fingerprint256(issuer.raw);
    let isBy = known.get(id);
    if (isBy === undefined) known.set(id, isBy = isSignedBy(list.raw, issuer));
    return isBy;
  }
}

/**
 * Trust settings that OpenSSL writes after a certificate in a block `TRUSTED CERTIFICATE`
 * (`openssl x509 -trustout`): the purposes for which the CA is trusted.
 */

import { DerReader, oidText, Tag } from "./der.ts";

/** The extended key usages, as dotted OIDs, for which a certificate is trusted. */
export interface TrustSettings {
  /** Trusted usages; undefined for all that are not rejected. */
  readonly trusted: readonly string[] | undefined;
  /** Rejected usages. */
  readonly rejected: readonly string[];
}

/** OID of `anyExtendedKeyUsage`, which stands for all usages. */
const ANY = "2.5.29.37.0";

/**
 * Parses the trust settings that follow a certificate; undefined if `rest` is empty.
 *
 * @throws {SyntaxError} If the bytes are not trust settings.
 */
export function readTrustSettings(rest: Uint8Array): TrustSettings | undefined {
  if (rest.length === 0) return undefined;
  const settings = new DerReader(rest).enter(Tag.sequence);
  const trusted = settings.peek() === Tag.sequence ? oids(settings.enter(Tag.sequence)) : undefined;
  const rejected = settings.peek() === Tag.context ? oids(settings.enter(Tag.context)) : [];
  return { trusted, rejected };
}

/** Whether a certificate is trusted for `usage`. */
export function isTrustedFor(usage: string, { trusted, rejected }: TrustSettings): boolean {
  const has = (all: readonly string[]): boolean => all.includes(usage) || all.includes(ANY);
  return !has(rejected) && (trusted === undefined || has(trusted));
}

function oids(list: DerReader): string[] {
  const found: string[] = [];
  while (!list.done) found.push(oidText(list.next(Tag.oid).content));
  return found;
}

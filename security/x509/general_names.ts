/**
 * Parses subject alternative names, and checks them against a CA's name constraints (RFC 5280, 4.2.1.6 and
 * 4.2.1.10).
 *
 * Deno's TLS also checks name constraints, but not in the cases where it only compares issuer names. So they
 * are checked here as rustls does: DNS names and IP addresses are compared, and a constraint on any other
 * kind of name rejects every name of that kind.
 */

import { DerReader, Tag } from "./der.ts";

/** A GeneralName, such as a DNS name or an IP address. */
export interface GeneralName {
  /** DER tag, which gives the kind of name. */
  readonly tag: number;
  /** The name's raw bytes. */
  readonly content: Uint8Array;
}

/** A CA's name constraints. */
export interface NameConstraints {
  /** Permitted subtrees. If there are any of a name's kind, the name must be within one of them. */
  readonly permitted: readonly GeneralName[];
  /** Excluded subtrees. A name must not be within any of them. */
  readonly excluded: readonly GeneralName[];
}

/** DER tag (`[2]`) of a DNS name. */
export const DNS_NAME = 0x82;
/** DER tag (`[6]`) of a URI. */
export const URI = 0x86;
/** DER tag (`[7]`) of an IP address. */
export const IP_ADDRESS = 0x87;
/** DER tag (`[4]`) of a directory name. Every certificate has a directory name: its subject. */
const DIRECTORY_NAME = 0xa4;

/** Tags of all kinds of GeneralName. */
export const GENERAL_NAMES: ReadonlySet<number> = new Set([
  ...[0xa0, 0x81, DNS_NAME, 0xa3, DIRECTORY_NAME],
  ...[0xa5, URI, IP_ADDRESS, 0x88],
]);

const SUBJECT: GeneralName = { tag: DIRECTORY_NAME, content: new Uint8Array() };
/** Matches a host name, optionally with a leading wildcard. */
const HOST = /^(?:\*\.)?[a-z\d_-]+(?:\.[a-z\d_-]+)*$/;
const ascii = new TextDecoder();

/** Parses a sequence of GeneralNames. */
export function readGeneralNames(list: DerReader): GeneralName[] {
  const names: GeneralName[] = [];
  while (!list.done) {
    const { tag, content } = list.next();
    names.push({ tag, content });
  }
  return names;
}

/**
 * Parses the value of a name constraints extension.
 *
 * @throws {SyntaxError} If it is malformed, because it is then unknown which names are allowed.
 */
export function readNameConstraints(value: Uint8Array): NameConstraints {
  const whole = new DerReader(value);
  const parts = whole.enter(Tag.sequence);
  const permitted = readSubtrees(parts, Tag.context);
  const excluded = readSubtrees(parts, Tag.context | 1);
  if (!parts.done || !whole.done) throw new SyntaxError("X.509: name constraints have trailing data");
  return { permitted, excluded };
}

function readSubtrees(parts: DerReader, tag: number): GeneralName[] {
  if (parts.peek() !== tag) return [];
  const subtrees = parts.enter(tag);
  const bases: GeneralName[] = [];
  while (!subtrees.done) {
    const subtree = subtrees.enter(Tag.sequence);
    const base = subtree.next();
    // Reject a subtree with the optional `minimum` or `maximum` field, which RFC 5280 forbids.
    if (!subtree.done || !GENERAL_NAMES.has(base.tag)) {
      throw new SyntaxError("X.509: a name constraint is malformed");
    }
    bases.push(base);
  }
  return bases;
}

/** Whether a certificate with the alternative names `names` satisfies a CA's name constraints. */
export function isWithin(names: readonly GeneralName[], { permitted, excluded }: NameConstraints): boolean {
  return [...names, SUBJECT].every((name) => {
    const bounds = permitted.filter(({ tag }) => tag === name.tag);
    return (bounds.length === 0 || bounds.some((base) => contains(base, name, false))) &&
      !excluded.some((base) => base.tag === name.tag && contains(base, name, true));
  });
}

/** Whether `name` is within the subtree `base`. Returns `doubtful` if that cannot be determined. */
function contains(base: GeneralName, name: GeneralName, doubtful: boolean): boolean {
  if (name.tag === DNS_NAME) {
    return containsHost(text(base), text(name), doubtful);
  }
  return name.tag === IP_ADDRESS ? containsAddress(base.content, name.content, doubtful) : doubtful;
}

function text({ content }: GeneralName): string {
  return ascii.decode(content).toLowerCase();
}

function containsHost(base: string, host: string, doubtful: boolean): boolean {
  const domain = base.replace(/^\./, "");
  if (!HOST.test(host) || (domain !== "" && !HOST.test(domain))) return doubtful;
  if (domain === "" || host.endsWith(`.${domain}`)) return true;
  if (host === domain) return !base.startsWith(".");
  // When checking exclusions (`doubtful` is true), also count a wildcard name that could match the excluded
  // host.
  return doubtful && host.startsWith("*.") && domain.endsWith(host.slice(1));
}

/** Whether an IP address is in the network `base`, which is an address followed by its mask. */
function containsAddress(base: Uint8Array, address: Uint8Array, doubtful: boolean): boolean {
  const { length } = address;
  const mask = base.subarray(length);
  if ((length !== 4 && length !== 16) || (base.length !== 8 && base.length !== 32)) return doubtful;
  if (mask.length !== length) return false; // one is IPv4, the other IPv6
  return address.every((byte, at) => ((byte ^ (base[at] ?? 0)) & (mask[at] ?? 0)) === 0);
}

/**
 * Chooses the names in the certificates of `dask certs`. Authorization rules, sessions and journals know a
 * peer by its subject and alternative names, so a certificate keeps those of the one that it replaces, except
 * where a flag says otherwise.
 */

import { isIP } from "node:net";
import { isDeepStrictEqual } from "node:util";
import type { NameAttributes } from "../../security/material/certificate_authority.ts";
import type { Certificate } from "../../security/x509/certificate.ts";
import { IP_ADDRESS } from "../../security/x509/general_names.ts";
import { identityUri } from "../../security/x509/identity.ts";

/** Subject alternative names of a certificate. */
export interface AlternativeNames {
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly uris: readonly string[];
}

/** All names of a certificate. */
export interface Names extends AlternativeNames {
  readonly subject: NameAttributes;
}

/** The names of a certificate that is being replaced. */
export interface EarlierNames extends Names {
  /** The URI that gives a certificate with other alternative names the same identity. */
  readonly identityUri: string;
}

/** No alternative names. */
export const NO_NAMES: AlternativeNames = { dnsNames: [], ipAddresses: [], uris: [] };

/**
 * Returns the host names for a server's certificate. This package's roles only check the CA, but curl,
 * browsers and Prometheus also verify the host name.
 */
export function namesOfPlace(name: string): AlternativeNames {
  return { dnsNames: [...new Set([name, "localhost"])], ipAddresses: ["127.0.0.1", "::1"], uris: [] };
}

/** Returns the names of a certificate; undefined if it has a kind of name that can't be written again. */
export function namesOf(certificate: Certificate): EarlierNames | undefined {
  const { subject, extensions: { names, dnsNames, uris } } = certificate;
  const ipAddresses = names.filter(({ tag, content }) =>
    tag === IP_ADDRESS && [4, 16].includes(content.length)
  )
    .map(({ content }) =>
      content.length === 4 ? content.join(".") : content.toHex().replaceAll(/(.{4})(?=.)/g, "$1:")
    );
  const isWritable = subject.every(([type]) => ["O", "OU", "CN"].includes(type)) &&
    dnsNames.length + ipAddresses.length + uris.length === names.length;
  if (!isWritable) return undefined;
  return {
    subject: subject as NameAttributes,
    dnsNames,
    ipAddresses,
    uris,
    identityUri: identityUri(certificate),
  };
}

/** Gives a scheduler with new alternative names its earlier identity, which tokens and joined workers pin. */
export function keepingIdentity(names: Names, earlier: EarlierNames | undefined): Names {
  const alternative = ({ dnsNames, ipAddresses, uris }: Names) => [dnsNames, ipAddresses, uris];
  if (earlier === undefined || isDeepStrictEqual(alternative(names), alternative(earlier))) return names;
  return { ...names, uris: [...new Set([...names.uris, earlier.identityUri])] };
}

/** Replaces each kind of alternative name of which `given` has any, by those and the ones in `defaults`. */
export function withGiven(names: Names, given: AlternativeNames, defaults: AlternativeNames): Names {
  const of = (kind: keyof AlternativeNames) =>
    given[kind].length === 0 ? names[kind] : [...new Set([...given[kind], ...defaults[kind]])];
  return {
    subject: names.subject,
    dnsNames: of("dnsNames"),
    ipAddresses: of("ipAddresses"),
    uris: of("uris"),
  };
}

/** Adds a DNS name or an IP address, unless `names` have it. */
export function withHost(names: Names, host: string): Names {
  const kind = isIP(host) === 0 ? "dnsNames" : "ipAddresses";
  // The URL parser gives all notations of an IPv6 address the same text.
  const plain = (one: string) => isIP(one) === 6 ? new URL(`http://[${one}]`).hostname : one;
  return names[kind].map(plain).includes(plain(host)) ? names : { ...names, [kind]: [...names[kind], host] };
}

/** Gives the subject's attributes of one type a new value: all of them, or those that have one of `only`. */
export function withAttribute(
  names: Names,
  type: "O" | "OU",
  value: string,
  only?: readonly string[],
): Names {
  const subject = names.subject.map((old) =>
    old[0] === type && (only?.includes(old[1]) ?? true) ? [type, value] as const : old
  );
  return { ...names, subject };
}

/**
 * Derives a stable identity for a peer from its certificate.
 *
 * A renewed certificate has a new key, serial number and validity period, and maybe a new issuer, but the
 * same names. The identity therefore consists of the whole subject and all alternative names. The latter
 * matter if a CA gives all peers the same subject, as SPIRE does. To keep its identity with other alternative
 * names, a certificate lists its first ones in a URI.
 */

import { createHash } from "node:crypto";
import type { Certificate } from "./certificate.ts";

/** The start of the URI that lists a certificate's first alternative names, as `TAG:HEX,…`. */
const FIRST_NAMES = "urn:dask:first-names:";

/**
 * Returns a hash that is equal for two certificates of the same peer: they have the same names, or have no
 * names and the same key.
 */
export function identityOf(certificate: Certificate): string {
  const { subject, publicKey } = certificate;
  const alternative = firstNames(certificate).map((name) => name.replace(":", " "));
  const hash = createHash("sha256");
  if (subject.length + alternative.length === 0) hash.update(publicKey);
  else hash.update(JSON.stringify([subject, alternative]));
  return hash.digest("hex");
}

/** Returns the URI that gives a certificate with the same subject the identity of `earlier`. */
export function identityUri(earlier: Certificate): string {
  return FIRST_NAMES + firstNames(earlier).join();
}

function firstNames({ extensions: { names, uris } }: Certificate): string[] {
  const listed = uris.find((uri) => uri.startsWith(FIRST_NAMES))?.slice(FIRST_NAMES.length);
  return listed?.split(",").filter((name) => name !== "") ??
    names.map(({ tag, content }) => `${tag} ${content.toHex()}`).sort().map((name) => name.replace(" ", ":"));
}

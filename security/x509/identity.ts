/**
 * Derives a stable identity for a peer from its certificate.
 *
 * A renewed certificate has a new key, serial number and validity period, and maybe a new issuer, but the
 * same names. The identity therefore consists of the whole subject and all alternative names. The latter
 * matter if a CA gives all peers the same subject, as SPIRE does.
 */

import { createHash } from "node:crypto";
import type { Certificate } from "./certificate.ts";

/**
 * Returns a hash that is equal for two certificates of the same peer: they have the same names, or have no
 * names and the same key.
 */
export function identityOf({ subject, extensions: { names }, publicKey }: Certificate): string {
  const alternative = names.map(({ tag, content }) => `${tag} ${content.toHex()}`).sort();
  const hash = createHash("sha256");
  if (subject.length + alternative.length === 0) hash.update(publicKey);
  else hash.update(JSON.stringify([subject, alternative]));
  return hash.digest("hex");
}

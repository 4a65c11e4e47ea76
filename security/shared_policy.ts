/** The part of a scheduler's security settings that it sends to its workers. */

import type { CertificateRule } from "./authorization.ts";

/** Whom a role trusts, as plain data. It has no secrets. */
export interface SharedPolicy {
  /** Entries as in `tlsRevoked`. They apply in addition to the receiver's own. */
  readonly revoked: readonly string[];
  /** Authorization rules, which replace the receiver's own. Absent: its own apply, if it has any. */
  readonly rules?: readonly CertificateRule[];
  /** Revocation lists, DER. They apply in addition to the receiver's own. */
  readonly crls?: readonly Uint8Array[];
  /** The trusted CAs, PEM, which replace the receiver's own. */
  readonly ca?: string;
}

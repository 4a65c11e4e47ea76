/** The part of a scheduler's security settings that it sends to its workers and clients. */

import type { CertificateRule } from "./authorization.ts";

/** Whom a role trusts, as plain data. It has no secrets. */
export interface SharedPolicy {
  /** Entries as in `tlsRevoked`. They apply in addition to the receiver's own. */
  readonly revoked: readonly string[];
  /** Authorization rules. A peer gets the narrower of what they and the receiver's own allow. */
  readonly rules?: readonly CertificateRule[];
  /** Revocation lists, DER. They apply in addition to the receiver's own. */
  readonly crls?: readonly Uint8Array[];
  /** The trusted CAs, PEM. They replace those of a joined worker; other roles keep their own. */
  readonly ca?: string;
  /** The roots that Python's peers must not trust, PEM: the worker issuer. They replace the receiver's. */
  readonly roots?: readonly string[];
}

/** Types that describe a TLS session and the peer's certificate. */

import type { Grant, JoinedPeer } from "../protocol/messages/types/access_grant.ts";

/** Details of the certificate of a `tls://` connection's peer. */
export interface PeerCertificate {
  /** Name in logs: `subject`; if that has no common name, a URI or DNS name, or the fingerprint. */
  readonly name: string;
  /** Distinguished name, such as `CN=worker-1,O=acme`; may be empty. */
  readonly subject: string;
  /** Distinguished name of the issuer. */
  readonly issuer: string;
  /** SHA-256 of the certificate, upper-case hexadecimal with colons. */
  readonly fingerprint256: string;
  /**
   * Identifies the peer: equal for certificates with the same subject and alternative names, such as a
   * certificate and its renewal. For a certificate without any name, it is derived from the public key.
   */
  readonly identity: string;
  /** Serial number, upper-case hexadecimal. */
  readonly serial?: string;
  /** Expiry time, such as `"2027-01-31T12:00:00.000Z"`. */
  readonly validTo?: string;
  /**
   * Role and rights of the certificate. Absent if `authorization` is not configured: then everything is
   * allowed. A peer with `joined` always has one.
   */
  readonly grant?: Grant;
  /** The ids of a join token, or of a worker that joined by one. Absent for other certificates. */
  readonly joined?: JoinedPeer;
}

/** Details of a connection's TLS session. */
export interface TlsInfo {
  /** `"TLSv1.2"` or `"TLSv1.3"`. */
  readonly protocol: string;
  /** OpenSSL's name of the negotiated suite. */
  readonly cipher: string;
  /** The peer's certificate. */
  readonly peer: PeerCertificate;
}

/** Requirements on a peer that are checked before the first byte is read or written. */

import type { TlsInfo } from "./tls_session_info.ts";
import { cipherAllowed } from "./ciphers/ciphers.ts";
import type { TlsRole } from "./roles.ts";
import { policyRefusal, type TlsPeer } from "./tls_errors.ts";
import {
  type Certificate,
  certificateName,
  fingerprint256,
  nameText,
  parseCertificate,
} from "./x509/certificate.ts";
import { identityOf } from "./x509/identity.ts";

/** The parts of a {@linkcode TlsContext} that are not secret. */
export interface TlsContextOptions {
  /** The role whose certificate is presented. */
  readonly role: TlsRole;
  /** Whether unencrypted connections are forbidden. */
  readonly requireEncryption: boolean;
  /** Lowest TLS version. */
  readonly minVersion: "1.2" | "1.3";
  /** Highest TLS version. */
  readonly maxVersion: "1.2" | "1.3";
  /** Allowed cipher suites; undefined if all are allowed. */
  readonly ciphers: ReadonlySet<string> | undefined;
  /** Whether TCP keep-alive is enabled. */
  readonly keepAlive: boolean;
  /** Whether small messages are sent without delay (`TCP_NODELAY`). */
  readonly noDelay: boolean;
  /** The role's certificate. */
  readonly certificate: Certificate;
  /** The role's certificate, followed by its intermediates. */
  readonly chain: readonly Certificate[];
}

/** Result of a TLS handshake. */
export interface HandshakeResult {
  /** Whether the TLS layer verified the peer's chain against our CA. */
  readonly authorized: boolean;
  /** The peer's certificate, DER; `undefined` if it presented none. */
  readonly certificate: Uint8Array | undefined;
  /** Negotiated version, such as `"TLSv1.3"`. */
  readonly protocol: string | null;
  /** Negotiated suite, OpenSSL's name. */
  readonly cipher: string;
}

const VERSIONS: readonly string[] = ["TLSv1.2", "TLSv1.3"];

/**
 * Accepts or refuses a peer whose handshake is complete. The TLS layer is configured to enforce most of this
 * too; the checks are repeated as defence in depth.
 *
 * @throws {TlsRefusedError} If the peer is refused; the refusal is always final.
 */
export function checkPeer(
  facts: HandshakeResult,
  context: Pick<TlsContextOptions, "ciphers" | "minVersion" | "maxVersion">,
  peer: TlsPeer,
): TlsInfo {
  const { certificate, protocol, cipher } = facts;
  if (certificate === undefined || certificate.length === 0) {
    throw policyRefusal(peer, "it showed no certificate");
  }
  if (!facts.authorized) {
    throw policyRefusal(peer, 'its certificate does not lead to the CA in "tlsCaFile"');
  }
  const parsed = read(certificate, peer);
  const name = certificateName(parsed);
  const version = VERSIONS.indexOf(protocol ?? "");
  if (
    version < VERSIONS.indexOf(`TLSv${context.minVersion}`) ||
    version > VERSIONS.indexOf(`TLSv${context.maxVersion}`)
  ) {
    throw policyRefusal(peer, `${protocol ?? "no TLS version"} was negotiated, which is not allowed here`);
  }
  if (!cipherAllowed(context.ciphers, cipher)) {
    throw policyRefusal(peer, `cipher suite ${cipher} was negotiated, which "tlsCiphers" does not allow`);
  }
  return {
    protocol: protocol ?? "",
    cipher,
    peer: {
      name,
      subject: nameText(parsed.subject),
      issuer: nameText(parsed.issuer),
      fingerprint256: fingerprint256(parsed.raw),
      identity: identityOf(parsed),
      serial: parsed.serial,
      validTo: parsed.validTo.toISOString(),
    },
  };
}

function read(certificate: Uint8Array, peer: TlsPeer): Certificate {
  try {
    return parseCertificate(certificate);
  } catch (cause) {
    const why = cause instanceof SyntaxError ? `: ${cause.message}` : "";
    throw policyRefusal(peer, `its certificate can't be read${why}`, { cause });
  }
}

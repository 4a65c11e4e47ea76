/**
 * Translates the error codes and messages of the TLS layer into explanations that say what to do.
 *
 * It matters which side refused: "we refused the peer's certificate" and "the peer refused ours" have
 * different remedies. A received TLS alert is the peer's refusal; any other error is ours.
 */

import { codeOf, DistributedError } from "../internal/errors.ts";

/** Which side refused a TLS connection. */
export type RefusingSide = "here" | "peer";

/**
 * Why a peer was refused: its TLS handshake failed, its certificate is revoked, or the authorization rules do
 * not allow its certificate the role.
 */
export type RefusalKind = "handshake" | "revoked" | "unauthorized";

/** TLS, or this package's certificate policy, refused a connection. */
export class TlsRefusedError extends DistributedError {
  /** Whether retrying is pointless, for example because a certificate was refused. */
  readonly final: boolean;
  /** The side that refused. */
  readonly side: RefusingSide;
  /** Category of the refusal. */
  readonly kind: RefusalKind;

  /** Creates the error. For internal use. */
  constructor(
    message: string,
    verdict: { final: boolean; side: RefusingSide; kind?: RefusalKind },
    options?: ErrorOptions,
  ) {
    super("TLS_REFUSED", message, options);
    this.kind = verdict.kind ?? "handshake";
    this.final = verdict.final;
    this.side = verdict.side;
  }
}

/** Describes the peer of a connection, for error messages. */
export interface TlsPeer {
  /** `"dial"` if we connected to the peer, `"accept"` if it connected to us. */
  readonly way: "dial" | "accept";
  /** The peer's `host:port`. */
  readonly address: string;
  /** Quoted name of our own certificate, for messages such as "the peer refused …". */
  readonly own: string;
  /** Subject of the peer's certificate, if it is known. */
  readonly shown?: string;
}

interface Verdict {
  readonly side: RefusingSide;
  readonly final: boolean;
  readonly kind?: RefusalKind;
  readonly reason: (peer: TlsPeer) => string;
}

type Rule = readonly [pattern: RegExp, verdict: Verdict];

const HERE = { side: "here", final: true } as const;
const PEER = { side: "peer", final: true } as const;

/** Explanations of TLS alerts (RFC 8446, 6.2), by the names in OpenSSL and rustls. */
const ALERTS: readonly Rule[] = [
  [/CERTIFICATE_?REQUIRED/i, {
    ...PEER,
    reason: () => "it demands a certificate and got none: set this role's certificate and key",
  }],
  [/UNKNOWN_?CA/i, {
    ...PEER,
    reason: ({ own }) => `it does not trust the issuer of our certificate ${own}`,
  }],
  // RFC 8446 uses this alert both for expired certificates and for those that are not valid yet.
  [/CERTIFICATE_?EXPIRED/i, {
    ...PEER,
    reason: ({ own }) => `our certificate ${own} has expired or is not valid yet, by its clock`,
  }],
  [/CERTIFICATE_?REVOKED/i, { ...PEER, reason: ({ own }) => `our certificate ${own} is revoked` }],
  [/(?:BAD|UNSUPPORTED)_?CERTIFICATE|CERTIFICATE_?UNKNOWN|ACCESS_?DENIED/i, {
    ...PEER,
    reason: ({ own }) => `it refused our certificate ${own}: its log has the reason`,
  }],
  [/DECRYPT_?ERROR/i, {
    ...PEER,
    reason: ({ own }) =>
      `it could not verify a signature: either our private key does not match our certificate ${own}, or ` +
      "it trusts another CA with the same name as our CA",
  }],
  [/PROTOCOL_?VERSION/i, {
    ...PEER,
    reason: () => 'the two sides have no TLS version in common: compare "tlsMinVersion" and "tlsMaxVersion"',
  }],
  [/HANDSHAKE_?FAILURE|INSUFFICIENT_?SECURITY/i, {
    ...PEER,
    reason: () => "it found no acceptable certificate, cipher suite or signature algorithm",
  }],
];

const OWN_VERDICTS: readonly Rule[] = [
  [/NOT_RETURN_A_CERTIFICATE|sent no certificates/i, {
    ...HERE,
    reason: () => "it showed no certificate",
  }],
  [/CERT_HAS_EXPIRED|\bexpired\b/i, { ...HERE, reason: () => "its certificate has expired" }],
  [/KEY_USAGE_BIT_INCORRECT|ECC_CERT_NOT_FOR_SIGNING/i, {
    ...HERE,
    reason: () =>
      "the key usage of either its certificate or our certificate lacks digitalSignature, which handshakes need",
  }],
  [/CERT_NOT_YET_VALID|not ?(?:yet )?valid ?yet/i, {
    ...HERE,
    reason: () => "its certificate is not valid yet: compare the clocks",
  }],
  [/CERT_REVOKED/i, { ...HERE, reason: () => "its certificate is revoked" }],
  [/InvalidPurpose|extended key usage/i, {
    ...HERE,
    reason: ({ way }) =>
      `its certificate may not be used as a ${
        way === "dial" ? "server's" : "client's"
      }: see its extended key usage`,
  }],
  [/SELF_SIGNED|UNABLE_TO_GET_ISSUER|UnknownIssuer|CERT_UNTRUSTED|INVALID_CA/i, {
    ...HERE,
    reason: () => 'its certificate does not lead to the CA in "tlsCaFile"',
  }],
  // These codes do not identify the problem: Deno reports UNABLE_TO_VERIFY for almost everything,
  // INVALID_PURPOSE for an issuer that is not a CA, and UNHANDLED_CRITICAL_EXTENSION for name constraints. If
  // the peer's certificates are known, `explain_rejection.ts` gives the exact reason instead.
  [/UNABLE_TO_VERIFY|INVALID_PURPOSE|UNHANDLED_CRITICAL_EXTENSION|PATH_LENGTH_EXCEEDED/i, {
    ...HERE,
    reason: ({ way, shown }) => {
      const which = way === "dial" ? 'server; "client.ts check" with this address tells which' : "client";
      return `its certificate${
        shown === undefined ? "" : ` "${shown}"`
      } can't be verified: it was not issued by the CA in ` +
        '"tlsCaFile", has expired, is not valid yet, is X.509 v1, has a critical extension that is not understood, ' +
        "a certificate in its chain is malformed, " +
        "a CA in its chain may not sign it, the peer does not have its private key, or its extended key usage is " +
        `not that of a ${which}`;
    },
  }],
  [/(?:CERT|PROVIDER)_SIGNATURE_FAILURE|BadSignature|BAD_SIGNATURE|DECRYPTION_FAILED/i, {
    ...HERE,
    reason: () => "a signature of its certificate or handshake is wrong: it does not own that certificate",
  }],
  [/invalid peer certificate|\bCERT_/i, { ...HERE, reason: () => "its certificate can't be accepted" }],
  [/WRONG_VERSION_NUMBER|InvalidContentType|corrupt message/i, {
    ...HERE,
    reason: ({ way }) =>
      way === "dial"
        ? "it does not speak TLS: the port may be a plain tcp:// port"
        : "it does not speak TLS: did it dial tcp:// instead of tls://?",
  }],
  [/UNSUPPORTED_PROTOCOL|VERSION_TOO_LOW|NO_PROTOCOLS|peer is incompatible/i, {
    ...HERE,
    reason: () =>
      'the two sides have no TLS version or cipher suite in common: compare "tlsMinVersion" and "tlsMaxVersion"',
  }],
  [/NO_SHARED_CIPHER|NO_CIPHER/i, { ...HERE, reason: () => "the two sides have no cipher suite in common" }],
  [/HANDSHAKE[_ ]TIMEOUT/i, {
    side: "here",
    final: false,
    reason: () => "it did not complete the TLS handshake in time",
  }],
];

/** The peer disconnected without an alert: it may have refused our certificate, or may be shutting down. */
const HANG_UP: Verdict = {
  side: "peer",
  final: false,
  reason: ({ way, own }) =>
    way === "dial"
      ? `it closed the connection during the TLS handshake: it is going down, or refuses our certificate ${own}; its log ` +
        "has the reason"
      : "it closed the connection during the TLS handshake: it went away, or refuses our certificate; its log has the reason",
};

/**
 * Converts `error` to a `TlsRefusedError` if it is a TLS refusal; returns other errors unchanged.
 *
 * @param during When the error occurred. During the handshake, a connection reset also counts as a refusal.
 */
export function asRefusal(error: Error, peer: TlsPeer, during: "handshake" | "open"): Error {
  if (error instanceof TlsRefusedError) return error;
  const code = codeOf(error);
  const verdict = verdictOf(`${code} ${error.message}`, code, during);
  if (verdict === undefined) return error;
  return refused(verdict, peer, error);
}

/** Returns the error for a peer that disconnected during the handshake without sending an alert. */
export function hungUp(peer: TlsPeer): TlsRefusedError {
  return refused(HANG_UP, peer, undefined);
}

/** Returns the error for a peer that our own policy refuses. */
export function policyRefusal(
  peer: TlsPeer,
  reason: string,
  options?: ErrorOptions & { readonly kind?: RefusalKind },
): TlsRefusedError {
  return refused({ ...HERE, kind: options?.kind ?? "handshake", reason: () => reason }, peer, options?.cause);
}

/**
 * Returns the error for a peer with a valid chain that did not sign the handshake with its certificate's key.
 */
export function wrongKey(peer: TlsPeer, cause: Error): TlsRefusedError {
  return policyRefusal(
    peer,
    'its certificate leads to the CA in "tlsCaFile", but it did not prove that it has the private key: its key belongs to ' +
      "another certificate, or is an RSA key of less than 2048 bits, or somebody is using a copy of the certificate",
    { cause },
  );
}

function verdictOf(text: string, code: string, during: "handshake" | "open"): Verdict | undefined {
  // "peer is incompatible: …" is our own refusal, although it mentions an alert: Deno reports it with the
  // code of the alert that we sent.
  if (/alert/i.test(text) && !/peer is incompatible/i.test(text)) {
    return ALERTS.find(([pattern]) => pattern.test(text))?.[1] ??
      { ...PEER, final: false, reason: () => `it ended the handshake with ${text.trim()}` };
  }
  const own = OWN_VERDICTS.find(([pattern]) => pattern.test(text))?.[1];
  if (own !== undefined) return own;
  if (during === "open") return undefined;
  if (code === "ECONNRESET" || code === "EPIPE") return HANG_UP;
  if (code.startsWith("ERR_SSL") || code.startsWith("ERR_TLS")) {
    return { side: "here", final: false, reason: () => `the TLS handshake failed (${text.trim()})` };
  }
  return undefined;
}

function refused(verdict: Verdict, peer: TlsPeer, cause: unknown): TlsRefusedError {
  const whom = peer.way === "dial" ? `"${peer.address}"` : `the peer at "${peer.address}"`;
  const who = verdict.side === "here"
    ? `TLS connection with ${whom} refused`
    : `TLS connection was refused by ${whom}`;
  return new TlsRefusedError(
    `${who}: ${verdict.reason(peer)}`,
    verdict,
    cause === undefined ? undefined : { cause },
  );
}

/**
 * Join tokens: creating one, and its text, which is one line. After the prefix comes base64url of a DER
 * sequence (address, scheduler identity, key, certificate, CAs) and a checksum.
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { asBuffer, concatenate, hasSameBytes } from "../../internal/bytes.ts";
import { messageOf } from "../../internal/errors.ts";
import { decodeTextFile } from "../../internal/user_files.ts";
import { allowsSubmit, idIn, joinIdKind, joinUris, newJoinId, usesUris } from "../join_ids.ts";
import { unwrapped } from "../material/token_text.ts";
import { loadTlsContext, type TlsContext } from "../live/tls_context.ts";
import { CLOCK_SKEW_MS, loadSigner, type Pair } from "../material/certificate_authority.ts";
import { SecurityError } from "../material/errors.ts";
import { hidden } from "../material/redaction.ts";
import type { Security } from "../security.ts";
import { type Certificate, nameText, parseCertificate } from "../x509/certificate.ts";
import { der, DerReader, Tag } from "../x509/der.ts";
import { identityOf } from "../x509/identity.ts";
import { keyPem, makeCertificate, makeKeys } from "../x509/issue_certificate.ts";
import { BEGIN, pem, readPem } from "../x509/pem.ts";
import { withoutPool } from "../../internal/buffer_pool.ts";

export { looksLikeToken } from "../material/token_text.ts";

/** What a worker needs to join a cluster. Inspecting it does not reveal the key. */
export interface JoinToken {
  /** The token's id, `token-T`, which is not secret. */
  readonly id: string;
  /** The id of its issuer, `issuer-I`, which tells clusters apart. */
  readonly issuer: string;
  /** The scheduler's address. */
  readonly address: string;
  /** The `identity` of the scheduler's certificate. */
  readonly schedulerIdentity: string;
  /** The cluster's CAs, PEM. */
  readonly ca: string;
  /** The certificate that can request a worker's certificate, PEM. */
  readonly cert: string;
  /** The private key of `cert`, PEM. */
  readonly key: string;
  /** When `cert` expires. */
  readonly expires: Date;
  /** Whether the tasks of its workers may call actors and submit tasks. */
  readonly allowSubmit: boolean;
}

/** The cluster and the terms of a new token. */
export interface TokenOptions {
  /** The token issuer. */
  readonly issuer: Pair;
  /** The scheduler's address. */
  readonly address: string;
  /** The scheduler's certificate. */
  readonly scheduler: Certificate;
  /** The cluster's CAs, PEM. */
  readonly ca: string;
  /** How long the token is valid, in milliseconds. It never outlives its issuer. */
  readonly ttlMs: number;
  /** Whether the tasks of its workers may call actors and submit tasks. */
  readonly allowSubmit: boolean;
  /** How many workers it admits. Default: any number. */
  readonly uses?: number | undefined;
}

const PREFIX = "dasktoken1_";
/** The prefix of any version. */
const ANY_PREFIX = /dasktoken\d+_/g;
const CHECKSUM_BYTES = 6;
const COPY_AGAIN = 'copy it again, or make a new one with "dask token"';

/**
 * Creates a token.
 *
 * @throws {SecurityError} If the issuer can't sign.
 */
export async function makeToken(options: TokenOptions): Promise<JoinToken> {
  const { certificate, issuer } = await loadSigner(options.issuer);
  const [id, keys, now] = [newJoinId("token"), await makeKeys(), Date.now()];
  const cert = await makeCertificate({
    subject: [["CN", id]],
    uris: [...joinUris("token", id, options.allowSubmit), ...usesUris(options.uses)],
    usages: ["clientAuth"],
    validFrom: new Date(now - CLOCK_SKEW_MS),
    validTo: new Date(Math.min(now + options.ttlMs, certificate.validTo.getTime())),
    publicKey: keys.publicKey,
    issuer,
  });
  const { address, ca, scheduler } = options;
  return tokenOf({ address, schedulerIdentity: identityOf(scheduler), ca, cert, key: await keyPem(keys) });
}

function tokenOf(parts: Omit<JoinToken, "id" | "issuer" | "expires" | "allowSubmit">): JoinToken {
  const certificate = parseCertificate(parts.cert);
  const id = idIn(certificate, "token");
  if (id === undefined) throw new SyntaxError("its certificate has no id");
  const issuer = /issuer-[0-9a-f]{12}/.exec(nameText(certificate.issuer))?.[0] ?? "";
  const shown = {
    id,
    address: parts.address,
    expires: certificate.validTo,
    allowSubmit: allowsSubmit(certificate),
  };
  return hidden({ ...parts, ...shown, issuer }, "JoinToken", () => shown);
}

/** Returns the text of a token, without a line break. */
export function encodeToken({ address, schedulerIdentity, key, cert, ca }: JoinToken): string {
  const body = der(
    Tag.sequence,
    der(Tag.utf8String, new TextEncoder().encode(address)),
    der(Tag.octetString, Uint8Array.fromHex(schedulerIdentity)),
    ...[key, cert, ca].flatMap((text) => readPem(text).map(({ content }) => content)),
  );
  return PREFIX + asBuffer(concatenate([body, checksumOf(body)])).toString("base64url");
}

function checksumOf(body: Uint8Array): Uint8Array {
  return createHash("sha256").update(body).digest().subarray(0, CHECKSUM_BYTES);
}

/**
 * Reads a token as people paste or save it: with quotes, line breaks or spaces, in UTF-8 or UTF-16. It does
 * not check whether the token has expired.
 *
 * @param label Names the source in errors.
 * @throws {SecurityError} If it is not a whole token. The message says why, and never quotes the input.
 */
export function decodeToken(input: string | Uint8Array, label: string = "The token"): JoinToken {
  try {
    const text = typeof input === "string" ? input : decodeTextFile(input);
    const parts = new DerReader(bodyOf(text)).enter(Tag.sequence);
    const address = new TextDecoder().decode(parts.next(Tag.utf8String).content);
    const schedulerIdentity = parts.next(Tag.octetString).content.toHex();
    const next = (kind: string) => pem(kind, parts.next(Tag.sequence).whole);
    const [key, cert] = [next("PRIVATE KEY"), next("CERTIFICATE")];
    let ca = next("CERTIFICATE");
    while (!parts.done) ca += next("CERTIFICATE");
    return tokenOf({ address, schedulerIdentity, ca, cert, key });
  } catch (cause) {
    throw new SecurityError(`${label} can't be used: ${messageOf(cause)}`, { cause });
  }
}

/** Returns the DER in a token's text, after verifying its checksum. */
function bodyOf(given: string): Uint8Array {
  const text = unwrapped(given);
  const fault = textFault(text, given);
  if (fault !== undefined) throw new SyntaxError(fault);
  const base64 = text.slice(PREFIX.length);
  const bytes = withoutPool(() => Buffer.from(base64, "base64url"));
  let body: Uint8Array;
  try {
    body = new DerReader(bytes.subarray(0, -CHECKSUM_BYTES)).next(Tag.sequence).whole;
  } catch {
    throw new SyntaxError(`it is cut off, or a part is missing (${text.length} characters): ${COPY_AGAIN}`);
  }
  if (!hasSameBytes(bytes.subarray(body.length, body.length + CHECKSUM_BYTES), checksumOf(body))) {
    throw new SyntaxError(`it was changed, so that its checksum is wrong: ${COPY_AGAIN}`);
  }
  if (base64.length > Math.ceil((body.length + CHECKSUM_BYTES) * 4 / 3)) {
    throw new SyntaxError("there is other text after the token: remove that");
  }
  return body;
}

/** Returns why `text`, which is `given` without spaces and quotes, is not a single token of this version. */
function textFault(text: string, given: string): string | undefined {
  if (text === "") return 'it is empty: make a token with "dask token"';
  const prefixes = text.match(ANY_PREFIX) ?? [];
  if (prefixes.length === 0) {
    if (joinIdKind(text) === "token") {
      return 'it is only the id of a token: give the long line of "dask token"';
    }
    return given.includes(BEGIN)
      ? 'it is a certificate, key or configuration file: make a token with "dask token"'
      : `it does not begin with "${PREFIX}": ${COPY_AGAIN}`;
  }
  if (prefixes.length > 1) return `it has ${prefixes.length} tokens: keep only one`;
  if (prefixes[0] !== PREFIX) return "it is from another release: use the same release on all machines";
  if (!text.startsWith(PREFIX)) return `there is other text before "${PREFIX}": remove that`;
  if (!/^[\w-]+$/.test(text)) return `it has other text in it or after it: ${COPY_AGAIN}`;
  return undefined;
}

/**
 * Returns why the certificate `pem` is not valid by this machine's clock, as a predicate; undefined if it is.
 *
 * @param remedy What to do if it has really expired.
 */
export function periodFault(pem: string, remedy: string): string | undefined {
  const [{ validFrom, validTo }, now] = [parseCertificate(pem), new Date()];
  const clock = `and now is ${now.toISOString()} by this machine's clock`;
  if (validFrom > now) return `is not valid before ${validFrom.toISOString()}, ${clock}: compare the clocks`;
  if (validTo >= now) return undefined;
  return `has expired on ${validTo.toISOString()}, ${clock}: if that is wrong, set the clock, and otherwise ${remedy}`;
}

/**
 * Returns the context with which a worker dials the scheduler to request its certificate.
 *
 * @param base Gives the TLS versions, cipher suites and socket options; its other fields are ignored.
 * @throws {SecurityError} If the token is not valid now.
 */
export async function tokenContext(token: JoinToken, base: Security = {}): Promise<TlsContext> {
  const fault = periodFault(token.cert, 'make a new one with "dask token"');
  if (fault !== undefined) throw new SecurityError(`The token ${token.id} ${fault}`);
  const { tlsMinVersion, tlsMaxVersion, tlsCiphers, extraConnArgs } = base;
  return await loadTlsContext({
    ...tlsMinVersion && { tlsMinVersion },
    ...tlsMaxVersion && { tlsMaxVersion },
    ...tlsCiphers && { tlsCiphers },
    ...extraConnArgs && { extraConnArgs },
    tlsCaFile: token.ca,
    tlsWorkerCert: token.cert,
    tlsWorkerKey: token.key,
    tlsSchedulerIdentity: token.schedulerIdentity,
  }, "worker");
}

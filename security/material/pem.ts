/**
 * Loads certificates and keys from an option that is either a file path or PEM text, with errors that say how
 * to fix the input.
 */

import { runtime } from "../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { decodeTextFile, readUserFile } from "../../internal/user_files.ts";
import { type Certificate, parseCertificate } from "../x509/certificate.ts";
import { DerReader, Tag } from "../x509/der.ts";
import { BEGIN, pem, type PemBlock, readPem } from "../x509/pem.ts";
import { readTrustSettings } from "../x509/trust_settings.ts";
import { SecurityError } from "./errors.ts";

/** The parsed PEM contents of one option. */
export interface Source {
  /** Names the option and the file for messages; never shows the content. */
  readonly label: string;
  /** All PEM blocks, including malformed ones. */
  readonly blocks: readonly PemBlock[];
  /** Suffix for error messages that says what the source contains instead; empty if that is unknown. */
  readonly hint: string;
}

/** Maximum file size: more than any chain needs. It guards against a wrong path to a huge file. */
const MAX_BYTES = 4 * 1024 * 1024;
/** The start of PEM text that is itself in base64, as in a Kubernetes Secret. */
const BEGIN_IN_BASE64 = "LS0tLS1CRUdJTi";
const CERTIFICATES: readonly string[] = ["CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE"];

/**
 * Whether an option's value is PEM text rather than a path. Dask's rule is that it contains a newline. PEM
 * that has lost its newlines or is in base64 counts too, so that an error never prints a key as a path.
 */
export function isPemText(value: string): boolean {
  return value.includes("\n") || value.includes(BEGIN) || value.startsWith(BEGIN_IN_BASE64);
}

/**
 * Parses PEM text into a {@linkcode Source}. Text on one line may have its line breaks written as `\n`, as in
 * JSON and `.env` files.
 */
export function sourceOf(label: string, given: string): Source {
  const text = given.trim().includes("\n") ? given : given.replaceAll(/(?:\\r)?\\n/g, "\n");
  const blocks = readPem(text);
  return { label, blocks, hint: blocks.length === 0 ? whyNone(text) : `; it holds ${kindsOf(blocks)}` };
}

/**
 * The PEM blocks of `value`: a path, or PEM text if it has a newline (Dask's rule).
 *
 * @param option Name of the option, for messages.
 * @throws {SecurityError} If the file can't be read.
 */
export async function readPems(option: string, value: string): Promise<Source> {
  if (!isPemText(value)) {
    const label = `"${option}" file "${value}"`;
    const bytes = await readBytes(label, value, MAX_BYTES);
    refuseDer(bytes, option, label);
    return sourceOf(label, textOf(label, bytes));
  }
  return sourceOf(`"${option}" (PEM text)`, value);
}

/** Returns the PEM text of a certificate. */
export function certificatePem({ raw }: Certificate): string {
  return pem("CERTIFICATE", raw);
}

/** Decodes the file that `label` names. Throws a {@linkcode SecurityError} if it is not text. */
export function textOf(label: string, bytes: Uint8Array): string {
  try {
    return decodeTextFile(bytes);
  } catch (cause) {
    throw new SecurityError(`${label} is not PEM: ${reasonOf(cause)}`, { cause });
  }
}

/**
 * Returns the certificates of a source, in order.
 *
 * @throws {SecurityError} If any block is malformed, as in OpenSSL; otherwise a truncated certificate would
 * be dropped silently.
 */
export function certificatesOf({ label, blocks }: Source): Certificate[] {
  const found: Certificate[] = [];
  for (const block of blocks) {
    if (block.fault !== undefined) throw blockError(label, block, block.fault);
    if (!CERTIFICATES.includes(block.kind)) continue;
    if (block.isEncrypted) throw blockError(label, block, "is encrypted");
    try {
      found.push(certificateIn(block));
    } catch (cause) {
      throw blockError(label, block, `is a certificate that can't be read: ${reasonOf(cause)}`, cause);
    }
  }
  return found;
}

/**
 * Parses a certificate block. Like OpenSSL, ignores bytes after the certificate, except for trust settings.
 */
function certificateIn({ kind, content }: PemBlock): Certificate {
  const { whole, content: parts } = new DerReader(content).next(Tag.sequence);
  const certificate = parseCertificate(whole);
  checkSigned(new DerReader(parts));
  if (kind !== "TRUSTED CERTIFICATE") return certificate;
  return { ...certificate, trust: readTrustSettings(content.subarray(whole.length)) };
}

/**
 * Checks that a certificate consists of a signed part, an algorithm and a signature, and nothing else.
 * {@linkcode parseCertificate} reads only the signed part.
 */
function checkSigned(parts: DerReader): void {
  for (const tag of [Tag.sequence, Tag.sequence, Tag.bitString]) parts.next(tag);
  if (!parts.done) throw new SyntaxError("there is trailing data after its signature");
}

/**
 * Returns the error for a malformed PEM block, such as `"tlsCaFile" file "ca.pem": block 2 (CERTIFICATE, line
 * 31) has no end: …`.
 */
export function blockError(
  label: string,
  { number, kind, line }: PemBlock,
  fault: string,
  cause?: unknown,
): SecurityError {
  const options = cause === undefined ? undefined : { cause };
  return new SecurityError(`${label}: block ${number} (${kind}, line ${line}) ${fault}`, options);
}

function reasonOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}

function kindsOf(blocks: readonly PemBlock[]): string {
  return [...new Set(blocks.map(({ kind }) => `a ${kind}`))].join(" and ");
}

/** Says why text has no block that OpenSSL would recognize either; empty if it does not resemble PEM. */
function whyNone(text: string): string {
  if (text.trim() === "") return "; it is empty";
  if (text.startsWith(BEGIN_IN_BASE64)) return '; it is PEM encoded in base64: decode it with "base64 -d"';
  const at = text.indexOf(BEGIN);
  if (at < 0) return "";
  if (!/[\r\n]/.test(text.trim())) return "; it has no line breaks, which PEM needs";
  if (!text.trim().includes("\n")) return "; its lines end with CR alone: save it with LF or CRLF";
  const line = text.slice(0, at).split("\n").length;
  return `; line ${line} must be "${BEGIN}…-----" with nothing before or after it`;
}

/**
 * Returns the content of a file.
 *
 * @param most Maximum size in bytes.
 * @throws {SecurityError} If the file can't be read.
 */
export async function readBytes(label: string, path: string, most: number): Promise<Uint8Array> {
  try {
    return await readUserFile(path, most);
  } catch (cause) {
    throw new SecurityError(`Cannot read ${label}: ${whyUnreadable(cause, path)}`, { cause });
  }
}

function refuseDer(bytes: Uint8Array, option: string, label: string): void {
  if (!isDer(bytes)) return;
  if (isPkcs12(bytes)) {
    const convert = 'take them out with "openssl pkcs12 -in FILE -noenc -out FILE.pem"';
    throw new SecurityError(
      `${label} is a PKCS#12 store of certificates and keys, but PEM is required: ${convert}`,
    );
  }
  const command = option.endsWith("Key") ? "pkey" : "x509";
  throw new SecurityError(
    `${label} is DER, but PEM is required: convert it with "openssl ${command} -inform DER -in FILE -out FILE.pem"`,
  );
}

/** Whether DER bytes are PKCS#12: a sequence that starts with version 3. (Keys have version 0 or 1.) */
function isPkcs12(bytes: Uint8Array): boolean {
  const length = bytes[1] ?? 0;
  const at = length < 0x80 ? 2 : 2 + (length & 0x7f);
  return bytes[at] === 0x02 && bytes[at + 1] === 1 && bytes[at + 2] === 3;
}

/**
 * Whether bytes look like DER: a sequence with a multi-byte length, or with a length that matches the file.
 */
function isDer(bytes: Uint8Array): boolean {
  const [tag, length = 0] = bytes;
  return tag === 0x30 && (length >= 0x80 || length === bytes.length - 2);
}

/** Why a file could not be read, with what to do about it. */
function whyUnreadable(cause: unknown, path: string): string {
  const fault = systemFaultOf(cause);
  if (fault === "absent") return "there is no such file";
  if (fault === "unpermitted") {
    return `${runtime.name} lacks the permission; run it with ${runtime.readFlag}="${path}"`;
  }
  if (fault === "denied") return "the operating system denies access to this user";
  return cause instanceof Error ? cause.message : String(cause);
}

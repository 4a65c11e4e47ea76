/**
 * Tests whether Deno's own certificate parser (rustls' webpki) can parse a certificate. If it can't, Deno's
 * client skips the proof of key possession. `strict_der.ts` should already have refused such a certificate;
 * this is a second line of defence, which tests the webpki of the running Deno.
 *
 * The test creates an HTTP client with the certificate and an unrelated key: webpki parses the certificate
 * before it compares the keys, so the error message shows whether parsing succeeded. This opens no
 * connection, and needs no permission.
 *
 * Node and Bun need no such test: OpenSSL and BoringSSL fail the handshake if they can't parse a certificate.
 */

import { generateKeyPairSync } from "node:crypto";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { VerificationCache } from "./verification_cache.ts";
import { pem } from "./pem.ts";
import type { Certificate } from "./certificate.ts";

type Readable = Pick<Certificate, "raw">;

/** Deno's error message for a certificate that it can parse, which says that the key does not match. */
let expected: string | undefined;
let unrelatedKey: string | undefined;
const read = new VerificationCache();

/**
 * Whether webpki can parse `certificate`.
 *
 * @param good A certificate that is known to parse. Its error message is the reference, so that this does not
 * depend on Deno's wording.
 */
export function isReadable(certificate: Readable, good: Readable): boolean {
  if (runtime.name !== "Deno") return true;
  expected ??= webpkiError(good);
  return read.passes([certificate.raw], () => webpkiError(certificate) === expected);
}

/**
 * Whether {@linkcode isReadable} can detect unparsable certificates: `good` and a corrupted copy of it must
 * give different errors. The errors are equal if Deno can't create an HTTP client for another reason, such as
 * a missing `DENO_CERT` file.
 */
export function canAsk(good: Readable): boolean {
  if (runtime.name !== "Deno") return true;
  return webpkiError(good) !== webpkiError({ raw: Uint8Array.from([...good.raw, 0]) });
}

/**
 * Returns Deno's error message for a client with this certificate. The wording depends on the Deno version.
 */
export function webpkiError({ raw }: Readable): string {
  unrelatedKey ??= generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey
    .export({ type: "pkcs8", format: "pem" }).toString();
  try {
    Deno.createHttpClient({ cert: pem("CERTIFICATE", raw), key: unrelatedKey }).close();
    return "";
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

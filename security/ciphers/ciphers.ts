/**
 * Enforces the `tlsCiphers` option. Deno's TLS layer ignores its `ciphers` option, so the negotiated suite is
 * checked after the handshake, before any data is exchanged.
 */

import { type CipherString, expandCipherString } from "./cipher_string.ts";
import { ContradictionError } from "../material/errors.ts";

/** A supported TLS version. */
export type TlsVersion = "1.2" | "1.3";

/** Suites that Deno can negotiate, by OpenSSL's names, in its order of preference. */
export const DENO_SUITES: readonly string[] = [
  "TLS_AES_256_GCM_SHA384",
  "TLS_AES_128_GCM_SHA256",
  "TLS_CHACHA20_POLY1305_SHA256",
  "ECDHE-ECDSA-AES256-GCM-SHA384",
  "ECDHE-ECDSA-AES128-GCM-SHA256",
  "ECDHE-ECDSA-CHACHA20-POLY1305",
  "ECDHE-RSA-AES256-GCM-SHA384",
  "ECDHE-RSA-AES128-GCM-SHA256",
  "ECDHE-RSA-CHACHA20-POLY1305",
];

const VERSIONS = ["1.2", "1.3"] as const;

/**
 * Returns the suites that an OpenSSL cipher string allows and Deno can negotiate. For TLS 1.2, the string
 * means what it does in OpenSSL. All TLS 1.3 suites are allowed unless the string names some.
 *
 * @throws {SecurityError} If the string is invalid, or allows no suite that Deno can negotiate in the given
 * range of versions.
 */
export function parseCiphers(
  text: string,
  min: TlsVersion = "1.2",
  max: TlsVersion = "1.3",
): ReadonlySet<string> {
  const { tls12, tls13, namesTls13, unknown } = expanded(text);
  const meant = namesTls13 || tls12.size > 0;
  const usable = [...max === "1.3" ? tls13 : [], ...min === "1.2" ? tls12 : []];
  if (!meant || usable.length === 0) {
    const hint = unknown.length === 0 ? "" : ` (${unknown.map((word) => `"${word}"`).join(", ")}: unknown)`;
    throw new ContradictionError(
      `"tlsCiphers" "${text}" has no suite that Deno can negotiate${range(min, max)}${hint}: Deno supports ${
        DENO_SUITES.filter((name) => isTls13(name) ? max === "1.3" : min === "1.2").join(", ")
      }`,
    );
  }
  return new Set([...tls13, ...tls12]);
}

/** Returns the keywords of a cipher string that OpenSSL would ignore as unknown; they are probably typos. */
export function unknownCipherWords(text: string): readonly string[] {
  return expanded(text).unknown;
}

/** Whether a negotiated suite is allowed. */
export function cipherAllowed(allowed: ReadonlySet<string> | undefined, negotiated: string): boolean {
  return allowed === undefined || allowed.has(negotiated);
}

/** The TLS options of a listener that determine which cipher suite is negotiated. */
export interface ListenerCiphers {
  /** Allowed cipher suites; undefined if all are allowed. */
  readonly ciphers: ReadonlySet<string> | undefined;
  /** Lowest TLS version. */
  readonly minVersion: TlsVersion;
  /** Highest TLS version. */
  readonly maxVersion: TlsVersion;
  /** Whether the listener's key is RSA, which determines the usable TLS 1.2 suites. */
  readonly rsa: boolean;
}

/**
 * Rejects a configuration under which no Deno peer could connect. Deno always negotiates its preferred cipher
 * suite, so that suite must be allowed in at least one of the enabled TLS versions.
 *
 * @throws {SecurityError} The message lists the suites that Deno would negotiate.
 */
export function checkListenerCiphers(listener: ListenerCiphers): void {
  if (listener.ciphers === undefined) return;
  const preferred = preferences(listener);
  if (preferred.some((name) => cipherAllowed(listener.ciphers, name))) return;
  throw new ContradictionError(
    `"tlsCiphers" allows none of the suites that peers of this listener negotiate (${
      preferred.join(", ")
    }): Deno ` +
      "can't be told to prefer another suite, so add one of the listed suites",
  );
}

/** Returns the suite that two Deno peers with these options would negotiate, if `ciphers` forbids it. */
export function forbiddenPreference(listener: ListenerCiphers): string | undefined {
  const [best] = preferences(listener);
  return best === undefined || cipherAllowed(listener.ciphers, best) ? undefined : best;
}

/**
 * Returns the cipher suite that two Deno processes negotiate in each enabled TLS version, newest version
 * first.
 */
function preferences({ minVersion, maxVersion, rsa }: ListenerCiphers): readonly string[] {
  return VERSIONS.filter((version) => version >= minVersion && version <= maxVersion).reverse()
    .map((version) =>
      version === "1.3" ? "TLS_AES_256_GCM_SHA384" : `ECDHE-${rsa ? "RSA" : "ECDSA"}-AES256-GCM-SHA384`
    );
}

function expanded(text: string): CipherString {
  try {
    return expandCipherString(text);
  } catch (cause) {
    const part = cause instanceof Error ? cause.message : String(cause);
    throw new ContradictionError(
      `"tlsCiphers" "${text}" is invalid at "${part}": it must be an OpenSSL cipher string, such as ` +
        '"HIGH:!aNULL" or colon-separated suite names',
    );
  }
}

function isTls13(name: string): boolean {
  return name.startsWith("TLS_");
}

function range(min: TlsVersion, max: TlsVersion): string {
  return min === max ? ` with TLS ${min} alone` : "";
}

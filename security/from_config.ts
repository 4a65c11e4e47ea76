/** Converts Dask's settings (`distributed.comm.tls.…`) to the fields of a `Security` record. */

import { type Config, shown } from "../runtime/config/config.ts";
import { SecurityError } from "./material/errors.ts";

const TLS = "distributed.comm.tls";

/** The string fields of `Security`, and their settings under `distributed.comm.tls`. */
const TEXTS = {
  tlsCaFile: "ca-file",
  tlsCiphers: "ciphers",
  tlsClientCert: "client.cert",
  tlsClientKey: "client.key",
  tlsSchedulerCert: "scheduler.cert",
  tlsSchedulerKey: "scheduler.key",
  tlsWorkerCert: "worker.cert",
  tlsWorkerKey: "worker.key",
  tlsWorkerIssuerCert: "worker-issuer.cert",
  tlsWorkerIssuerKey: "worker-issuer.key",
  tlsTokenIssuerCert: "token-issuer.cert",
  tlsCrlFile: "crl-file",
} as const;

/** Returns the name of the setting for a string field; undefined for other fields. */
export function settingOf(field: string): string | undefined {
  return Object.hasOwn(TEXTS, field) ? `${TLS}.${TEXTS[field as keyof typeof TEXTS]}` : undefined;
}

/**
 * Reads the certificates and the TLS policy from `config`.
 *
 * @param check Validates the fields that were found, and returns the record.
 * @throws {SecurityError | ConfigError} If a setting is invalid; the message names it.
 */
export function securityFromConfig<Checked>(config: Config, check: (fields: unknown) => Checked): Checked {
  const texts = Object.entries(TEXTS).map(([field, name]) => [field, config.text(`${TLS}.${name}`)]);
  const requireEncryption = config.boolean("distributed.comm.require-encryption");
  const revoked = config.get(`${TLS}.revoked`) ?? undefined;
  const unsafePythonWorkers = config.boolean(`${TLS}.unsafe-python-workers`);
  const authorization = config.get(`${TLS}.authorization`);
  if (authorization === null && config.isGiven(`${TLS}.authorization`)) {
    // Reject an empty setting, such as one whose rules were commented out. Ignoring it would let everybody
    // in.
    throw new SecurityError(
      `"${TLS}.authorization" is empty (${
        config.origin(`${TLS}.authorization`)
      }): add rules to it, or remove the setting`,
    );
  }
  try {
    return check({
      ...Object.fromEntries(texts.filter(([, value]) => value !== undefined)),
      ...version(config, "tlsMinVersion", "min-version"),
      ...version(config, "tlsMaxVersion", "max-version"),
      ...revoked !== undefined && { tlsRevoked: revoked },
      ...unsafePythonWorkers !== undefined && { unsafePythonWorkers },
      ...authorization !== undefined && authorization !== null &&
        { authorization: Array.isArray(authorization) ? { rules: authorization } : authorization },
      ...requireEncryption !== undefined && { requireEncryption },
    });
  } catch (cause) {
    if (!(cause instanceof SecurityError)) throw cause;
    throw new SecurityError(`Configuration "${TLS}" (${sources(config)}): ${cause.message}`, { cause });
  }
}

/** Default values of the version settings. */
const DEFAULTS: Readonly<Record<string, unknown>> = { "min-version": 1.2 };

/** Reads a TLS version setting, which is a number as in Dask, and returns it as a `Security` field. */
function version(
  config: Config,
  field: "tlsMinVersion" | "tlsMaxVersion",
  name: string,
): Readonly<Record<string, string>> {
  const key = `${TLS}.${name}`;
  const value = config.get(key) ?? undefined;
  // Ignore a setting that only repeats the default. Otherwise the `min-version: 1.2` in Dask's own
  // configuration file would enable TLS.
  if (value === undefined || !config.isGiven(key) || value === DEFAULTS[name]) return {};
  if (value === 1.2 || value === 1.3) return { [field]: value === 1.2 ? "1.2" : "1.3" };
  throw new SecurityError(
    `"${key}" must be the number 1.2 or 1.3, without quotes, or null, not ${shown(value)} (${
      config.origin(key)
    })`,
  );
}

function sources(config: Config): string {
  const keys = [...Object.values(TEXTS), "min-version", "max-version", "revoked", "authorization"];
  const origins = keys.filter((name) => config.isGiven(`${TLS}.${name}`))
    .map((name) => config.origin(`${TLS}.${name}`));
  return [...new Set(origins)].join(", ");
}

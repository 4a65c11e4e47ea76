/** Builds connection options from a {@linkcode Security} record and the configuration. */

import { withAbsoluteFiles } from "../../security/absolute_files.ts";
import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { currentConfig, filesOf, freshConfig, reloadConfig } from "../../runtime/config/load.ts";
import { getLogger, logOnce } from "../../runtime/config/logging.ts";
import { sharedMemory } from "../../internal/v8/shared_memory.ts";
import { SHARD_BYTES } from "../../protocol/framing/payload_shards.ts";
import { loadTlsContext, type SecuritySource } from "../../security/live/tls_context.ts";
import {
  asksForTls,
  checkSecurity,
  configuredSecurity,
  requiresEncryption,
  type Security,
} from "../../security/security.ts";
import { ROLE_FIELDS, type TlsRole } from "../../security/roles.ts";
import { connectionLimits } from "./limits/limits.ts";
import type { CommOptions } from "./connection_options.ts";
import { compressionFrom } from "./settings.ts";

const logger = getLogger("distributed.security");

/** Minimum of `timeouts.tcp` in ms, so that a short delay does not make a peer count as dead. */
const SILENCE_MIN_MS = 100;

/**
 * Loads the certificates of `role` and returns its connection options. Fields that `security` lacks come from
 * `config`.
 *
 * @param config Default: the configuration of this process.
 * @throws {SecurityError | ConfigError} If `security`, a setting, or a file that they name is invalid.
 */
export async function loadCommOptions(
  security: Security | undefined,
  role: TlsRole,
  config: Config = currentConfig(),
): Promise<CommOptions> {
  const hasTls = asksForTls(withConfigured(security, config));
  // Re-read the configuration files: the TLS context only notices changes that are made after its creation.
  const current = hasTls ? freshConfig(config) : config;
  const checked = withConfigured(security, current);
  if (security?.requireEncryption === undefined) warnOfPlainText(checked, current);
  const source: SecuritySource = {
    read: (given = security) => withConfigured(given, reloadConfig(config)),
    files: filesOf(current),
  };
  return {
    context: hasTls ? await loadTlsContext(checked, role, source) : undefined,
    requireEncryption: requiresEncryption(checked),
    ...commSettings(role, config),
  };
}

/**
 * Returns the connection options that are unrelated to TLS.
 *
 * @throws {ConfigError} If a setting is invalid.
 */
export function commSettings(role: TlsRole, config: Config): CommOptions {
  return {
    compression: compressionFrom(config, "distributed.comm.compression"),
    timeout: config.milliseconds("distributed.comm.timeouts.connect"),
    silenceTimeout: silenceTimeout(config),
    shardBytes: Math.max(config.bytes("distributed.comm.shard") ?? SHARD_BYTES, 1),
    retries: {
      count: config.wholeNumber("distributed.comm.retry.count") ?? 0,
      delayMin: config.milliseconds("distributed.comm.retry.delay.min") ?? 1000,
      delayMax: config.milliseconds("distributed.comm.retry.delay.max") ?? 20_000,
    },
    limits: connectionLimits(config),
    // Workers receive data into shared memory, so that their task threads can read it.
    ...role === "worker" && { memory: sharedMemory },
  };
}

/**
 * Returns `security` with missing fields from `config`, as in Dask. A key is taken from `config` only
 * together with its certificate.
 *
 * @throws {SecurityError | ConfigError} If the record or a setting can't be used.
 */
export function withConfigured(security: Security | undefined, config: Config): Security {
  const configured = withAbsoluteFiles(configuredSecurity(config), config.directory);
  if (security === undefined) return configured;
  const checked = checkSecurity(security);
  const others: Record<string, unknown> = { ...configured };
  for (const { cert, key } of Object.values(ROLE_FIELDS)) if (checked[cert] !== undefined) delete others[key];
  const revoked = configured.tlsRevoked && checked.tlsRevoked &&
    { tlsRevoked: [...new Set([...configured.tlsRevoked, ...checked.tlsRevoked])] };
  return checkSecurity({ ...others, ...checked, ...revoked });
}

const REQUIRE_ENCRYPTION = "distributed.comm.require-encryption";

/** Warns if the configuration allows plain text although there are certificates. */
function warnOfPlainText(security: Security, config: Config): void {
  if (!asksForTls(security) || requiresEncryption(security)) return;
  const text =
    `"${REQUIRE_ENCRYPTION}" is false (${
      config.origin(REQUIRE_ENCRYPTION)
    }) despite TLS settings: connections ` +
    "to and from tcp:// addresses are allowed, in plain text and without certificates. Remove it to allow only TLS";
  logOnce(text, (line) => logger.warning(line));
}

/** Reads and validates `distributed.comm.timeouts.tcp`, in milliseconds. */
function silenceTimeout(config: Config): number | undefined {
  const key = "distributed.comm.timeouts.tcp";
  const milliseconds = config.milliseconds(key);
  if (milliseconds === undefined || milliseconds >= SILENCE_MIN_MS) return milliseconds;
  throw new ConfigError(
    `"${key}" must be at least ${SILENCE_MIN_MS} ms, or null for no limit, not ${milliseconds} ms ` +
      `(${config.origin(key)})`,
  );
}

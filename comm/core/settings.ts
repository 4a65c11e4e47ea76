/** Settings that all roles read. */

import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { type Compression, compressionSetting } from "../../protocol/framing/compression.ts";
import { setErrorLength } from "../../protocol/values/errors/size_limits.ts";

/** Applies `max-error-length`, the limit on error messages that this process sends and receives. */
export function applyErrorLength(config: Config): void {
  setErrorLength(config.wholeNumber("distributed.admin.max-error-length"));
}

/** Returns the operations listed in a `blocked-handlers` setting. Throws {@linkcode ConfigError}. */
export function blockedHandlers(config: Config, key: string): readonly string[] {
  const value = config.get(key) ?? [];
  if (Array.isArray(value) && value.every((name) => typeof name === "string")) return value;
  throw new ConfigError(`"${key}" must be a list of names of operations (${config.origin(key)})`);
}

/** Returns the compression that a setting names. Throws {@linkcode ConfigError}. */
export function compressionFrom(config: Config, key: string): Compression {
  try {
    return compressionSetting(config.get(key));
  } catch (cause) {
    if (!(cause instanceof TypeError)) throw cause;
    throw new ConfigError(`"${key}": ${cause.message} (${config.origin(key)})`, { cause });
  }
}

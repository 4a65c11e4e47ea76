/**
 * Log lines of a cluster's roles: fewer, unless levels are configured.
 *
 * @module
 */

import type { Config } from "../runtime/config/config.ts";
import { type LogLevel, TASK_LOG } from "../runtime/config/logging.ts";

/** Whether the configuration has levels of log lines. */
export function isLogged(config: Config): boolean {
  return config.isGiven("distributed.logging") || config.isGiven("logging");
}

/** Returns a configuration with which a process prints nothing below `level`, but what tasks write. */
export function quietConfig(config: Config, level: LogLevel | false): Config {
  if (level === false || isLogged(config)) return config;
  return config.with({ "distributed.logging": { distributed: level, [TASK_LOG]: "info" } }, "the cluster");
}

/** Raises the log level of a cluster's processes, unless levels are configured. */

import type { Config } from "../runtime/config/config.ts";
import { type LogLevel, silenceLogs, TASK_LOG } from "../runtime/config/logging.ts";

/** Whether the configuration sets log levels. */
export function isLogged(config: Config): boolean {
  return config.isGiven("distributed.logging") || config.isGiven("logging");
}

/** Returns a configuration that logs nothing below `level`, except the console output of tasks. */
export function quietConfig(config: Config, level: LogLevel | false): Config {
  if (level === false || isLogged(config)) return config;
  return config.with({ "distributed.logging": { distributed: level, [TASK_LOG]: "info" } }, "the cluster");
}

/** Silences this process's logs until the result is disposed of, unless levels are configured. */
export function quietness(level: LogLevel | false, config: Config): Disposable | undefined {
  return level === false || isLogged(config) ? undefined : silenceLogs(level);
}

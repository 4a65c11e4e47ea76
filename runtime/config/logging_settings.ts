/**
 * Applies the configured log levels, log format and number of retained lines. Levels are in the section
 * `distributed.logging` or the top-level `logging`, as in `distributed/config.py`.
 */

import type { Config } from "./config.ts";
import { ConfigError } from "./errors.ts";
import { getLogger, type LogLevel, setLogFormat, setLogLength, setLogLevel } from "./logging.ts";

/** Maps the level names of Python's `logging` to this package's levels. */
const LEVELS: Readonly<Record<string, LogLevel>> = {
  notset: "debug",
  debug: "debug",
  info: "info",
  warn: "warning",
  warning: "warning",
  error: "error",
  fatal: "critical",
  critical: "critical",
};

/** Numbers of Python's levels. */
const NUMBERS: readonly (readonly [number, LogLevel])[] = [
  [10, "debug"],
  [20, "info"],
  [30, "warning"],
  [40, "error"],
];

/**
 * Sets the configured log levels.
 *
 * @throws {ConfigError} If a level is invalid.
 */
export function applyLogLevels(config: Config): void {
  const section = config.isGiven("distributed.logging") || config.get("distributed.logging") !== undefined
    ? "distributed.logging"
    : "logging";
  if (config.get(`${section}.version`) !== undefined) {
    throw new ConfigError(
      `"${section}" uses Python's logging.config.dictConfig format. That format is not supported: ` +
        `give a level for each logger, such as ` +
        `"distributed.scheduler: debug" (${config.origin(section)})`,
    );
  }
  for (const [name, value] of config.flat(section)) {
    setLogLevel(name, levelOf(config, `${section}.${name}`, value));
  }
}

/** Dask's default format string, which describes the text format. */
const DASK_FORMAT = "%(asctime)s - %(name)s - %(levelname)s - %(message)s";

/** Sets the configured log format. Any other Python format string is ignored with a warning. */
export function applyLogFormat(config: Config): void {
  const key = "distributed.admin.log-format";
  const format = config.text(key) ?? "text";
  if (format === DASK_FORMAT) return setLogFormat("text");
  if (format === "text" || format === "json") return setLogFormat(format);
  getLogger("distributed.config").warning(
    `"${key}" must be "text" or "json", so "${format}" is ignored (${config.origin(key)})`,
  );
}

/** Sets the number of lines retained for `get_logs`. A null setting retains all, as in Dask. */
export function applyLogLength(config: Config): void {
  setLogLength(config.wholeNumber("distributed.admin.log-length") ?? Infinity);
}

function levelOf(config: Config, key: string, value: unknown): LogLevel {
  if (typeof value === "string" && Object.hasOwn(LEVELS, value.toLowerCase())) {
    const level = LEVELS[value.toLowerCase()];
    if (level !== undefined) return level;
  }
  if (typeof value === "number") return NUMBERS.find(([number]) => value <= number)?.[1] ?? "critical";
  throw new ConfigError(
    `"${key}" must be a level such as info, warning or debug, not ${JSON.stringify(value)} (${
      config.origin(key)
    })`,
  );
}

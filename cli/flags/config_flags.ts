/** The `--config` and `--log-format` flags, shared by all commands. */

import type { Config } from "../../runtime/config/config.ts";
import { announceConfig, loadConfig } from "../../runtime/config/load.ts";
import { setLogFormat } from "../../runtime/config/logging.ts";
import { choiceFrom, type Flags, type ParsedFlags } from "./flags.ts";

/** Flags for the location of the configuration and the log format. */
export const CONFIG_FLAGS: Flags = {
  config: {
    type: "string",
    value: "PATH",
    help: "File or folder of settings, YAML or JSON, in addition to Dask's own files",
  },
  "log-format": {
    type: "string",
    value: "text|json",
    help: "Log format: Dask's text format, or one JSON object per line [text]",
  },
};

/**
 * Loads the configuration, applying `--config` and `--log-format`.
 *
 * @throws {ConfigError} If a file can't be used.
 * @throws {UsageError} If the log format is unknown.
 */
export function configFromFlags({ text }: ParsedFlags): Config {
  const format = text["log-format"];
  if (format === undefined) return loadConfig({ path: text["config"] });
  // Apply the log format immediately, so that errors during start-up use it too.
  setLogFormat(choiceFrom("log-format", format, ["text", "json"]));
  return loadConfig({ path: text["config"], settings: { "distributed.admin.log-format": format } });
}

/**
 * Like {@linkcode configFromFlags}, for a command that starts a role. Without `--config`, an operator may
 * rely on `DASK_*` variables, so the log says if they may not be read.
 */
export function roleConfigFromFlags(role: "scheduler" | "worker", flags: ParsedFlags): Config {
  const config = configFromFlags(flags);
  announceConfig(config, role, flags.text["config"] === undefined);
  return config;
}

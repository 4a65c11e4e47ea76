/**
 * `--config` and `--log-format`, which all programs share.
 *
 * @module
 */

import type { Config } from "../runtime/config/config.ts";
import { loadConfig } from "../runtime/config/load.ts";
import { setLogFormat } from "../runtime/config/logging.ts";
import { choiceFrom, type Flags, type ParsedFlags } from "./flags.ts";

/** The flags that say where settings are, and how the log looks. */
export const CONFIG_FLAGS: Flags = {
  config: {
    type: "string",
    value: "PATH",
    help: "File or folder of settings, YAML or JSON, in addition to Dask's own files",
  },
  "log-format": {
    type: "string",
    value: "text|json",
    help: "How lines of the log are printed: as Dask's, or each as an object of JSON [text]",
  },
};

/**
 * Configuration of a program.
 *
 * @throws {ConfigError} If a file can't be used.
 * @throws {UsageError} If there is no such format of the log.
 */
export function configFromFlags({ text }: ParsedFlags): Config {
  const format = text["log-format"];
  if (format === undefined) return loadConfig({ path: text["config"] });
  setLogFormat(choiceFrom("log-format", format, ["text", "json"])); // also for why the program can't start
  return loadConfig({ path: text["config"], settings: { "distributed.admin.log-format": format } });
}

/**
 * Loads and reloads the configuration in Dask's order of precedence, lowest first: files in Dask's standard
 * locations, the file named by `--config`, environment variables, then flags and options.
 */

import { absolutePath, workingDirectory } from "../../internal/absolute_path.ts";
import { checkStrictKeys, ineffectiveSettings } from "./unknown_settings.ts";
import { Config, type ConfigOption, type UnreadPlace } from "./config.ts";
import { ConfigError } from "./errors.ts";
import { PATH, RECORD, type Validator } from "../../internal/options/validators.ts";
import { checkOptions, type Validators } from "../options/options.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { getLogger, logOnce } from "./logging.ts";
import { withNewNames } from "./deprecated_names.ts";
import { applyLogFormat, applyLogLength, applyLogLevels } from "./logging_settings.ts";
import {
  type ConfigEnvironment,
  mayRead,
  places,
  readEnvironment,
  readPlace,
  readVariables,
  UNREAD_VARIABLES,
} from "./sources.ts";

/** Options of {@linkcode loadConfig}. */
export interface LoadOptions {
  /** File or folder to read in addition to Dask's standard locations. It must exist. */
  readonly path?: string | undefined;
  /** Environment variables. Default: those of the process, as far as permissions allow. */
  readonly env?: ConfigEnvironment | undefined;
  /**
   * Settings that override all files and variables: nested records, or values by dotted names, as plain data.
   */
  readonly settings?: Readonly<Record<string, unknown>> | undefined;
}

const ENVIRONMENT: Validator = {
  wanted: "an object of strings, such as Deno.env.toObject() returns",
  accepts: (value) =>
    typeof value === "object" && value !== null && !Array.isArray(value) &&
    Object.values(value).every((text) => typeof text === "string"),
};

const OPTIONS: Validators<LoadOptions> = { path: PATH, env: ENVIRONMENT, settings: RECORD };

/**
 * Reads settings from Dask's files and environment variables. It never prompts for a permission: variables
 * and standard locations that the process may not read are skipped and listed in {@linkcode Config.unread}.
 *
 * ```ts
 * import { Client, loadConfig } from "jsr:@dask/distributed";
 *
 * const config = loadConfig({ env: { DASK_DISTRIBUTED__SCHEDULER__WORKER_TTL: "10 minutes" } });
 * console.log(config.seconds("distributed.scheduler.worker-ttl")); // 600
 * await using client = await Client.connect(undefined, { config });
 * ```
 *
 * @throws {ConfigError} If a file is malformed, `path` or the path in `DASK_CONFIG` can't be read, or a
 * setting below `distributed.comm.tls` or `distributed.comm.limits` is unknown.
 */
export function loadConfig(options: LoadOptions = {}): Config {
  checkOptions("loadConfig", options, OPTIONS);
  return gather(options, workingDirectory());
}

function gather(options: LoadOptions, directory: string, before?: Config): Config {
  const { env, unread } = options.env === undefined ? readEnvironment() : { env: options.env, unread: [] };
  const found = places(env).map((place) =>
    readPlace(
      absolutePath(place, directory),
      place === env["DASK_CONFIG"] ? "DASK_CONFIG" : undefined,
      before,
    )
  );
  if (options.path !== undefined) found.push(readPlace(absolutePath(options.path, directory), "option"));
  const layers = [...found.flatMap((place) => place.layers), ...readVariables(env)].map(withNewNames);
  for (const layer of layers) checkStrictKeys(layer);
  const gathered = new Config(layers, [...unread, ...found.flatMap((place) => place.unread)], directory);
  const config = options.settings === undefined ? gathered : gathered.with(options.settings);
  for (const layer of config.layers.slice(layers.length)) checkStrictKeys(layer);
  loadedWith.set(config, options);
  return config;
}

const loadedWith = new WeakMap<Config, LoadOptions>();
/**
 * Maps each configuration to its latest reloaded version. A scheduler or worker keeps its original `Config`,
 * which does not know about files that were added later.
 */
const reloadedAs = new WeakMap<Config, Config>();

/**
 * Loads `config` again from its sources. Returns it unchanged if it did not come from `loadConfig`.
 *
 * @throws {ConfigError} As {@linkcode loadConfig}, and if an existing file has become unreadable.
 */
export function reloadConfig(config: Config): Config {
  const options = loadedWith.get(config);
  if (options === undefined) return config;
  const fresh = gather(options, config.directory, reloadedAs.get(config) ?? config);
  reloadedAs.set(config, fresh);
  return fresh;
}

/**
 * Like {@linkcode reloadConfig}, for use when a scheduler, worker or client starts: settings from a deleted
 * file are kept. If a file is invalid, logs a warning and returns `config` unchanged.
 */
export function freshConfig(config: Config): Config {
  try {
    const fresh = reloadConfig(config);
    const files = filesOf(fresh);
    const gone = filesOf(config).filter((file) => !files.includes(file));
    if (gone.length === 0) return fresh;
    const layers = [...fresh.layers];
    let at = 0;
    for (const layer of config.layers) {
      if (gone.includes(layer.source)) layers.splice(at++, 0, layer);
      else at = Math.max(at, layers.findIndex(({ source }) => source === layer.source) + 1);
    }
    const kept = new Config(layers, fresh.unread, fresh.directory);
    loadedWith.set(kept, loadedWith.get(fresh) as LoadOptions);
    return kept;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const logger = getLogger("distributed.security");
    logOnce(`Keeping the previous configuration: ${error.message}`, (line) => logger.warning(line));
    return config;
  }
}

/** Plain data from which another process rebuilds the same configuration. It may contain private keys. */
export type ConfigRecipe =
  & ({ readonly load: LoadOptions } | Pick<Config, "layers" | "unread">)
  & Pick<Config, "directory">;

/**
 * Returns a recipe for rebuilding `config` in another process. If `config` came from `loadConfig`, that
 * process loads it again.
 *
 * @param changes Environment variables that only the other process has.
 */
export function recipeOf(config: Config, changes: ConfigEnvironment = {}): ConfigRecipe {
  const load = loadedWith.get(config);
  const { layers, unread, directory } = config;
  if (load === undefined) return { layers, unread, directory };
  // If this process may read only some environment variables, the other process can't inherit that
  // permission. So the values of the variables are sent to it instead.
  const isInherited = load.env === undefined && runtime.may({ name: "env" });
  return {
    load: isInherited ? load : { ...load, env: { ...load.env ?? readEnvironment().env, ...changes } },
    directory,
  };
}

/**
 * Rebuilds a configuration from its recipe.
 *
 * @throws {ConfigError} As {@linkcode loadConfig}.
 */
export function configBy(recipe: ConfigRecipe): Config {
  return "load" in recipe
    ? gather(recipe.load, recipe.directory)
    : new Config(recipe.layers, recipe.unread, recipe.directory);
}

/** Returns the files that `config` was loaded from. */
export function filesOf(config: Config): string[] {
  if (!loadedWith.has(config)) return [];
  return config.layers.map(({ source }) => source).filter((source) => {
    return /\.(json|ya?ml)$/i.test(source) && mayRead(source);
  });
}

let current: Config | undefined;
const applied = new WeakSet<Config>();

/** Returns this process's configuration, which is loaded on first use. */
export function currentConfig(): Config {
  return current ??= loadConfig();
}

/**
 * Returns the configuration that a `config` option stands for.
 *
 * @param base The default, which plain settings override. Default: Dask's files and environment variables.
 * @throws {ConfigError} As {@linkcode loadConfig}.
 */
export function configOf(option: ConfigOption | undefined, base?: Config): Config {
  if (option instanceof Config) return option;
  if (typeof option === "string") return loadConfig({ path: option });
  if (option === undefined) return base ?? currentConfig();
  return base?.with(option) ?? loadConfig({ settings: option });
}

/**
 * Applies the logging settings of `config`, and logs once which settings have no effect and which sources
 * could not be read.
 *
 * @param role Selects the logger.
 * @param expectsVariables Whether to report that `DASK_*` variables may not be read. Most programs run
 * without access to the environment, so by default that is only a debug message.
 */
export function announceConfig(
  config: Config,
  role: "client" | "scheduler" | "worker",
  expectsVariables = false,
): void {
  if (applied.has(config)) return;
  applied.add(config);
  applyLogFormat(config);
  applyLogLength(config);
  applyLogLevels(config);
  const logger = getLogger(`distributed.${role}`);
  const useless = ineffectiveSettings(config.layers);
  if (useless !== undefined) logOnce(useless, (text) => logger.warning(text));
  const unread = unreadPlaces(config);
  if (unread === undefined) return;
  const isNews = ({ flag }: UnreadPlace) =>
    !flag.startsWith("--allow-env") || (expectsVariables && flag === UNREAD_VARIABLES.flag);
  const level = config.unread.some(isNews) ? "info" : "debug";
  logOnce(`Configuration not read, because permission is missing: ${unread}`, (text) => logger[level](text));
}

/** Lists the sources that could not be read, with the flags to add; `undefined` if all were read. */
export function unreadPlaces(config: Config): string | undefined {
  if (config.unread.length === 0) return undefined;
  return `${config.unread.map((place) => place.what).join(", ")} (${flagsFor(config)})`;
}

/** Merges the missing permissions into one list per flag, because Deno accepts each flag only once. */
function flagsFor({ unread }: Config): string {
  const lists = new Map<string, Set<string>>();
  for (const { flag } of unread) {
    const [name = "", what] = flag.split("=", 2);
    const list = lists.get(name) ?? new Set();
    lists.set(name, what === undefined ? list : list.add(what));
  }
  return Array.from(lists, ([name, list]) => list.size === 0 ? name : `${name}=${[...list].join(",")}`).join(
    " ",
  );
}

/**
 * Preload modules, which a role imports at start-up (`distributed/preloading.py`). Their `daskSetup` and
 * `daskTeardown` functions are called like a plugin's `setup` and `teardown`.
 */

import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { workingDirectory } from "../../internal/absolute_path.ts";
import type { Config } from "../config/config.ts";
import { ConfigError } from "../config/errors.ts";
import type { Logger } from "../config/logging.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { DistributedError, messageOf, wrongArgument } from "../../internal/errors.ts";
import { importModule } from "../modules/import_module.ts";
import { listOf, text, type Validator } from "../../internal/options/validators.ts";
import { pluginContext } from "./background_errors.ts";
import type { AnyPlugin } from "./plugin_set.ts";

/** Preload modules and their arguments. */
export interface PreloadOptions {
  /** Paths or URLs of modules. */
  readonly preload?: readonly string[];
  /** Strings passed to `daskSetup` as its second argument. */
  readonly preloadArgv?: readonly string[];
}

/** Validator for {@linkcode PreloadOptions.preload}. */
export const MODULES: Validator = listOf("modules", text(1, 10_000), 0, 100);
/** Validator for {@linkcode PreloadOptions.preloadArgv}. */
export const ARGV: Validator = listOf("texts", text(0, 10_000), 0, 1000);

/** Maximum length of a module's URL in the log; `data:` URLs can be long. */
const NAME_MAX = 200;
/** URL schemes of modules. Listed explicitly, because `C:` is a Windows drive, not a scheme. */
const URL_SCHEME = /^(?:file|https?|npm|jsr|node|data|blob):/;
/** Dask's preloads that are certainly Python: a script's path or URL, or its source text. */
const PYTHON = /\.py[cz]?$|^(?:async )?def dask_(?:setup|teardown)\(/m;
/** What could be the name of a Python module, such as `dask_cuda.initialize`. */
const PYTHON_MODULE = /^\w+(?:\.\w+)*$(?<!\.[cm]?[jt]sx?)/;
const NO_PYTHON = "Python preloads are not supported: give a JavaScript or TypeScript module";

/**
 * Imports the preload modules, and returns them as plugins.
 *
 * @param section Configuration section used if the options are not set, such as `"distributed.worker"`.
 * @throws {DistributedError} With code `"PRELOAD"`, if a module can't be imported.
 * @throws {TypeError} If there are arguments but no modules.
 */
export async function preloadPlugins<Host>(
  options: PreloadOptions & { readonly signal?: AbortSignal | undefined },
  config: Config,
  section: string,
  logger: Logger,
): Promise<AnyPlugin<Host>[]> {
  const modules = preloadsOf(options, config, section);
  const argv = options.preloadArgv ?? stringsOf(config, `${section}.preload-argv`);
  if (modules.length === 0 && (options.preloadArgv ?? []).length > 0) {
    throw wrongArgument("There are preload arguments but no modules: omit the arguments, or add preload");
  }
  const directory = options.preload === undefined ? config.directory : workingDirectory();
  const plugins: AnyPlugin<Host>[] = [];
  for (const module of modules) { // in order: a module may depend on an earlier one
    options.signal?.throwIfAborted();
    const loading = pluginContext(`The ${nameOf(module)}`, logger)(() => load(module, directory));
    const plugin = pluginOf<Host>(module, await orAborted(loading, options.signal), argv, logger);
    logger.info(`Loaded ${plugin.name}`);
    plugins.push(plugin);
  }
  return plugins;
}

/** Returns the modules that {@linkcode preloadPlugins} imports. */
export function preloadsOf({ preload }: PreloadOptions, config: Config, section: string): readonly string[] {
  return preload ?? stringsOf(config, `${section}.preload`);
}

function nameOf(module: string): string {
  return `preload ${module.length > NAME_MAX ? `${module.slice(0, NAME_MAX)}…` : module}`;
}

async function load(module: string, directory: string): Promise<Readonly<Record<string, unknown>>> {
  if (PYTHON.test(module)) throw new DistributedError("PRELOAD", `Cannot preload "${module}": ${NO_PYTHON}`);
  const url = URL_SCHEME.test(module) ? module : pathToFileURL(resolve(directory, module)).href;
  try {
    return await importModule(url);
  } catch (cause) {
    const hint = PYTHON_MODULE.test(module) ? `. ${NO_PYTHON}` : "";
    throw new DistributedError("PRELOAD", `Cannot preload "${module}": ${messageOf(cause)}${hint}`, {
      cause,
    });
  }
}

function pluginOf<Host>(
  module: string,
  exports: Readonly<Record<string, unknown>>,
  argv: readonly string[],
  logger: Logger,
): AnyPlugin<Host> {
  const { daskSetup, daskTeardown } = exports;
  if ("dask_setup" in exports || "dask_teardown" in exports) {
    logger.warning(
      `"${module}" exports "dask_setup" or "dask_teardown", which are ignored: name them daskSetup and daskTeardown`,
    );
  }
  type Hook = (host: Host, argv: readonly string[]) => void | Promise<void>;
  return {
    name: nameOf(module),
    ...typeof daskSetup === "function" && { setup: (host: Host) => (daskSetup as Hook)(host, argv) },
    ...typeof daskTeardown === "function" && { teardown: (host: Host) => (daskTeardown as Hook)(host, argv) },
  };
}

/** Reads a setting that is a string or a list of strings. */
function stringsOf(config: Config, key: string): readonly string[] {
  const value = config.get(key) ?? [];
  const list = Array.isArray(value) ? value : [value];
  if (list.every((one) => typeof one === "string")) return list;
  throw new ConfigError(`"${key}" must be a string or a list of strings (${config.origin(key)})`);
}

/** Options of a nanny, and their defaults from the configuration. */

import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import { outOfRange } from "../../internal/errors.ts";
import {
  BOOLEAN,
  listOf,
  PORTS,
  stringsByName,
  TIMEOUT,
  type Validator,
} from "../../internal/options/validators.ts";
import type { Validators } from "../../runtime/options/options.ts";
import type { NannyPlugin } from "../../runtime/plugins/plugins.ts";
import { ARGV, MODULES, type PreloadOptions, preloadsOf } from "../../runtime/plugins/preload.ts";
import type { KnownNeed } from "../../runtime/processes/permission_flags.ts";
import { executorKindOf } from "../driver/executor_selection.ts";
import { WORKER_OPTIONS, type WorkerOptions } from "../driver/options.ts";
import type { SupervisorOptions } from "./state/supervisor.ts";

/** Options of {@linkcode Nanny.start}: the worker's options, plus the nanny's own. */
export interface NannyOptions extends Omit<WorkerOptions, "plugins"> {
  /** Port that the nanny listens on, or a range to choose from. Default: any. */
  nannyPort?: number | readonly [from: number, to: number];
  /**
   * Extra environment variables for the worker's process, which also inherits those of this process.
   * Variables that are set in neither place default to the settings `distributed.nanny.environ` and
   * `distributed.nanny.pre-spawn-environ`.
   */
  env?: Readonly<Record<string, string>>;
  /**
   * Whether the worker is restarted when its `lifetime` expires. Default: the setting
   * `distributed.worker.lifetime.restart`, false.
   */
  lifetimeRestart?: boolean;
  /**
   * Time without a heartbeat after which the worker's process is killed and replaced: milliseconds, or a
   * string such as `"30s"`; at least 1 s. Default: the setting `distributed.nanny.hang-timeout`, 1 minute.
   */
  hangTimeout?: number | string;
  /**
   * Plugins for the nanny. To add plugins to the worker, which is in another process, use `preload` or
   * `Client.registerPlugin`.
   */
  plugins?: readonly NannyPlugin[];
  /** Like `preload`, but loaded by the nanny. Default: the setting `distributed.nanny.preload`. */
  preloadNanny?: readonly string[];
  /** The `argv` passed to `preloadNanny` modules. Default: the setting `distributed.nanny.preload-argv`. */
  preloadNannyArgv?: readonly string[];
  /**
   * Deno flags for the worker's process, such as `"--allow-read=/data"` or `"--v8-flags=…"`. Default: the
   * permissions that this process holds without restriction, except `--allow-run`.
   */
  denoFlags?: readonly string[];
}

const FLAG: Validator = {
  wanted: "a flag of Deno, such as --allow-ffi",
  accepts: (value) => typeof value === "string" && /^-\w|^--\w/.test(value),
};

/** Validators for {@linkcode NannyOptions}. */
export const NANNY_OPTIONS: Validators<NannyOptions> = {
  ...WORKER_OPTIONS,
  nannyPort: PORTS,
  env: stringsByName("a record of strings"),
  lifetimeRestart: BOOLEAN,
  hangTimeout: TIMEOUT,
  preloadNanny: MODULES,
  preloadNannyArgv: ARGV,
  denoFlags: listOf("flags", FLAG, 0, 100),
};

/** Returns the limits at which the nanny kills its worker, with defaults from `config`. */
export function supervisorOptions({ hangTimeout }: NannyOptions, config: Config): SupervisorOptions {
  const terminate = "distributed.worker.memory.terminate";
  const timeout = hangTimeout ?? config.milliseconds("distributed.nanny.hang-timeout");
  const hangSeconds = timeoutMs(timeout) / 1000;
  if (hangSeconds < 1) {
    const what = hangTimeout === undefined ? "distributed.nanny.hang-timeout" : "hangTimeout";
    throw outOfRange(`"${what}" must be at least 1 s: a worker sends only two heartbeats per second`);
  }
  return {
    terminate: config.get(terminate) === false ? Infinity : config.number(terminate, 0) ?? Infinity,
    hangSeconds,
  };
}

/** Returns the nanny's own preload options under the generic names `preload` and `preloadArgv`. */
export function nannyPreloads(
  { preloadNanny: preload, preloadNannyArgv: preloadArgv }: NannyOptions,
): PreloadOptions {
  return { ...preload !== undefined && { preload }, ...preloadArgv !== undefined && { preloadArgv } };
}

/** Whether the worker is restarted when its lifetime expires, with the default from `config`. */
export function restartsAfterLifetime({ lifetimeRestart }: NannyOptions, config: Config): boolean {
  return lifetimeRestart ?? config.boolean("distributed.worker.lifetime.restart") ?? false;
}

/**
 * These variables make glibc return almost all free memory to the OS. Otherwise it retains up to 64 MiB per
 * arena, and a worker could reach its memory limit without holding any results.
 */
const TRIM: readonly string[] = ["MALLOC_TRIM_THRESHOLD_", "MALLOC_TOP_PAD_"];

/**
 * Returns the environment variables for the worker's process. As in Dask, `env` overrides this process's
 * environment, which overrides the configuration. If this process lacks permission to read a variable, it
 * can't tell whether the variable is already set. The variable's built-in default is then left out, except
 * for the variables in `TRIM`, which the memory limit relies on.
 *
 * @throws {ConfigError} If a setting is not a string, number or boolean.
 */
export async function environmentOf(
  { env = {} }: NannyOptions,
  config: Config,
): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const section of ["distributed.nanny.pre-spawn-environ", "distributed.nanny.environ"]) {
    for (const [name, value] of Object.entries(config.section(section))) {
      if (value === null) continue;
      if (!["string", "number", "boolean"].includes(typeof value)) {
        throw new ConfigError(
          `"${section}.${name}" must be a string (${config.origin(`${section}.${name}`)})`,
        );
      }
      const { state } = await Deno.permissions.query({ name: "env", variable: name });
      if (state !== "granted" && !TRIM.includes(name) && !config.isGiven(`${section}.${name}`)) continue;
      if (state !== "granted" || Deno.env.get(name) === undefined) found[name] = String(value);
    }
  }
  return { ...found, ...env };
}

/** Options that are not forwarded to the worker's process, or are forwarded in another form. */
const NOT_FORWARDED: readonly string[] = [
  "config",
  "plugins",
  "security",
  "signal",
  "join",
  "identityDirectory",
];

/** Picks the options that are forwarded to the worker's process. */
export function workerOptionsOf(options: NannyOptions): Omit<WorkerOptions, "config" | "plugins" | "signal"> {
  return Object.fromEntries(
    Object.entries(options).filter(([name]) =>
      Object.hasOwn(WORKER_OPTIONS, name) && !NOT_FORWARDED.includes(name)
    ),
  );
}

/**
 * Whether a worker's threads may be started before the worker itself. Not if it has preloads: a preload may
 * revoke permissions, and a thread keeps those that the process had when it started.
 */
export function mayStartThreads(options: Omit<WorkerOptions, "plugins">, config: Config): boolean {
  return executorKindOf(options, config) === "threads" &&
    preloadsOf(options, config, "distributed.worker").length === 0;
}

/** Returns the permissions that a worker uses in addition to the mandatory net and read access. */
export function optionalPermissions({ localDirectory }: NannyOptions, config: Config): KnownNeed[] {
  const folder = localDirectory ?? config.path("temporary-directory");
  return [
    ...folder === undefined ? [] : [{ name: "write", path: folder } as const],
    { name: "sys", kind: "systemMemoryInfo" },
    { name: "sys", kind: "networkInterfaces" },
  ];
}

/**
 * Options of a nanny, and their defaults from the configuration.
 *
 * @module
 */

import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import { outOfRange } from "../../internal/errors.ts";
import { BOOLEAN, type Kind, listOf, PORTS, textsByName, TIMEOUT } from "../../internal/options/kinds.ts";
import type { Kinds } from "../../internal/options/options.ts";
import type { NannyPlugin } from "../../runtime/plugins/plugins.ts";
import { ARGV, MODULES, type PreloadOptions, preloadsOf } from "../../runtime/plugins/preload.ts";
import type { KnownNeed } from "../../runtime/processes/flags.ts";
import { executorKindOf } from "../driver/executors.ts";
import { WORKER_OPTIONS, type WorkerOptions } from "../driver/options.ts";
import type { SupervisorOptions } from "./state/supervisor.ts";

/** Options of {@linkcode Nanny.start}: those of its worker, and some of its own. */
export interface NannyOptions extends Omit<WorkerOptions, "plugins"> {
  /** Port that the nanny listens on, or a range to choose from. Default: any. */
  nannyPort?: number | readonly [from: number, to: number];
  /**
   * Environment variables of the worker's process, besides those of this one. Default for each: the settings
   * `distributed.nanny.environ` and `distributed.nanny.pre-spawn-environ`, unless this process has it.
   */
  env?: Readonly<Record<string, string>>;
  /**
   * Whether another worker follows when the lifetime of one is over. Default: the setting
   * `distributed.worker.lifetime.restart`, false.
   */
  lifetimeRestart?: boolean;
  /**
   * Time without a sign of life after which the worker's process is killed, and replaced: milliseconds, or a
   * text such as `"30s"`; at least 1 s. Default: the setting `distributed.nanny.hang-timeout`, 1 minute.
   */
  hangTimeout?: number | string;
  /**
   * Plugins of the nanny. The worker in its own process gets plugins by `preload`, or by
   * `Client.registerPlugin`.
   */
  plugins?: readonly NannyPlugin[];
  /** As `preload`, for modules that the nanny loads. Default: the setting `distributed.nanny.preload`. */
  preloadNanny?: readonly string[];
  /** The `argv` of their functions. Default: the setting `distributed.nanny.preload-argv`. */
  preloadNannyArgv?: readonly string[];
  /**
   * Flags of Deno for the worker's process, such as `"--allow-read=/data"` or `"--v8-flags=…"`. Default: the
   * permissions that this process has as a whole, but not `--allow-run`.
   */
  denoFlags?: readonly string[];
}

const FLAG: Kind = {
  wanted: "a flag of Deno, such as --allow-ffi",
  accepts: (value) => typeof value === "string" && /^-\w|^--\w/.test(value),
};

/** What {@linkcode NannyOptions} must be. */
export const NANNY_OPTIONS: Kinds<NannyOptions> = {
  ...WORKER_OPTIONS,
  nannyPort: PORTS,
  env: textsByName("a record of texts"),
  lifetimeRestart: BOOLEAN,
  hangTimeout: TIMEOUT,
  preloadNanny: MODULES,
  preloadNannyArgv: ARGV,
  denoFlags: listOf("flags", FLAG, 0, 100),
};

/** Fills in the limits of a nanny from `config`. */
export function supervisorOptions({ hangTimeout }: NannyOptions, config: Config): SupervisorOptions {
  const terminate = "distributed.worker.memory.terminate";
  const patience = hangTimeout ?? config.milliseconds("distributed.nanny.hang-timeout");
  const hangSeconds = timeoutMs(patience) / 1000;
  if (hangSeconds < 1) {
    const what = hangTimeout === undefined ? "distributed.nanny.hang-timeout" : "hangTimeout";
    throw outOfRange(`"${what}" must be at least 1 s: a worker gives only two signs of life in a second`);
  }
  return {
    terminate: config.get(terminate) === false ? Infinity : config.number(terminate, 0) ?? Infinity,
    hangSeconds,
  };
}

/** Returns the modules that the nanny itself loads first, under the names that other roles have for them. */
export function nannyPreloads(
  { preloadNanny: preload, preloadNannyArgv: preloadArgv }: NannyOptions,
): PreloadOptions {
  return { ...preload !== undefined && { preload }, ...preloadArgv !== undefined && { preloadArgv } };
}

/** Fills in whether another worker follows one whose lifetime is over. */
export function restartsAfterLifetime({ lifetimeRestart }: NannyOptions, config: Config): boolean {
  return lifetimeRestart ?? config.boolean("distributed.worker.lifetime.restart") ?? false;
}

/**
 * These have glibc give all but a little free memory back to the system. Else it keeps up to 64 MiB for each
 * of its arenas, so that a worker would reach its memory limit without results.
 */
const TRIM: readonly string[] = ["MALLOC_TRIM_THRESHOLD_", "MALLOC_TOP_PAD_"];

/**
 * Returns environment variables for the worker's process. As in Dask, `env` counts more than what this
 * process has, and that counts more than the configuration. If this process may not see its own variables,
 * built-in settings are left out but for those that the memory limit relies on.
 *
 * @throws {ConfigError} If a setting is no text or number.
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
        throw new ConfigError(`"${section}.${name}" must be a text (${config.origin(`${section}.${name}`)})`);
      }
      const { state } = await Deno.permissions.query({ name: "env", variable: name });
      if (state !== "granted" && !TRIM.includes(name) && !config.isGiven(`${section}.${name}`)) continue;
      if (state !== "granted" || Deno.env.get(name) === undefined) found[name] = String(value);
    }
  }
  return { ...found, ...env };
}

/** Options of {@linkcode NannyOptions} that the worker's process does not get, or in another form. */
const OWN: readonly string[] = ["config", "plugins", "security", "signal"];

/** Returns the options of the worker. */
export function workerOptionsOf(options: NannyOptions): Omit<WorkerOptions, "config" | "plugins" | "signal"> {
  return Object.fromEntries(
    Object.entries(options).filter(([name]) => Object.hasOwn(WORKER_OPTIONS, name) && !OWN.includes(name)),
  );
}

/**
 * Whether a worker's threads may be started before the worker is. Not before its preloads have run: a thread
 * keeps the permissions that its process had, and a preload may give some up.
 */
export function mayStartThreads(options: Omit<WorkerOptions, "plugins">, config: Config): boolean {
  return executorKindOf(options, config) === "threads" &&
    preloadsOf(options, config, "distributed.worker").length === 0;
}

/** What a worker needs, beside the permissions that it can't do without. */
export function knownNeeds({ localDirectory }: NannyOptions, config: Config): KnownNeed[] {
  const folder = localDirectory ?? config.text("temporary-directory");
  return [
    ...folder === undefined ? [] : [{ name: "write", path: folder } as const],
    { name: "sys", kind: "systemMemoryInfo" },
    { name: "sys", kind: "networkInterfaces" },
  ];
}

/** Passes a worker's configuration to the clients that its tasks open. */

import { Config } from "./config.ts";
import { DEFAULTS } from "./defaults.ts";
import { leaves } from "./settings_tree.ts";

/** The sections that a client reads. */
const OF_CLIENTS = /^(?:distributed\.(?:admin|client|comm|dashboard|scheduler\.locks)|optimization)\./;
/**
 * Settings that stay with the worker. It secures the task's connections itself, and the others can hold
 * secrets.
 */
const WITHHELD = /\.(?:tls\.|require-encryption$|default-scheme$|preload|link$)/;

const PASSED: readonly string[] = leaves(DEFAULTS).map(([path]) => path)
  .filter((path) => OF_CLIENTS.test(path) && !WITHHELD.test(path));

/** Settings by dotted name. They survive JSON and hold no secrets, as they go on a command line. */
export type TaskClientSettings = Readonly<Record<string, unknown>>;

/** Returns the settings of `config` that apply to a client inside a task. */
export function taskClientSettings(config: Config): TaskClientSettings {
  return Object.fromEntries(
    PASSED.filter((path) => config.isGiven(path)).map((path) => {
      const value = config.get(path);
      return [path, value === Infinity ? INFINITE : value];
    }),
  );
}

/** Returns the configuration of a client inside a task. */
export function taskClientConfig(settings: TaskClientSettings = {}): Config {
  const values = Object.entries(settings).map((
    [path, value],
  ) => [path, value === INFINITE ? Infinity : value]);
  return new Config().with(Object.fromEntries(values), "the worker's configuration");
}

/** Stands in for `Infinity`, which JSON lacks. */
const INFINITE = ".inf";

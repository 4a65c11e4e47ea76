/** The `Config` class: layered settings under Dask's names, with typed getters. */

import { absolutePath, workingDirectory } from "../../internal/absolute_path.ts";
import { instanceOf, PATH, RECORD, STRING, type Validator } from "../../internal/options/validators.ts";
import { described } from "../../internal/options/described.ts";
import { checkArgument } from "../options/options.ts";
import { bytesText, parseBytes, parseTimedelta } from "../../internal/units.ts";
import { DEFAULTS } from "./defaults.ts";
import { withNestedKeys } from "./dotted_keys.ts";
import { ConfigError } from "./errors.ts";
import type { ConfigValue } from "./python_literal.ts";
import {
  canonicalName,
  type ConfigSection,
  emptySection,
  isSection,
  leaves,
  SettingsTree,
} from "./settings_tree.ts";

/**
 * Settings from one source, such as a file or an environment variable.
 *
 * @internal
 */
export interface ConfigLayer {
  /** Name of the source for messages, such as a path. */
  readonly source: string;
  /** The settings. */
  readonly settings: ConfigSection;
}

/**
 * A possible source of settings that could not be read.
 *
 * @internal
 */
export interface UnreadPlace {
  /** Name of the source, such as `~/.config/dask`. */
  readonly what: string;
  /** Flag for the missing permission, such as `--allow-env=HOME`. */
  readonly flag: string;
}

/** Name of the layer of built-in settings. */
const BUILT_IN = "built-in defaults";

/**
 * Settings by name. `-` and `_` mean the same in names, as in Dask.
 *
 * ```ts
 * import { Config } from "jsr:@dask/distributed";
 *
 * const config = new Config().with({ "distributed.scheduler.allowed-failures": 5 }, "my program");
 * console.log(config.number("distributed.scheduler.allowed_failures")); // 5
 * console.log(config.origin("distributed.scheduler.allowed-failures")); // my program
 * ```
 */
export class Config {
  /** Sources that could not be read. */
  readonly unread: readonly UnreadPlace[];
  /**
   * The folder at which relative paths in the settings begin.
   *
   * @internal
   */
  readonly directory: string;
  // Private, so that inspecting a `Config` does not reveal a private key given as PEM.
  readonly #layers: readonly ConfigLayer[];
  readonly #tree = new SettingsTree();

  /**
   * Combines `layers` with the built-in settings; later layers take precedence. Relative paths in them begin
   * at `directory`, by default the present working directory.
   */
  constructor(
    layers: readonly ConfigLayer[] = [],
    unread: readonly UnreadPlace[] = [],
    directory: string = workingDirectory(),
  ) {
    this.directory = directory;
    this.#layers = layers.map(({ source, settings }) => ({ source, settings: withNestedKeys(settings) }));
    this.unread = unread;
    this.#tree.merge(DEFAULTS, BUILT_IN);
    for (const { source, settings } of this.#layers) this.#tree.merge(settings, source);
  }

  /** Layers on top of the built-in settings, the one with the highest precedence last. */
  get layers(): readonly ConfigLayer[] {
    return this.#layers;
  }

  /** Returns a copy in which `settings` take precedence: nested records, or values by dotted names. */
  with(settings: Readonly<Record<string, unknown>>, source = "the program"): Config {
    checkArgument("Config.with", "settings", settings, RECORD);
    const nested = Object.entries(settings).map(([path, value]): ConfigLayer => ({
      source,
      settings: path.split(".").reduceRight<ConfigValue>(
        (inner, name) => ({ [name]: inner }),
        value as ConfigValue,
      ) as ConfigSection,
    }));
    return new Config([...this.layers, ...nested], this.unread, this.directory);
  }

  /** Returns a copy in which the setting or section `key` is reset to its built-in defaults. */
  without(key: string): Config {
    const path = key.split(".");
    return new Config(
      this.layers.map(({ source, settings }) => ({ source, settings: omit(settings, path) })),
      this.unread,
      this.directory,
    );
  }

  /**
   * Returns the value of a setting or section, such as `"distributed.comm.default-scheme"`; `undefined` if it
   * is not set.
   */
  get(key: string): unknown {
    checkArgument("Config.get", "key", key, STRING);
    return this.#tree.get(key);
  }

  /** Returns the settings of a section by name, one level deep; an empty record if it is not set. */
  section(key: string): Readonly<Record<string, unknown>> {
    const value = this.#tree.get(key) ?? null;
    if (value === null) return {};
    return isSection(value) ? value : this.#refuse(key, "a section", value);
  }

  /** Returns the settings below a section, by dotted path. */
  flat(key: string): readonly (readonly [path: string, value: unknown])[] {
    return leaves(this.section(key) as ConfigSection);
  }

  /** Returns where a setting comes from, for messages. */
  origin(key: string): string {
    return this.#tree.origin(key) ?? BUILT_IN;
  }

  /**
   * Returns whether a layer on top of the built-in settings sets `key`.
   *
   * @internal
   */
  isGiven(key: string): boolean {
    return this.origin(key) !== BUILT_IN;
  }

  /** Returns a non-empty string; `undefined` if the setting is unset or null. */
  text(key: string): string | undefined {
    const value = this.#value(key);
    if (value === undefined) return undefined;
    return typeof value === "string" && value !== "" ? value : this.#refuse(key, "a non-empty string", value);
  }

  /**
   * Returns an absolute path; `undefined` if the setting is unset or null.
   *
   * @internal
   */
  path(key: string): string | undefined {
    const text = this.text(key);
    return text && absolutePath(text, this.directory);
  }

  /**
   * Returns a boolean; `undefined` if the setting is unset or null. Numbers and words from environment
   * variables follow Python's truthiness: 0 is false, and `yes` is true. `no` is refused, because Python
   * would treat it as true.
   */
  boolean(key: string): boolean | undefined {
    const value = this.#value(key);
    if (value === undefined || typeof value === "boolean") return value;
    if (typeof value === "number") return value !== 0;
    return typeof value === "string" && /^(?:yes|on)$/i.test(value)
      ? true
      : this.#refuse(key, "true or false", value);
  }

  /** Returns a number of at least `least`; `undefined` if the setting is unset or null. */
  number(key: string, least = -Infinity): number | undefined {
    const value = this.#value(key);
    if (value === undefined) return undefined;
    const number = value === "inf" || value === ".inf" ? Infinity : value;
    if (typeof number === "number" && number >= least) return number;
    return this.#refuse(key, least === -Infinity ? "a number" : `a number of at least ${least}`, value);
  }

  /**
   * Returns an integer of at least `least`; `undefined` if the setting is unset or null.
   *
   * @internal
   */
  wholeNumber(key: string, least = 0): number | undefined {
    const value = this.#value(key);
    if (value === undefined) return undefined;
    if (typeof value === "number" && Number.isSafeInteger(value) && value >= least) return value;
    return this.#refuse(key, `a whole number of at least ${least}`, value);
  }

  /**
   * Returns seconds, from a number or a string such as `"30s"`; `undefined` if the setting is unset or null.
   */
  seconds(key: string): number | undefined {
    return this.#unit(key, 'a duration such as "30s"', (value) => parseTimedelta(value));
  }

  /**
   * Returns milliseconds, from a number of seconds or a string such as `"30s"`; `undefined` if the setting is
   * unset or null.
   */
  milliseconds(key: string): number | undefined {
    const seconds = this.seconds(key);
    // Round away floating-point error: 0.7000000000000001 s is 700 ms.
    return seconds === undefined ? undefined : Math.round(seconds * 1e6) / 1e3;
  }

  /**
   * Returns a byte count of at least `least`, from a number or a string such as `"64MiB"`; `undefined` if the
   * setting is unset or null.
   */
  bytes(key: string, least = 0): number | undefined {
    const wanted = 'a number of bytes such as "64MiB"';
    return this.#unit(
      key,
      least === 0 ? wanted : `${wanted}, of at least ${bytesText(least)}`,
      parseBytes,
      least,
    );
  }

  /**
   * Returns one of `choices`; `undefined` if the setting is unset or null.
   *
   * @internal
   */
  oneOf<const T extends string>(key: string, choices: readonly T[]): T | undefined {
    const value = this.#value(key);
    if (value === undefined) return undefined;
    const found = choices.find((choice) => choice === value);
    return found ?? this.#refuse(key, `one of ${choices.join(", ")}`, value);
  }

  /** Throws a `ConfigError` for an invalid value of `key`, naming the value's source. */
  #refuse(key: string, wanted: string, value: unknown): never {
    throw new ConfigError(`"${key}" must be ${wanted}, not ${shown(value)} (${this.origin(key)})`);
  }

  #value(key: string): ConfigValue | undefined {
    return this.#tree.get(key) ?? undefined;
  }

  #unit(
    key: string,
    wanted: string,
    read: (value: number | string) => number,
    least = 0,
  ): number | undefined {
    const value = this.#value(key);
    if (value === undefined) return undefined;
    if (typeof value !== "number" && typeof value !== "string") return this.#refuse(key, wanted, value);
    let number: number;
    try {
      number = read(value);
    } catch (cause) {
      if (!(cause instanceof RangeError)) throw cause;
      throw new ConfigError(`"${key}": ${cause.message} (${this.origin(key)})`, { cause });
    }
    return number >= least ? number : this.#refuse(key, wanted, value);
  }
}

function omit(section: ConfigSection, [name = "", ...rest]: readonly string[]): ConfigSection {
  const key = canonicalName(name, section);
  const copy: ConfigSection = Object.assign(emptySection(), section);
  const inner = copy[key];
  if (rest.length === 0) delete copy[key];
  else if (isSection(inner)) copy[key] = omit(inner, rest);
  return copy;
}

/** Formats a value for a message. Long values may be misplaced secrets, so only their type is shown. */
export function shown(value: unknown): string {
  if (isSection(value)) return "a section";
  if (Array.isArray(value)) return "a list";
  const text = typeof value === "string" ? JSON.stringify(value) : described(value);
  return text.length > 80 || text.includes("\\n") ? `a long ${typeof value}` : text;
}

/**
 * The value of a `config` option: a whole {@linkcode Config}; the path of a file to read in addition to
 * Dask's own, as with `--config`; or a plain object of settings that override the default configuration, such
 * as `{ "distributed.worker.tasks-per-thread": 10 }`. Names may be dotted or nested.
 */
export type ConfigOption = Config | string | Readonly<Record<string, unknown>>;

/** Validator for an argument that must be a {@linkcode Config}. */
export const WHOLE_CONFIG: Validator = instanceOf(Config, "a Config, such as loadConfig returns");

/** Validator for a {@linkcode ConfigOption}. */
export const CONFIG: Validator = {
  wanted: "a plain object of settings, the path of a file, or a Config",
  accepts: (value) =>
    value instanceof Config || PATH.accepts(value) ||
    (RECORD.accepts(value) && [Object.prototype, null].includes(Object.getPrototypeOf(value))),
};

/**
 * Parses command-line flags from a table of definitions, into typed values or a {@linkcode UsageError}.
 * Tables also list Dask's unsupported flags, so that those are refused with a reason.
 */

import { parseArgs } from "@std/cli/parse-args";
import { editDistance } from "../../internal/options/nearest_name.ts";
import { parseTimedelta } from "../../internal/units.ts";

/** The command line is invalid; the process should end with exit code 2. */
export class UsageError extends Error {
  /** Class name. */
  override readonly name = "UsageError";
}

/** One flag of a command. */
export interface Flag {
  /** `string` takes a value; `boolean` is on or off (`--flag`, `--no-flag`). */
  readonly type: "string" | "boolean";
  /** Name of the value, for `--help`. */
  readonly value?: string;
  /** One line for `--help`. */
  readonly help: string;
  /** Whether the flag can be given more than once. */
  readonly isList?: boolean;
  /** Whether a later use replaces an earlier one. For flags that a launcher sets before the user's own. */
  readonly isOverridable?: boolean;
  /** Whether an empty value means the same as no flag, as in Dask. */
  readonly mayBeEmpty?: boolean;
  /** Why this Dask flag is unsupported. `--no-flag` is still accepted, because the feature is off anyway. */
  readonly refused?: string;
  /**
   * Values that are accepted even though the flag is unsupported, because they ask for what happens anyway.
   */
  readonly accepted?: readonly string[];
}

/** Flags by name, without the dashes. */
export type Flags = Readonly<Record<string, Flag>>;

/**
 * Defines a Dask flag that this command does not support. Using the flag is an error, unless its value is in
 * `accepted`: those values ask for what the command does anyway.
 */
export function refusedFlag(type: Flag["type"], why: string, accepted: readonly string[] = []): Flag {
  return { type, help: "", refused: why, accepted };
}

/** Values of the flags that were given, by name, and the remaining arguments. */
export interface ParsedFlags {
  /** Values of string flags. */
  readonly text: Readonly<Record<string, string | undefined>>;
  /** Values of boolean flags. */
  readonly on: Readonly<Record<string, boolean | undefined>>;
  /** Values of repeatable flags. */
  readonly lists: Readonly<Record<string, readonly string[] | undefined>>;
  /** Arguments that are not flags, in order. */
  readonly positional: readonly string[];
  /** Number of positional arguments before `--`; absent if there was no `--`. */
  readonly beforeDashes?: number;
}

/**
 * Parses a command line by the table `flags`.
 *
 * @throws {UsageError} If a flag is unknown, refused, given twice, or lacks its value.
 */
export function parseFlags(args: readonly string[], flags: Flags): ParsedFlags {
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  const own = withAttachedValues(args.slice(0, end), flags);
  const named = (test: (flag: Flag) => boolean) =>
    Object.entries(flags).filter(([, flag]) => test(flag)).map(([name]) => name);
  const before: string[] = [];
  const parsed: Readonly<Record<string, unknown>> = parseArgs(own, {
    string: named(({ type }) => type === "string"),
    boolean: named(({ type }) => type === "boolean"),
    negatable: named(({ type, refused }) => type === "boolean" || refused !== undefined),
    collect: Object.keys(flags), // or a switch that is not given would be false
    unknown(arg, key) {
      if (key !== undefined) throw new UsageError(unknownFlag(arg.replace(/=.*/s, ""), flags));
      before.push(arg); // `parseArgs` would turn some into numbers
      return false;
    },
  });
  const text: Record<string, string> = {};
  const on: Record<string, boolean> = {};
  const lists: Record<string, string[]> = {};
  for (const [name, flag] of Object.entries(flags)) {
    const values = [parsed[name]].flat() as (string | boolean)[];
    const last = values.at(-1);
    if (last === undefined || flag.refused !== undefined) continue;
    if (flag.isList === true) lists[name] = values as string[];
    else if (typeof last === "boolean") on[name] = last;
    else text[name] = last;
  }
  const positional = [...before, ...args.slice(end + 1)];
  return { text, on, lists, positional, ...end < args.length && { beforeDashes: before.length } };
}

/**
 * Checks each known flag, and turns it into `--name=value`. Otherwise `parseArgs` would take `-1` for a flag,
 * a missing value for an empty one, `--switch=off` for true, and `--switch false` for `--no-switch`.
 */
function withAttachedValues(args: readonly string[], flags: Flags): string[] {
  const result: string[] = [];
  const seen = new Set<string>();
  for (let i = 0; i < args.length; i++) {
    const arg = args[i] as string;
    const [, no = "", name = "", attached] = /^--(no-)?([^=]+)(?:=(.*))?$/s.exec(arg) ?? [];
    const flag = Object.hasOwn(flags, name) ? flags[name] : undefined;
    if (flag === undefined) {
      result.push(arg);
      continue;
    }
    const mayRepeat = flag.isList === true || flag.isOverridable === true;
    if (seen.has(name) && !mayRepeat) throw new UsageError(`--${name} is given twice`);
    seen.add(name);
    if (flag.type === "string" && no === "") {
      const value = attached ?? args[++i];
      checkValue(`--${name}`, value, attached !== undefined, flag);
      if (value !== "" && flag.refused === undefined) result.push(`--${name}=${value}`);
    } else if (attached !== undefined) {
      throw new UsageError(`--${no}${name} takes no value, got "${attached}"`);
    } else if (no === "" && flag.refused !== undefined) {
      throw new UsageError(`--${name} can't be used: ${flag.refused}`);
    } else result.push(no === "" ? `--${name}=true` : arg);
  }
  return result;
}

function checkValue(given: string, value: string | undefined, isAttached: boolean, flag: Flag): void {
  if (flag.refused !== undefined) {
    if (value !== undefined && flag.accepted?.includes(value.toLowerCase()) === true) return;
    throw new UsageError(`${given} can't be used: ${flag.refused}`);
  }
  if (value === undefined || (!isAttached && /^--\w/.test(value))) {
    throw new UsageError(`${given} needs a value: ${flag.value ?? "text"}`);
  }
  if (value === "" && flag.mayBeEmpty !== true) {
    throw new UsageError(`${given} needs a value, got an empty string`);
  }
}

function unknownFlag(given: string, flags: Flags): string {
  const wanted = given.replace(/^-+/, "");
  let best: string | undefined;
  let bestDistance = 4;
  for (const name of Object.keys(flags)) {
    if (flags[name]?.refused !== undefined) continue;
    const distance = editDistance(wanted, name);
    if (distance < bestDistance) [best, bestDistance] = [name, distance];
  }
  return `${given} is not a flag of this command` +
    (best === undefined ? "; --help lists them" : `; did you mean --${best}?`);
}

/** Returns the output of `--help`. */
export function helpText(usage: string, about: string, flags: Flags): string {
  const lines: string[] = [];
  const shown = Object.entries(flags).filter(([, flag]) => flag.refused === undefined);
  const labels = shown.map(([name, flag]) =>
    flag.type === "string" ? `--${name} ${flag.value ?? "TEXT"}` : `--${name}`
  );
  const width = Math.max(...labels.map((label) => label.length));
  shown.forEach(([, flag], i) => lines.push(`  ${(labels[i] ?? "").padEnd(width)}  ${flag.help}`));
  return `Usage: ${usage}\n\n${about}\n\nOptions:\n${lines.join("\n")}\n`;
}

/** Parses an integer from a flag. Throws {@linkcode UsageError}. */
export function wholeNumber(flag: string, text: string, least: number, most: number): number {
  const number = Number(text);
  if (/^\d+$/.test(text) && number >= least && number <= most) return number;
  throw new UsageError(`--${flag} must be a whole number from ${least} to ${most}, got "${text}"`);
}

/** Parses a duration such as `30s` from a flag, in milliseconds. Throws {@linkcode UsageError}. */
export function durationMs(flag: string, text: string): number {
  const milliseconds = valueFrom(flag, text, (given) => parseTimedelta(given) * 1000);
  if (milliseconds >= 0) return milliseconds;
  throw new UsageError(`--${flag} must be a duration such as 30s, got "${text}"`);
}

/** Parses a flag whose value must be one of `choices`. Throws {@linkcode UsageError}. */
export function choiceFrom<const T extends string>(
  flag: string,
  text: string,
  choices: readonly T[],
): T {
  const found = choices.find((choice) => choice === text);
  if (found !== undefined) return found;
  throw new UsageError(`--${flag} must be one of ${choices.join(", ")}, got "${text}"`);
}

/** Parses `--protocol`; `tls://` means `tls`, as in Dask. Throws {@linkcode UsageError}. */
export function protocolFrom(text: string): "tcp" | "tls" {
  return choiceFrom("protocol", text.replace(/:\/\/$/, ""), ["tcp", "tls"]);
}

/** Parses a flag's value with `read`, and turns its errors into a {@linkcode UsageError}. */
export function valueFrom<T>(flag: string, text: string, read: (text: string) => T): T {
  try {
    return read(text);
  } catch (error) {
    throw new UsageError(`--${flag}: ${error instanceof Error ? error.message : String(error)}`);
  }
}

/**
 * Parses command-line flags from a table of definitions, into typed values or a {@linkcode UsageError}.
 * Tables also list Dask's unsupported flags, so that those are refused with a reason.
 */

import { parseArgs } from "@std/cli/parse-args";
import { editDistance } from "../internal/options/nearest_name.ts";
import { parseTimedelta } from "../internal/units.ts";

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
  const positional: string[] = [];
  let beforeDashes: number | undefined;
  const seen = new Set<string>();
  const lists: Record<string, string[]> = {};
  /** Flags normalized to `--name=value`. In any other form, `parseArgs` loses values such as `-1`. */
  const checked: string[] = [];
  for (let i = 0; i < args.length; i++) {
    const arg = args[i] as string;
    if (arg === "--") {
      beforeDashes = positional.length;
      for (const rest of args.slice(i + 1)) positional.push(rest);
      break;
    }
    if (!arg.startsWith("-") || arg === "-") {
      positional.push(arg);
      continue;
    }
    const [given, attached] = splitOnce(arg, "=");
    const found = findFlag(given, flags);
    const { name, flag } = found;
    const mayRepeat = flag.isList === true || flag.isOverridable === true;
    if (seen.has(name) && !mayRepeat) throw new UsageError(`${given} is given twice`);
    seen.add(name);
    if (found.isNegated || flag.type === "boolean") {
      checkSwitch(given, attached, found);
      if (flag.refused === undefined) checked.push(found.isNegated ? `--no-${name}` : `--${name}`);
    } else {
      const value = attached ?? args[++i];
      checkValue(given, value, attached !== undefined, flag);
      if (flag.isList === true && value !== undefined) (lists[name] ??= []).push(value);
      else if (flag.refused === undefined && value !== undefined && value !== "") {
        checked.push(`--${name}=${value}`);
      }
    }
  }
  return {
    ...valuesOf(checked, flags, seen),
    lists,
    positional,
    ...beforeDashes !== undefined && { beforeDashes },
  };
}

function valuesOf(
  args: string[],
  flags: Flags,
  given: ReadonlySet<string>,
): Pick<ParsedFlags, "text" | "on"> {
  const named = (type: Flag["type"]) => Object.keys(flags).filter((name) => flags[name]?.type === type);
  const switches = named("boolean");
  const parsed: Readonly<Record<string, unknown>> = parseArgs(args, {
    string: named("string"),
    boolean: switches,
    negatable: switches,
  });
  const text: Record<string, string> = {};
  const on: Record<string, boolean> = {};
  for (const name of given) {
    const value = parsed[name];
    if (typeof value === "string") text[name] = value;
    if (typeof value === "boolean" && flags[name]?.refused === undefined) on[name] = value;
  }
  return { text, on };
}

function checkSwitch(given: string, attached: string | undefined, { flag, isNegated }: Found): void {
  if (attached !== undefined) throw new UsageError(`${given} takes no value, got "${attached}"`);
  if (flag.refused !== undefined && !isNegated) {
    throw new UsageError(`${given} can't be used: ${flag.refused}`);
  }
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

interface Found {
  readonly name: string;
  readonly flag: Flag;
  /** Whether the name has the prefix `--no-`. */
  readonly isNegated: boolean;
}

/** Finds the flag that `given` names, such as `--port` or `--no-dashboard`. */
function findFlag(given: string, flags: Flags): Found {
  const [, bare = ""] = /^--(.*)$/s.exec(given) ?? [];
  if (Object.hasOwn(flags, bare)) return { name: bare, flag: flags[bare] as Flag, isNegated: false };
  const name = bare.startsWith("no-") ? bare.slice(3) : "";
  const flag = Object.hasOwn(flags, name) ? flags[name] : undefined;
  if (flag !== undefined && (flag.type === "boolean" || flag.refused !== undefined)) {
    return { name, flag, isNegated: true };
  }
  throw new UsageError(unknownFlag(given, flags));
}

function splitOnce(text: string, separator: string): [string, string | undefined] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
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

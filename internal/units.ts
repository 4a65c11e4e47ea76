/** Parses and formats byte sizes and durations, such as `"4 GiB"` and `"30s"`, as Dask does. */

import { outOfRange } from "./errors.ts";
const BYTES: Readonly<Record<string, number>> = {
  "": 1,
  b: 1,
  ...decimal("k", 1e3),
  ...decimal("m", 1e6),
  ...decimal("g", 1e9),
  ...decimal("t", 1e12),
  ...decimal("p", 1e15),
};

function decimal(letter: string, factor: number): Record<string, number> {
  const power = Math.round(Math.log10(factor) / 3);
  const binary = 1024 ** power;
  return {
    [letter]: factor,
    [`${letter}b`]: factor,
    [`${letter}i`]: binary,
    [`${letter}ib`]: binary,
  };
}

const SECONDS: Readonly<Record<string, number>> = {
  ...unit(1, "s", "second", "seconds"),
  ...unit(1e-3, "ms", "millisecond", "milliseconds"),
  ...unit(1e-6, "us", "microsecond", "microseconds"),
  ...unit(1e-9, "ns", "nanosecond", "nanoseconds"),
  ...unit(60, "m", "minute", "minutes"),
  ...unit(3600, "h", "hour", "hours"),
  ...unit(86400, "d", "day", "days"),
  ...unit(604800, "w", "week", "weeks"),
};

function unit(seconds: number, ...names: string[]): Record<string, number> {
  return Object.fromEntries(names.map((name) => [name, seconds]));
}

/** A number as Python's `float` reads it, without `_`; JavaScript's `Number` also reads `0x10`. */
const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;

/** Splits `"1.5 GB"` into number and unit. A unit without a number means 1 of that unit. */
function split(text: string): [number: number, unit: string] | undefined {
  const compact = text.replaceAll(" ", "");
  if (compact === "") return undefined;
  // Peers send these strings, so both regular expressions are unambiguous, to bound backtracking.
  const match = /^(.*[^a-zA-Z])([a-zA-Z]*)$/s.exec(/\d/.test(compact) ? compact : `1${compact}`);
  const [, digits = "", name = ""] = match ?? [];
  return DECIMAL.test(digits) ? [Number(digits), name.toLowerCase()] : undefined;
}

/**
 * Parses a size such as `"100 MB"`, `"4GiB"` or `"5e6"` into bytes. A number is truncated and returned.
 * Source: `dask.utils.parse_bytes`.
 *
 * @throws {RangeError} If it has no number or an unknown unit.
 */
export function parseBytes(value: number | string): number {
  if (typeof value === "number") return Math.trunc(value);
  const parts = split(value);
  if (parts === undefined) {
    throw outOfRange(`Cannot read "${value}" as a number of bytes: it needs a number, such as "4 GiB"`);
  }
  const factor = Object.hasOwn(BYTES, parts[1]) ? BYTES[parts[1]] : undefined;
  if (factor === undefined) {
    throw outOfRange(
      `Cannot read "${value}" as a number of bytes: unknown unit "${
        parts[1]
      }" (known: B, kB, KiB, MB, MiB, …)`,
    );
  }
  const bytes = Math.trunc(parts[0] * factor);
  if (!Number.isFinite(bytes)) {
    throw outOfRange(`Cannot read "${value}" as a number of bytes: the number is too large`);
  }
  return bytes;
}

/**
 * Parses a duration such as `"30s"`, `"500 ms"` or `"1 hour"` into seconds. A value without a unit is in
 * `defaultUnit`. Source: `dask.utils.parse_timedelta`.
 *
 * @throws {RangeError} If it has no number or an unknown unit.
 */
export function parseTimedelta(value: number | string, defaultUnit: "s" | "ms" = "s"): number {
  const fallback = SECONDS[defaultUnit] as number;
  if (typeof value === "number") return value * fallback;
  const parts = split(value);
  if (parts === undefined) {
    throw outOfRange(`Cannot read "${value}" as a duration: it needs a number and a unit, such as "30s"`);
  }
  const [number, name] = parts;
  const factor = name === "" ? fallback : Object.hasOwn(SECONDS, name) ? SECONDS[name] : undefined;
  if (factor === undefined) {
    throw outOfRange(
      `Cannot read "${value}" as a duration: unknown unit "${name}" (known: ms, s, m, h, d, w)`,
    );
  }
  return number * factor;
}

/** Formats a size, as in `"3.2 MiB"`; `"-"` if it is unknown. */
export function bytesText(bytes: number | undefined): string {
  if (bytes === undefined) return "-";
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${unit === 0 ? value : value.toFixed(1)} ${units[unit]}`;
}

/** Formats a duration, as in `"1.4 s"`, `"12 min"`, `"3 h"` or `"5 days"`. */
export function durationText(seconds: number): string {
  if (seconds < 60) return `${seconds.toFixed(1)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86400) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} days`;
}

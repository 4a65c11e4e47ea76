/**
 * The column types of timestamps and of times of day, for all readers and writers. Between formats, a time is
 * a count of nanoseconds since 1970, or since midnight. No conversion drops a digit.
 */

import { isInstant, splitNanos } from "../../../internal/temporal.ts";
import { BadValue } from "./columns.ts";

/** The nanoseconds of the smallest step of each type. */
export const TIME_STEPS = {
  day: 86_400_000_000_000n,
  date: 1_000_000n,
  "instant(us)": 1000n,
  "instant(ns)": 1n,
  "timestamp(us)": 1000n,
  "timestamp(ns)": 1n,
  "time(us)": 1000n,
  "time(ns)": 1n,
} as const;

/** A column type of times. */
export type TimeKind = keyof typeof TIME_STEPS;

/** The range of `Date` and `Temporal.Instant`, in milliseconds before and after 1970. */
export const MILLIS_MAX = 8.64e15;

const NANOS_MAX = BigInt(MILLIS_MAX) * 1_000_000n;

/** The fault of a value beyond {@linkcode MILLIS_MAX}. */
export const OUTSIDE_RANGE: BadValue = new BadValue('is outside the range of a Date. Use the type "bigint".');

/** Whether a column type is one of times. */
export function isTimeKind(kind: string): kind is TimeKind {
  return Object.hasOwn(TIME_STEPS, kind);
}

/** Whether a column type is one of times of day. */
export function isTimeOfDay(kind: string): boolean {
  return kind.startsWith("time(");
}

/**
 * Returns a function that makes the value of a type from nanoseconds, or returns a {@linkcode BadValue}.
 *
 * @param hasNanos Whether the source may have nanoseconds, so that no type for microseconds is advised.
 */
export function fromNanos(kind: TimeKind, hasNanos = false): (nanos: bigint) => unknown {
  const [step, make] = [TIME_STEPS[kind], makerOf(kind)];
  if (step === 1n) return make;
  return (nanos) => { // hot: per value
    if (nanos % step === 0n) return make(nanos);
    if (kind === "day") return new BadValue("is not midnight in UTC.");
    const exact = `${kind === "date" ? "instant" : kind.slice(0, -4)}(${
      hasNanos || nanos % 1000n !== 0n ? "ns" : "us"
    })`;
    return new BadValue(
      `has ${nanos % 1000n === 0n ? "microseconds" : "nanoseconds"}, which the type "${kind}" would drop. ` +
        `In the option columns, use the type "${exact}".`,
      true,
    );
  };
}

/** Returns the nanoseconds since 1970 of a valid `Date` or a `Temporal.Instant`; else `undefined`. */
export function epochNanosOf(value: unknown): bigint | undefined {
  if (isInstant(value)) return value.epochNanoseconds;
  return isDate(value) ? BigInt(value.getTime()) * 1_000_000n : undefined;
}

/** Whether a value is a valid `Date`. */
export function isDate(value: unknown): value is Date {
  return value instanceof Date && !Number.isNaN(value.getTime());
}

/** Returns nanoseconds since 1970 in ISO 8601 with nine decimals, or {@linkcode OUTSIDE_RANGE}. */
export function timestampText(nanos: bigint): string | BadValue {
  const [millis, rest] = splitNanos(nanos);
  if (Math.abs(millis) > MILLIS_MAX) return OUTSIDE_RANGE;
  return `${new Date(millis).toISOString().slice(0, -1)}${String(rest).padStart(6, "0")}Z`;
}

function makerOf(kind: TimeKind): (nanos: bigint) => unknown {
  if (kind.startsWith("timestamp")) return (nanos) => nanos;
  if (isTimeOfDay(kind)) return plainTimeOf;
  const make = kind.startsWith("instant")
    ? (nanos: bigint) => new Temporal.Instant(nanos)
    : (nanos: bigint) => new Date(Number(nanos / 1_000_000n));
  return (nanos) => nanos < -NANOS_MAX || nanos > NANOS_MAX ? OUTSIDE_RANGE : make(nanos);
}

function plainTimeOf(nanos: bigint): unknown {
  if (nanos < 0n || nanos >= TIME_STEPS.day) {
    return new BadValue('is not a time before 24:00. Use the type "string".');
  }
  const part = (unit: number, count: number) => Math.floor(Number(nanos) / unit) % count;
  return new Temporal.PlainTime(
    part(3600e9, 24),
    part(60e9, 60),
    part(1e9, 60),
    part(1e6, 1000),
    part(1e3, 1000),
    part(1, 1000),
  );
}

/**
 * The `Temporal` classes that rows can hold. A client may lack `Temporal`, and a program may be compiled
 * without its types, so neither the types nor the checks here need it.
 */

/**
 * An instance of a class of `Temporal`; `unknown` in a program that is compiled without it.
 *
 * @internal
 */
export type TemporalValue<Name extends string> = typeof globalThis extends
  { Temporal: Record<Name, new (...args: never[]) => infer Instance> } ? Instance
  : unknown;

/**
 * A `Temporal.Instant`, by the property that is read of it.
 *
 * @internal
 */
export interface InstantLike {
  /** Nanoseconds since 1970. */
  readonly epochNanoseconds: bigint;
}

/** Whether a value is a `Temporal.Instant`. */
export function isInstant(value: unknown): value is InstantLike {
  return hasTag(value, "Temporal.Instant");
}

/** Returns the nanoseconds since midnight of a `Temporal.PlainTime`; `undefined` for any other value. */
export function nanosOfPlainTime(value: unknown): number | undefined {
  if (!hasTag(value, "Temporal.PlainTime")) return undefined;
  const { hour, minute, second, millisecond, microsecond, nanosecond } = value as Temporal.PlainTime;
  return ((hour * 60 + minute) * 60 + second) * 1e9 + millisecond * 1e6 + microsecond * 1e3 + nanosecond;
}

/** Divides nanoseconds since 1970 into the milliseconds of a `Date`, and the 0 to 999,999 that follow. */
export function splitNanos(nanos: bigint): [millis: number, rest: number] {
  const [millis, rest] = [Number(nanos / 1_000_000n), Number(nanos % 1_000_000n)];
  return rest < 0 ? [millis - 1, rest + 1e6] : [millis, rest];
}

function hasTag(value: unknown, tag: string): boolean {
  return typeof value === "object" && value !== null && Reflect.get(value, Symbol.toStringTag) === tag;
}

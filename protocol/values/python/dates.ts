/** Converts pickled Python `datetime` objects to `Date`. */

import { PyGlobal, PyObject } from "../../pickle/decode.ts";
import { SerializationError } from "../../msgpack/serialized.ts";

/**
 * Returns the `Date` for a pickled call that creates a `datetime`; undefined for any other call.
 *
 * @throws {SerializationError} If a `Date` can't represent it exactly.
 */
export function dateValue(callable: string, args: readonly unknown[]): Date | undefined {
  switch (callable) {
    case "datetime.datetime.fromisoformat": // as this package writes it
      return typeof args[0] === "string" ? new Date(args[0]) : undefined;
    case "datetime.datetime":
      return args[0] instanceof Uint8Array && args[0].length === 10 ? dateOf(args[0], args[1]) : undefined;
    default:
      return undefined;
  }
}

/** Python packs a datetime as year, month, day, hour, minute, second, microsecond. */
function dateOf(packed: Uint8Array, zone: unknown): Date {
  const [y1 = 0, y2 = 0, month = 1, day = 1, hour = 0, minute = 0, second = 0, m1 = 0, m2 = 0, m3 = 0] =
    packed;
  const microseconds = (m1 << 16) + (m2 << 8) + m3;
  const offset = offsetOf(zone);
  if (offset === undefined) throw inexact("without a time zone, or in a zone with a varying offset");
  if (microseconds % 1000 !== 0) throw inexact("with fractions of a millisecond");
  const date = new Date(0);
  date.setUTCFullYear((y1 << 8) + y2, (month & 0x7f) - 1, day); // the top bit is Python's "fold"
  date.setUTCHours(hour, minute, second, microseconds / 1000);
  return new Date(date.getTime() - offset * 1000);
}

/** Returns the UTC offset of a `datetime.timezone` in seconds. */
function offsetOf(zone: unknown): number | undefined {
  const [delta] = zone instanceof PyObject && isNamed(zone, "timezone") ? zone.args : [];
  if (!(delta instanceof PyObject && isNamed(delta, "timedelta"))) return undefined;
  const [days, seconds, microseconds] = delta.args;
  return typeof days === "number" && typeof seconds === "number" && microseconds === 0
    ? days * 86_400 + seconds
    : undefined;
}

function isNamed({ callable }: PyObject, name: string): boolean {
  return callable instanceof PyGlobal && callable.path === `datetime.${name}`;
}

function inexact(how: string): SerializationError {
  return new SerializationError(
    `Cannot read a Python datetime ${how}, which a Date can't represent: return x.isoformat(), or a datetime in UTC ` +
      `with whole milliseconds`,
  );
}

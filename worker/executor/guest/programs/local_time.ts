/**
 * Converts between instants and the wall clock of a time zone, as V8 does for the system's zone. Both are in
 * milliseconds since the epoch: a wall-clock time is the instant at which a clock in UTC shows the same.
 */

const DAY_MS = 86_400_000;
/** The range of a `Date`. */
const TIME_MAX = 8.64e15;

const { parse } = Date;

/** A time in which a zone has one offset. It includes `from`, and not `to`. */
interface Period {
  readonly from: number;
  readonly to: number;
  readonly offset: number;
}

/** The offsets of one zone. */
export class ZoneOffsets {
  readonly #id: string;
  /** The periods that were looked up, in order. */
  readonly #periods: Period[] = [];
  #names: Intl.DateTimeFormat | undefined;

  /** @throws {RangeError} If the zone is unknown. */
  constructor(id: string) {
    this.#id = id;
    this.#offsetAt(0);
  }

  /** Returns what the clock shows at an instant. */
  toWallClock(time: number): number {
    return time + this.#offsetAt(time);
  }

  /** Returns the instant of a wall-clock time. One that is skipped or repeated has the offset from before. */
  fromWallClock(shown: number): number {
    const [before, after] = [this.#offsetAt(shown - DAY_MS), this.#offsetAt(shown + DAY_MS)];
    const isAfter = before !== after && this.#offsetAt(shown - before) !== before &&
      this.#offsetAt(shown - after) === after;
    return shown - (isAfter ? after : before);
  }

  /** Returns the name of the zone at an instant, such as "Central European Summer Time". */
  nameAt(time: number): string {
    this.#names ??= new Intl.DateTimeFormat(undefined, { timeZone: this.#id, timeZoneName: "long" });
    return this.#names.formatToParts(time).find(({ type }) => type === "timeZoneName")?.value ?? this.#id;
  }

  #offsetAt(given: number): number {
    if (Number.isNaN(given)) return NaN;
    const time = Math.min(Math.max(given, -TIME_MAX), TIME_MAX - 1);
    const periods = this.#periods;
    let [low, high] = [0, periods.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      const { from, to, offset } = periods[middle] as Period;
      if (time < from) high = middle;
      else if (time >= to) low = middle + 1;
      else return offset;
    }
    const zoned = Temporal.Instant.fromEpochMilliseconds(time).toZonedDateTimeISO(this.#id);
    const from = zoned.add({ nanoseconds: 1 }).getTimeZoneTransition("previous")?.epochMilliseconds;
    const to = zoned.getTimeZoneTransition("next")?.epochMilliseconds;
    const offset = zoned.offsetNanoseconds / 1e6;
    periods.splice(low, 0, { from: from ?? -Infinity, to: to ?? Infinity, offset });
    return offset;
  }
}

/** ISO 8601 without an offset. A date alone is in UTC, and one with a time is local. */
const ISO = /^(?:\d{4}|[+-]\d{6})(?:-\d\d){0,2}(T\d\d:\d\d(?::\d\d(?:\.\d+)?)?)?$/i;
/** In other formats: the name of a zone after a number, or an offset after the time. */
const HAS_ZONE =
  /\d.*(?<![a-z])(?:utc?|gmt|z|[ecmp][sd]t)(?![a-z])|\d:.*(?:\+|\s-)|\d:[\d.]*(?:\s*[ap]m)?-/is;

/** Does what `Date.parse` does in a zone. */
export function parseLocal(text: string, offsets: ZoneOffsets): number {
  const time = parse(text);
  const iso = ISO.exec(text);
  const plain = iso === null ? text.replace(/\((?:[^()]|\([^()]*\))*\)?/g, " ") : text; // without comments
  if (Number.isNaN(time) || (iso === null ? HAS_ZONE.test(plain) : iso[1] === undefined)) return time;
  const local = offsets.fromWallClock(parse(iso === null ? `${plain} UTC` : `${plain}Z`));
  return Math.abs(local) > TIME_MAX ? NaN : local;
}

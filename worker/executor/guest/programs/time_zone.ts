/**
 * Makes a thread compute local times in its program's time zone. The variable `TZ` would hold for the whole
 * process, so this replaces the parts of `Date`, `Intl` and `Temporal.Now` that read the system's zone.
 */

import { DistributedError } from "../../../../internal/errors.ts";
import { localTimeZone } from "../../../../internal/time_zone.ts";
import { parseLocal, ZoneOffsets } from "./local_time.ts";

type Method = (this: never, ...args: never[]) => unknown;

const { apply, construct, defineProperty, get } = Reflect;

/** The time zone of one thread. */
export class ThreadTimeZone {
  /** Whether the thread has left the system's zone. */
  isReplaced = false;
  #id = localTimeZone();
  #offsets!: ZoneOffsets;
  readonly #onReplaced: () => void;

  /** @param onReplaced Called once, when built-ins have been replaced. */
  constructor(onReplaced: () => void) {
    this.#onReplaced = onReplaced;
  }

  /**
   * Switches to a zone, if it is not the present one.
   *
   * @throws {DistributedError} With code `"BAD_ARGUMENT"`, if this runtime does not know the zone.
   */
  use(id: string): void { // hot: per task
    if (id === this.#id) return;
    try {
      this.#offsets = new ZoneOffsets(id);
    } catch (cause) {
      const message = `This worker does not know the program's time zone "${id}": upgrade its Deno, or run ` +
        "the program with another TZ";
      throw new DistributedError("BAD_ARGUMENT", message, { cause });
    }
    this.#id = id;
    if (this.isReplaced) return;
    this.isReplaced = true;
    const offsets = () => this.#offsets;
    replaceFields(offsets);
    replaceTexts(offsets);
    replaceConstructor(offsets);
    replaceDefaults(() => this.#id);
    this.#onReplaced();
  }
}

/** Replaces a method, and keeps its name and length. */
function replace(owner: object, name: string, method: Method): void {
  defineProperty(method, "name", { value: name });
  defineProperty(method, "length", { value: (get(owner, name) as Method).length });
  defineProperty(owner, name, { value: method });
}

/** Replaces a class by a proxy, which has the same prototype and static members. */
function replaceClass(owner: object, name: string, handler: ProxyHandler<Method>): void {
  const original = get(owner, name) as Method;
  const value = new Proxy(original, handler);
  defineProperty(original.prototype, "constructor", { value });
  defineProperty(owner, name, { value });
}

const NativeDate = Date;
const { getTime, setTime, toUTCString } = Date.prototype;

/** The calendar repeats after 400 years. */
const CYCLE = { years: 400, ms: 146_097 * 86_400_000 };

/** Returns the cycles to subtract from a wall-clock time. That of the last `Date` may be no valid one. */
function cyclesOf(shown: number): number {
  return Math.abs(shown) > 8e15 ? Math.sign(shown) : 0;
}

/** The getters and setters apply their UTC twins to the time that a wall clock shows. */
function replaceFields(offsets: () => ZoneOffsets): void {
  const { prototype } = NativeDate;
  const shown = new NativeDate(0);
  const wallClock = (date: Date) => offsets().toWallClock(getTime.call(date));
  for (const field of "FullYear Month Date Day Hours Minutes Seconds Milliseconds".split(" ")) {
    const isYear = field === "FullYear";
    const [getUtc, setUtc] = [get(prototype, `getUTC${field}`), get(prototype, `setUTC${field}`)];
    replace(prototype, `get${field}`, function (this: Date) {
      const time = wallClock(this);
      setTime.call(shown, time - cyclesOf(time) * CYCLE.ms);
      return (apply(getUtc, shown, []) as number) + (isYear ? cyclesOf(time) * CYCLE.years : 0);
    });
    if (setUtc === undefined) continue;
    replace(prototype, `set${field}`, function (this: Date, ...values: unknown[]) {
      const time = wallClock(this);
      const shift = cyclesOf(time) * CYCLE.ms;
      const changed = apply(setUtc, new NativeDate(time - shift), values) as number;
      return setTime.call(this, offsets().fromWallClock(changed + (isYear ? 0 : shift)));
    });
  }
  const { getFullYear, setFullYear } = prototype;
  replace(prototype, "getYear", function (this: Date) {
    return getFullYear.call(this) - 1900;
  });
  replace(prototype, "setYear", function (this: Date, given: number) {
    const year = Math.trunc(given);
    return setFullYear.call(this, year >= 0 && year <= 99 ? 1900 + year : year);
  });
  replace(prototype, "getTimezoneOffset", function (this: Date) {
    return (getTime.call(this) - wallClock(this)) / 60_000;
  });
}

function replaceTexts(offsets: () => ZoneOffsets): void {
  const partsOf = (time: number) => {
    const shown = offsets().toWallClock(time);
    const utc = toUTCString.call(new NativeDate(shown - cyclesOf(shown) * CYCLE.ms));
    const [weekday = "", day, month, shiftedYear, clock] = utc.split(" ");
    const year = cyclesOf(shown) === 0 ? shiftedYear : Number(shiftedYear) + cyclesOf(shown) * CYCLE.years;
    const minutes = Math.trunc(Math.abs(shown - time) / 60_000);
    const offset = String(Math.trunc(minutes / 60) * 100 + minutes % 60).padStart(4, "0");
    return [
      `${weekday.slice(0, -1)} ${month} ${day} ${year}`,
      `${clock} GMT${shown < time ? "-" : "+"}${offset} (${offsets().nameAt(time)})`,
    ];
  };
  const ranges = { toString: [0, 2], toDateString: [0, 1], toTimeString: [1, 2] };
  for (const [name, range] of Object.entries(ranges)) {
    replace(NativeDate.prototype, name, function (this: Date) {
      const time = getTime.call(this);
      return Number.isNaN(time) ? "Invalid Date" : partsOf(time).slice(...range).join(" ");
    });
  }
}

function replaceConstructor(offsets: () => ZoneOffsets): void {
  const parse = (text: unknown) => parseLocal(`${text}`, offsets());
  const timeOf = (args: unknown[]): unknown => {
    if (args.length > 1) return offsets().fromWallClock(apply(NativeDate.UTC, undefined, args));
    const value = args[0] instanceof NativeDate ? args[0] : primitiveOf(args[0]);
    return typeof value === "string" ? parse(value) : value;
  };
  replace(NativeDate, "parse", parse);
  replaceClass(globalThis, "Date", {
    apply: () => new NativeDate().toString(),
    construct: (_, args, target) =>
      construct(NativeDate, args.length === 0 ? args : [timeOf(args)], target === Date ? NativeDate : target),
  });
}

/** Converts a value as the `Date` constructor does. */
function primitiveOf(value: unknown): unknown {
  if (Object(value) !== value) return value;
  const object = value as { [Symbol.toPrimitive]?(hint: string): unknown };
  const primitive = object[Symbol.toPrimitive]?.("default") ?? object.valueOf();
  return Object(primitive) === primitive ? object.toString() : primitive;
}

/** Gives a default to the functions that take a zone. */
function replaceDefaults(id: () => string): void {
  const zoned = ([locales, options]: unknown[]) => {
    const hasZone = options === null || (options as Intl.DateTimeFormatOptions)?.timeZone !== undefined;
    return [locales, hasZone ? options : Object.create(Object(options), { timeZone: { value: id() } })];
  };
  const formatters = [
    ...["toLocaleString", "toLocaleDateString", "toLocaleTimeString"].map((name) =>
      [NativeDate, name] as const
    ),
    [Temporal.Instant, "toLocaleString"] as const,
  ];
  for (const [{ prototype }, name] of formatters) {
    const original = get(prototype, name) as Method;
    replace(prototype, name, function (this: unknown, ...args: unknown[]) {
      return apply(original, this, zoned(args));
    });
  }
  replaceClass(Intl, "DateTimeFormat", {
    apply: (original, self, args) => apply(original, self, zoned(args)),
    construct: (original, args, target) => construct(original, zoned(args), target),
  });
  replace(Temporal.Now, "timeZoneId", id);
  for (const name of ["zonedDateTimeISO", "plainDateTimeISO", "plainDateISO", "plainTimeISO"] as const) {
    const original = Temporal.Now[name];
    replace(Temporal.Now, name, (zone: Temporal.TimeZoneLike = id()) => original(zone));
  }
}

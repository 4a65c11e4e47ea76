/** The time zone in which this thread computes local times. */

/** What runtimes call UTC, and zones that have no name. */
const UNNAMED = /^(?:Etc\/)?(?:UTC|GMT|Unknown)$|^[+-]/;

/** Their offsets show that the program has set `TZ`, and are fifty times as fast to read as the name. */
const [WINTER, SUMMER] = [new Date("2026-01-15T00:00Z"), new Date("2026-07-15T00:00Z")];

let known = { winter: NaN, summer: NaN, id: "" };

/** Returns an IANA name such as `"Asia/Tokyo"` or `"UTC"`. */
export function localTimeZone(): string { // hot: per task
  const [winter, summer] = [WINTER.getTimezoneOffset(), SUMMER.getTimezoneOffset()];
  if (winter !== known.winter || summer !== known.summer) {
    known = { winter, summer, id: readZone(winter, summer) };
  }
  return known.id;
}

/** A `TZ` such as `JST-9`, `GMT+3` or a path gives `Date` a fixed offset, and another name or none. */
function readZone(winter: number, summer: number): string {
  // `Intl` takes 50 ms to load, but Bun lacks `Temporal`.
  const name: string | undefined = globalThis.Temporal?.Now.timeZoneId() ??
    new Intl.DateTimeFormat().resolvedOptions().timeZone;
  const fits = (zone: string) =>
    globalThis.Temporal === undefined ||
    (minutesBehind(WINTER, zone) === winter && minutesBehind(SUMMER, zone) === summer);
  if (name !== undefined && !UNNAMED.test(name) && fits(name)) return name;
  if (winter === 0 && summer === 0) return "UTC";
  if (winter === summer && winter % 60 === 0) return `Etc/GMT${winter > 0 ? "+" : ""}${winter / 60}`;
  return Intl.supportedValuesOf("timeZone").find(fits) ?? "UTC";
}

function minutesBehind(date: Date, zone: string): number {
  const instant = Temporal.Instant.fromEpochMilliseconds(date.getTime());
  return instant.toZonedDateTimeISO(zone).offsetNanoseconds / -60e9;
}

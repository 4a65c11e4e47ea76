/** The time zone in which this thread computes local times. */

/** What runtimes call a zone that is UTC, or that has no name, as with `TZ=JST-9`. */
const UNNAMED = /^(?:(?:Etc\/)?(?:UTC|GMT|Unknown)|\+00:00)$/;

/** Their offsets show that the program has set `TZ`, and are fifty times as fast to read as the name. */
const [WINTER, SUMMER] = [new Date("2026-01-15T00:00Z"), new Date("2026-07-15T00:00Z")];

let known = { winter: NaN, summer: NaN, id: "" };

/** Returns an IANA name such as `"Asia/Tokyo"` or `"UTC"`. */
export function localTimeZone(): string { // hot: per task
  const [winter, summer] = [WINTER.getTimezoneOffset(), SUMMER.getTimezoneOffset()];
  if (winter !== known.winter || summer !== known.summer) known = { winter, summer, id: readZone(winter) };
  return known.id;
}

function readZone(minutesBehind: number): string {
  // `Intl` takes 50 ms to load, but Bun lacks `Temporal`.
  const name: string | undefined = globalThis.Temporal?.Now.timeZoneId() ??
    new Intl.DateTimeFormat().resolvedOptions().timeZone;
  if (name !== undefined && !UNNAMED.test(name)) return name;
  // Runtimes take only whole hours from such a `TZ`, and these names count them westwards too.
  return minutesBehind === 0 ? "UTC" : `Etc/GMT${minutesBehind > 0 ? "+" : ""}${minutesBehind / 60}`;
}

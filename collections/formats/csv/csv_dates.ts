/**
 * Reads dates and times: in the form that the option `dateFormat` gives, or in any with one reading.
 */

import { BadValue, TwoReadings } from "../common/columns.ts";
import type { Source } from "../common/format.ts";
import { fromNanos, isTimeOfDay, TIME_STEPS, type TimeKind } from "../common/times.ts";

const LEAP_YEAR = String.raw`(?:\d\d(?:0[48]|[2468][048]|[13579][26])|[2468][048]00)`;
/** The source of a regular expression that matches only valid days of the form `2024-01-31`. */
export const ISO_DAY: string = String.raw`(?!0000)(?:\d{4}-(?:(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8])|` +
  `(?:0[13-9]|1[0-2])-(?:29|30)|(?:0[13578]|1[02])-31)|${LEAP_YEAR}-02-29)`;
/** The same for times of the form `13:45:00`. */
export const ISO_CLOCK: string = String.raw`(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d`;

const MONTHS = "january february march april may june july august september october november december".split(
  " ",
);
const CLOCK = String.raw`(?<hour>\d\d?):(?<rest>\d\d(?::\d\d(?:\.\d{1,3}(?<fine>\d+)?)?)?) ?(?<half>[AP]M)?`;
const TIME_OF_DAY = new RegExp(`^${CLOCK}$`, "i");
const TIME = String.raw`(?:(?:T|,? )${CLOCK} ?` +
  String.raw`(?:Z|UTC|GMT|(?:UTC|GMT)?(?<zone>[+-]\d\d)(?::?(?<minutes>\d\d))?)?)?`;
const PARTS: Readonly<Record<string, string>> = {
  YYYY: String.raw`(?<year>\d{4})`,
  MMM: "(?<month>[a-z]{3,9})",
  MM: String.raw`(?<month>\d\d?)`,
  DD: String.raw`(?<day>\d\d?)`,
};
const PLAIN_FORMS = [
  "YYYY-MM-DD",
  "YYYY/MM/DD",
  "YYYY.MM.DD",
  "DD.MM.YYYY",
  "DD MMM YYYY",
  "DD-MMM-YYYY",
  "MMM DD, YYYY",
]
  .map(patternOf);
const DAY_MS = Number(TIME_STEPS.day / TIME_STEPS.date);
const TOO_FINE = new BadValue('has digits beyond nanoseconds. Use the type "string".', true);
const AMBIGUOUS = /^\d\d?([-/])\d\d?\1\d{4}\b/;

function patternOf(form: string): RegExp {
  const source = form.replace(/YYYY|MMM|MM|DD|[^\w]/g, (token) => PARTS[token] ?? `[\\${token}]`);
  // Without separators, only the number of digits tells the parts apart.
  return new RegExp(
    `^${
      /MMDD|DDMM|YYMM|MMYY/.test(form) ? source.replaceAll(String.raw`\d\d?`, String.raw`\d\d`) : source
    }${TIME}$`,
    "i",
  );
}

/**
 * Returns a function that reads the values of a type of times, or returns a {@linkcode BadValue}. They are in
 * UTC unless they have an offset.
 */
export function timeParser(
  kind: TimeKind,
  { dateFormat: format, isForTable }: Pick<Source["options"], "dateFormat" | "isForTable">,
): (text: string) => unknown {
  const isClock = isTimeOfDay(kind);
  const patterns = isClock ? [TIME_OF_DAY] : format === undefined ? PLAIN_FORMS : [patternOf(format)];
  const convert = fromNanos(kind === "date" && isForTable ? "instant(us)" : kind);
  const valueOf = (date: Date, fine = ""): unknown => {
    if (kind === "date" && Number(fine) === 0) return date;
    if (kind === "day" && fine === "" && date.getTime() % DAY_MS === 0) return date;
    if (Number(fine.slice(6)) !== 0) return TOO_FINE;
    return convert(BigInt(date.getTime()) * 1_000_000n + BigInt(fine.slice(0, 6).padEnd(6, "0")));
  };
  return (text) => { // hot: per value
    for (const pattern of patterns) {
      const parts = pattern.exec(text)?.groups;
      const date = parts && dateOf(parts);
      if (date !== undefined) return valueOf(date, parts?.["fine"]);
    }
    if (isClock) return new BadValue("is not a time of day such as 13:45:00.");
    if (format !== undefined) return new BadValue(`is not a date of the form ${format}.`);
    if (AMBIGUOUS.test(text)) {
      return new TwoReadings(
        'has a form in which day and month can be swapped. Pass { dateFormat: "MM/DD/YYYY" } or the like.',
      );
    }
    return new BadValue('is not a date such as 2024-01-31. Pass dateFormat, or read it as "string".');
  };
}

/** Returns a time without its digits beyond milliseconds. A time of day is one on the first day of 1970. */
function dateOf(parts: Readonly<Record<string, string | undefined>>): Date | undefined {
  const { year = "1970", month = "1", day = "1", hour = "0", rest = "00", half, zone, minutes = "00" } =
    parts;
  const number = /^\d/.test(month)
    ? month
    : MONTHS.findIndex((name) => name.startsWith(month.toLowerCase())) + 1;
  if (half !== undefined && (+hour < 1 || +hour > 12)) return undefined;
  const hours = half === undefined ? hour : +hour % 12 + (half.toUpperCase() === "PM" ? 12 : 0);
  const two = (value: string | number) => String(value).padStart(2, "0");
  const calendar = `${year}-${two(number)}-${two(day)}`;
  const date = new Date(
    `${calendar}T${two(hours)}:${rest}${zone === undefined ? "Z" : `${zone}:${minutes}`}`,
  );
  // `Date` turns February 30 into a day in March.
  return Number.isNaN(date.getTime()) || (+day > 28 && new Date(calendar).getUTCDate() !== +day)
    ? undefined
    : date;
}

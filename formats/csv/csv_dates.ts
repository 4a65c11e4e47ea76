/**
 * Reads the dates in CSV fields: in the form that the option `dateFormat` gives, or in any with one reading.
 */

import { BadValue } from "../common/columns.ts";

const MONTHS = "january february march april may june july august september october november december".split(
  " ",
);
const TIME = String.raw`(?:(?:T|,? )(?<hour>\d\d?):(?<rest>\d\d(?::\d\d(?:\.\d+)?)?) ?(?<half>[AP]M)? ?` +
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

/** Returns a function that reads dates. They are in UTC unless they have an offset. */
export function dateParser(format: string | undefined): (text: string) => Date | BadValue {
  const patterns = format === undefined ? PLAIN_FORMS : [patternOf(format)];
  return (text) => { // hot: per value
    for (const pattern of patterns) {
      const parts = pattern.exec(text)?.groups;
      const date = parts && dateOf(parts);
      if (date !== undefined) return date;
    }
    if (format !== undefined) return new BadValue(`is not a date of the form ${format}.`);
    if (AMBIGUOUS.test(text)) {
      return new BadValue(
        'has a form in which day and month can be swapped. Pass { dateFormat: "MM/DD/YYYY" } or the like.',
        true,
      );
    }
    return new BadValue('is not a date such as 2024-01-31. Pass dateFormat, or read it as "string".');
  };
}

function dateOf(parts: Readonly<Record<string, string | undefined>>): Date | undefined {
  const { year, month = "", day = "", hour = "0", rest = "00", half, zone, minutes = "00" } = parts;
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

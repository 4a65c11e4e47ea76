/** Parses JSON without rounding its numbers, for NDJSON and for the JSON columns of Parquet. */

/** `rawJSON` returns a value that `JSON.stringify` writes as `text`, and `isRawJSON` recognizes it. */
export const { rawJSON, isRawJSON } = JSON as unknown as {
  rawJSON(text: string): unknown;
  isRawJSON(value: unknown): value is { readonly rawJSON: string };
};

/** Like `JSON.parse`, but reads integers beyond 2^53 as `bigint`s, and Python's `NaN` and `Infinity`. */
export function parseJson(text: string): unknown {
  return parseWith(
    text,
    hasLargeNumber,
    (number, source) => !Number.isSafeInteger(number) && INTEGER.test(source) ? BigInt(source) : number,
  );
}

/** Like {@linkcode parseJson}, but each number that may lose digits as a double is a {@linkcode rawJSON}. */
export function parseExactJson(text: string): unknown {
  return parseWith(
    text,
    () => text.match(LONG_NUMBERS)?.some(mayChange) === true,
    (number, source) => source.match(LONG_NUMBERS)?.some(mayChange) ? rawJSON(source) : number,
  );
}

/** Like {@linkcode parseExactJson}, but a whole number with a point, such as `1.0`, is raw JSON too. */
export function parseWrittenJson(text: string): unknown {
  return /\d\.0+(?:[\s,\]}]|$)/.test(text)
    ? parseWith(text, () => true, (number, source) => Number.isFinite(number) ? rawJSON(source) : number)
    : parseExactJson(text);
}

const INTEGER = /^-?\d+$/;
/** Numbers with over 15 digits, and those near the limits of a double. All others keep their value. */
const LONG_NUMBERS = /\d[\d.]{15,}(?:e[+-]?\d+)?|\de[+-]?\d{3}(?!\d{3})/gi;

function mayChange(digits: string): boolean {
  const number = Number(digits);
  return number > Number.MAX_SAFE_INTEGER || String(number) !== digits;
}

/** @param isSuspect Whether `numberOf` is needed, which makes parsing several times slower. */
function parseWith(
  text: string,
  isSuspect: (value: unknown) => boolean,
  numberOf: (number: number, source: string) => unknown,
): unknown {
  try {
    const value: unknown = JSON.parse(text);
    if (!isSuspect(value)) return value;
  } catch (error) {
    const replaced = text.replace(
      /"[^"\\]*(?:\\.[^"\\]*)*"?|\bNaN\b|\bInfinity\b/g,
      (token) => NON_FINITE[token] ?? token,
    );
    if (replaced === text) throw error;
    text = replaced;
  }
  return JSON.parse(text, (_name, part: unknown, context?: { source?: string }) => {
    const source = context?.source ?? "";
    if (source === NON_FINITE["NaN"]) return NaN;
    return typeof part === "number" ? numberOf(part, source) : part;
  });
}

/** The JSON numbers that stand for those words during parsing. */
const NON_FINITE: Readonly<Record<string, string>> = { NaN: "0e999999", Infinity: "1e999999" };

/** Whether `JSON.parse` may have rounded an integer in `value`. */
function hasLargeNumber(value: unknown): boolean {
  if (typeof value === "number") return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  if (typeof value !== "object") return false;
  if (Array.isArray(value)) return value.some(hasLargeNumber);
  for (const name in value) if (hasLargeNumber((value as Record<string, unknown>)[name])) return true;
  return false;
}

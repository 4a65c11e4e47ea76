/** Parses JSON without rounding its integers, for NDJSON and for the JSON columns of Parquet. */

/** `JSON.rawJSON`: returns a value that `JSON.stringify` writes as `text`. */
export const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown };

/**
 * Like `JSON.parse`, but keeps the digits of integers beyond 2^53, and reads Python's `NaN` and `Infinity`.
 *
 * @param fromDigits Makes the value of such an integer. Default: a `bigint`.
 */
export function parseJson(text: string, fromDigits: (digits: string) => unknown = BigInt): unknown {
  try {
    const value: unknown = JSON.parse(text);
    if (!hasLargeNumber(value)) return value;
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
    return !Number.isSafeInteger(part) && /^-?\d+$/.test(source) ? fromDigits(source) : part;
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

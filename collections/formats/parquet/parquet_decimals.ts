/** Exact conversions of Parquet's decimals, which are integers that count units of 10^-scale. */

import { BadValue } from "../common/columns.ts";

/** The powers of ten that a double holds exactly. */
const POWERS_OF_TEN = Array.from({ length: 23 }, (_, exponent) => Number(`1e${exponent}`));

const BIG_POWERS_OF_TEN: bigint[] = [];

function powerOfTen(exponent: number): bigint {
  return exponent < 100 ? BIG_POWERS_OF_TEN[exponent] ??= 10n ** BigInt(exponent) : 10n ** BigInt(exponent);
}

/** Returns the integer of a stored decimal. Bytes are big-endian, in two's complement. */
export function unitsOf(stored: number | bigint | Uint8Array): number | bigint { // hot: per value
  if (typeof stored !== "object") return stored;
  let small = (stored[0] ?? 0) << 24 >> 24;
  for (let i = 1; i < stored.length; i++) small = small * 256 + (stored[i] as number);
  if (Math.abs(small) < 2 ** 52) return small;
  let large = 0n;
  for (const byte of stored) large = large << 8n | BigInt(byte);
  return BigInt.asIntN(stored.length * 8, large);
}

/** Returns the nearest double, or `undefined` for an integer that no double holds. */
export function nearestNumber(units: number | bigint, scale: number): number | undefined { // hot: per value
  const [small, divisor] = [Number(units), POWERS_OF_TEN[scale]];
  // Both operands are exact, so the quotient is rounded once.
  if (divisor !== undefined && Number.isSafeInteger(small)) return small / divisor;
  const number = Number(`${units}e${-scale}`);
  if (Math.abs(number) <= Number.MAX_SAFE_INTEGER) return number;
  if (!Number.isFinite(number)) return undefined;
  const integer = rescaled(BigInt(units), scale, 0);
  return integer === undefined || integer === BigInt(number) ? number : undefined;
}

/** Returns the double that has all digits of a decimal when it is printed, or `undefined` if none has. */
export function exactNumber(units: number | bigint, scale: number): number | undefined { // hot: per value
  const number = nearestNumber(units, scale);
  // A double keeps any 15 digits. A decimal with a large scale often has no more than that, and then zeros.
  const size = Math.abs(Number(units));
  if (number === undefined || size < 1e15) return number;
  const integer = BigInt(units);
  if (integer % powerOfTen(Math.floor(Math.log10(size)) - 14) === 0n) return number;
  const text = Number.isInteger(number) ? String(BigInt(number)) : String(number);
  return parseDecimal(text, { precision: Infinity, scale }) === integer ? number : undefined;
}

/** Returns a number in text as the text of a decimal of this size, or a {@linkcode BadValue}. */
export function fittedDecimal(text: string, size: { precision: number; scale: number }): string | BadValue {
  const units = parseDecimal(text, size);
  return units === undefined
    ? new BadValue(`does not fit decimal(${size.precision},${size.scale}).`)
    : decimalText(units, size.scale);
}

/** Returns the units of the same value at another scale, or `undefined` if that would drop digits. */
export function rescaled(units: bigint, from: number, to: number): bigint | undefined {
  if (to >= from) return units * powerOfTen(to - from);
  const divisor = powerOfTen(from - to);
  return units % divisor === 0n ? units / divisor : undefined;
}

/** Returns a decimal as text, with `scale` digits after the point. */
export function decimalText(units: number | bigint, scale: number): string {
  const digits = String(units < 0 ? -units : units).padStart(scale + 1, "0");
  return (units < 0 ? "-" : "") +
    (scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`);
}

/** Returns the units of a number in text, or `undefined` if a decimal of this size can't hold it exactly. */
export function parseDecimal(text: string, size: { precision: number; scale: number }): bigint | undefined {
  const [, whole, fraction = "", exponent = 0] =
    /^(?=[+-]?\.?\d)([+-]?\d*)(?:\.(\d*))?(?:e([+-]?\d{1,3}))?$/i.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const units = rescaled(BigInt(whole + fraction), fraction.length - Number(exponent), size.scale);
  return units !== undefined && String(units < 0n ? -units : units).length <= size.precision
    ? units
    : undefined;
}

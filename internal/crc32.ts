/** Arithmetic on CRC-32 checksums. */

/** The polynomial of CRC-32, with the bits reversed: the highest bit is the constant term. */
const POLYNOMIAL = 0xedb88320;
/** The polynomial x⁸. Appending a byte multiplies a checksum by it. */
const ONE_BYTE = 1 << 23;

/** Returns the CRC-32 of two runs of bytes together, given that of each, and the length of the second. */
export function combineCrc32(first: number, second: number, secondBytes: number): number {
  let shifted = first;
  for (let left = secondBytes, factor = ONE_BYTE; left > 0 && shifted !== 0; left = Math.floor(left / 2)) {
    if (left % 2 === 1) shifted = multiply(shifted, factor);
    factor = multiply(factor, factor);
  }
  return (shifted ^ second) >>> 0;
}

/** Multiplies two polynomials modulo `POLYNOMIAL`. */
function multiply(a: number, b: number): number {
  let product = 0;
  for (; a !== 0; a <<= 1, b = (b >>> 1) ^ (b & 1 ? POLYNOMIAL : 0)) if (a >>> 31 === 1) product ^= b;
  return product;
}

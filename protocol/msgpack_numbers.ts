/**
 * Writes numbers as MessagePack. Each function returns the position behind what it wrote.
 *
 * @module
 */

/** Bytes that a number takes at most. The caller makes room for them. */
export const NUMBER_BYTES = 9;

/** Writes a number in its shortest form. */
export function writeNumber(view: DataView, at: number, value: number): number { // hot: per value
  if (value >>> 0 !== value || Object.is(value, -0)) {
    return Number.isSafeInteger(value) && value !== 0
      ? writeNegativeOrWide(view, at, value)
      : writeFloat(view, at, value);
  }
  if (value < 0x80) {
    view.setUint8(at, value);
    return at + 1;
  }
  if (value < 0x100) {
    view.setUint16(at, 0xcc00 | value);
    return at + 2;
  }
  if (value < 0x10000) {
    view.setUint8(at, 0xcd);
    view.setUint16(at + 1, value);
    return at + 3;
  }
  view.setUint8(at, 0xce);
  view.setUint32(at + 1, value);
  return at + 5;
}

/** Writes a number as a float, also a whole one. */
export function writeFloat(view: DataView, at: number, value: number): number { // hot: per value
  view.setUint8(at, 0xcb);
  view.setFloat64(at + 1, value);
  return at + 9;
}

/** Writes an integer that is negative, or has more than 32 bits. */
function writeNegativeOrWide(view: DataView, at: number, value: number): number {
  if (value > 0 || value < -0x80000000) {
    const high = Math.floor(value / 0x100000000);
    view.setUint8(at, value > 0 ? 0xcf : 0xd3);
    view.setInt32(at + 1, high);
    view.setUint32(at + 5, value - high * 0x100000000);
    return at + 9;
  }
  if (value >= -0x20) {
    view.setInt8(at, value);
    return at + 1;
  }
  if (value >= -0x80) {
    view.setUint8(at, 0xd0);
    view.setInt8(at + 1, value);
    return at + 2;
  }
  if (value >= -0x8000) {
    view.setUint8(at, 0xd1);
    view.setInt16(at + 1, value);
    return at + 3;
  }
  view.setUint8(at, 0xd2);
  view.setInt32(at + 1, value);
  return at + 5;
}

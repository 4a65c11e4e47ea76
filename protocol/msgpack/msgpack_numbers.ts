/**
 * Writes numbers as MessagePack, and reads arrays of them. What writes returns the position behind it.
 *
 * @module
 */

/** Bytes that a number takes at most. The caller makes room for them. */
export const NUMBER_BYTES = 9;

/** Writes a number in its shortest form. */
export function writeNumber(view: DataView, at: number, value: number): number { // hot: per value
  // Until V8 has fully optimized this, arithmetic is faster than `Object.is` and `isSafeInteger`.
  if (value >>> 0 !== value || (value === 0 && 1 / value < 0)) {
    return Math.floor(value) === value && Number.isSafeInteger(value) && value !== 0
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

/** Bytes of a number by its first byte; 0 for other values. */
const WIDTHS = new Uint8Array(256).fill(1, 0, 0x80).fill(1, 0xe0);
WIDTHS.set([5, 9, 2, 3, 5, 9, 2, 3, 5, 9], 0xca);

/**
 * V8 has kinds of arrays for small integers and for floats. They take a third of the memory of the general
 * kind, or become a typed array ten times as fast. A copy of these has their kind, where that of a literal
 * would depend on what became of earlier arrays.
 */
const INTEGERS: readonly number[] = JSON.parse(`[0${",0".repeat(255)}]`);
const FLOATS: readonly number[] = JSON.parse(`[0.5${",0".repeat(255)}]`);

/** Returns an array of the kind of `model`. To set its `length` would make it one with holes. */
function arrayLike(model: readonly number[], length: number): number[] {
  if (length <= model.length) return model.slice(0, length);
  const quarter = arrayLike(model, length >>> 2);
  return quarter.concat(quarter, quarter, quarter, model.slice(0, length & 3));
}

/**
 * Returns the position behind `count` numbers. Returns undefined if something else is among them, such as an
 * integer that may need a bigint, or if the bytes end.
 */
export function endOfNumbers(bytes: Uint8Array, from: number, count: number): number | undefined {
  let at = from;
  for (let i = 0; i < count; i++) { // hot: per value
    const tag = bytes[at] ?? 0xc0;
    const width = WIDTHS[tag] as number;
    if (width === 0) return undefined;
    if (width === NUMBER_BYTES && tag !== 0xcb) {
      const high = (bytes[at + 1] as number) << 8 | bytes[at + 2] as number;
      if (high >= 0x20 && (tag === 0xcf || high <= 0xffe0)) return undefined;
    }
    at += width;
  }
  return at <= bytes.length ? at : undefined;
}

/** Reads numbers that {@linkcode endOfNumbers} has found, at least one. */
export function readNumbers(view: DataView, from: number, count: number): number[] {
  return readIntegers(view, from, count) ?? readFloats(view, from, count);
}

/** Returns undefined at the first float, or integer that needs more than 32 bits. */
function readIntegers(view: DataView, from: number, count: number): number[] | undefined {
  if (WIDTHS[view.getUint8(from)] === NUMBER_BYTES) return undefined;
  const integers = arrayLike(INTEGERS, count);
  for (let i = 0, at = from; i < count; i++) { // hot: per value
    const tag = view.getUint8(at);
    const value = tag < 0x80 ? tag : readNumber(view, at + 1, tag);
    if (tag === 0xca || tag === 0xcb || (value | 0) !== value) return undefined;
    integers[i] = value | 0;
    at += WIDTHS[tag] as number;
  }
  return integers;
}

/** A loop of its own: one that writes to both kinds of arrays would make them one kind. */
function readFloats(view: DataView, from: number, count: number): number[] {
  const floats = arrayLike(FLOATS, count);
  for (let i = 0, at = from; i < count; i++) { // hot: per value
    const tag = view.getUint8(at);
    floats[i] = readNumber(view, at + 1, tag);
    at += WIDTHS[tag] as number;
  }
  return floats;
}

/** Returns the bytes behind the first of a number; -1 if no number begins with `tag`. */
export function bytesBehind(tag: number): number {
  return WIDTHS[tag] as number - 1;
}

/** Reads a number whose first byte was `tag`. An integer beyond 2^53 is rounded. */
export function readNumber(view: DataView, at: number, tag: number): number { // hot: per value
  switch (tag) {
    case 0xca:
      return view.getFloat32(at);
    case 0xcb:
      return view.getFloat64(at);
    case 0xcc:
      return view.getUint8(at);
    case 0xcd:
      return view.getUint16(at);
    case 0xce:
      return view.getUint32(at);
    case 0xcf:
      return view.getUint32(at) * 0x100000000 + view.getUint32(at + 4);
    case 0xd0:
      return view.getInt8(at);
    case 0xd1:
      return view.getInt16(at);
    case 0xd2:
      return view.getInt32(at);
    case 0xd3:
      return view.getInt32(at) * 0x100000000 + view.getUint32(at + 4);
    default:
      return tag << 24 >> 24;
  }
}

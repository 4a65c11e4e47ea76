/**
 * Encodes and decodes numbers in MessagePack, with a fast path for arrays of numbers. The `write` functions
 * return the position after the number.
 */

/** Maximum bytes of an encoded number. Callers reserve this much before writing one. */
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

/** Writes a number as a float64, even if it is an integer. */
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

/** Encoded size of a number in bytes, by its tag; 0 for tags of other types. */
const WIDTHS = new Uint8Array(256).fill(1, 0, 0x80).fill(1, 0xe0);
WIDTHS.set([5, 9, 2, 3, 5, 9, 2, 3, 5, 9], 0xca);

/**
 * Templates for V8's specialized arrays of small integers and of floats. Compared with a generic array, a
 * specialized one takes a third of the memory, or converts to a typed array 10 times faster. New arrays are
 * copied from a template, because a copy keeps its elements kind. The kind of an array literal would depend
 * on how earlier arrays were used.
 */
const INTEGERS: readonly number[] = JSON.parse(`[0${",0".repeat(255)}]`);
const FLOATS: readonly number[] = JSON.parse(`[0.5${",0".repeat(255)}]`);

/** Returns an array with the elements kind of `model`. Setting `length` instead would make it holey. */
function arrayLike(model: readonly number[], length: number): number[] {
  if (length <= model.length) return model.slice(0, length);
  const quarter = arrayLike(model, length >>> 2);
  return quarter.concat(quarter, quarter, quarter, model.slice(0, length & 3));
}

/**
 * Returns the position after `count` consecutive numbers. Returns undefined if the bytes end first, or hold
 * another type or an integer that may need a bigint.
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

/** Reads `count` numbers, at least one, that {@linkcode endOfNumbers} has validated. */
export function readNumbers(view: DataView, from: number, count: number): number[] {
  return readIntegers(view, from, count) ?? readFloats(view, from, count);
}

/** Reads 32-bit integers. Returns undefined at the first float or wider integer. */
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

/**
 * Reads numbers into an array of floats. This loop is separate from that of `readIntegers`, because V8 would
 * give all arrays that one loop writes the same elements kind.
 */
function readFloats(view: DataView, from: number, count: number): number[] {
  const floats = arrayLike(FLOATS, count);
  for (let i = 0, at = from; i < count; i++) { // hot: per value
    const tag = view.getUint8(at);
    floats[i] = readNumber(view, at + 1, tag);
    at += WIDTHS[tag] as number;
  }
  return floats;
}

/** Returns how many bytes follow the tag of a number; -1 if `tag` is not a number's tag. */
export function bytesAfterTag(tag: number): number {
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

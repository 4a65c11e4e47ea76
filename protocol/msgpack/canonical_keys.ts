/**
 * Represents Dask's non-string task keys as strings. In Dask, a key is a string, a number, bytes, or a tuple
 * of keys.
 *
 * Inside this package, every key is a string, so that keys can be compared with `===` and used as property
 * names. A string is its own *canonical form*. The canonical form of any other key is U+0001 followed by
 * JSON. Keys that are equal in Python, such as `1`, `1.0` and `True`, have the same form. The message encoder
 * converts canonical forms back to the original keys.
 *
 * Journals store keys in their canonical form, so it must not change.
 */

/** The character that begins the canonical form of a key that is not a string. */
export const MARK = "\u0001";
/** Character code of {@linkcode MARK}. */
export const MARK_CODE = 1;
/** Maximum nesting of a tuple key. Real keys are rarely nested more than twice. */
export const DEPTH_MAX = 32;
/** Maximum characters of an invalid task key that is quoted in the error for its sender. */
const FORM_MAX = 2 ** 20;

/** Returns the canonical form of a decoded key; `undefined` if Dask has no such keys. */
export function canonicalKey(raw: unknown): string | undefined { // hot: per key
  return keyWithin(raw, Infinity);
}

/**
 * Like {@linkcode canonicalKey}, but also returns `undefined` if the result would exceed `most` characters.
 */
export function keyWithin(raw: unknown, most: number): string | undefined { // hot: per key
  if (typeof raw === "string" && raw.charCodeAt(0) !== MARK_CODE) return raw.length > most ? undefined : raw;
  return hasPrefix(raw) ? formOf(raw, most) : undefined;
}

/** Returns the canonical form even of a key that Dask would reject, so that an error can name it. */
export function canonicalForm(raw: unknown): string | undefined {
  if (typeof raw === "string" && raw.charCodeAt(0) !== MARK_CODE) return raw;
  return formOf(raw, FORM_MAX);
}

function formOf(raw: unknown, most: number): string | undefined {
  const json = jsonOf(raw, 0, most);
  return json === undefined || json.length >= most ? undefined : MARK + json;
}

/**
 * Whether `dask.utils.key_split` can compute a prefix for a key. Dask's workers crash on an empty tuple, and
 * on bytes that are not UTF-8.
 */
function hasPrefix(raw: unknown): boolean {
  let first = raw;
  for (let depth = 0; Array.isArray(first) && depth <= DEPTH_MAX; depth++) first = first[0];
  return first instanceof Uint8Array ? isUtf8(first) : first !== undefined;
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

function isUtf8(bytes: Uint8Array): boolean {
  try {
    utf8.decode(bytes);
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns the JSON of a key. Bytes, and numbers that JSON can't express, become objects. Gives up soon after
 * `room` characters, because the JSON can be far larger than the bytes that a peer sent.
 */
function jsonOf(raw: unknown, depth: number, room: number): string | undefined {
  switch (typeof raw) {
    case "string":
      return raw.length > room ? undefined : JSON.stringify(raw);
    case "boolean":
      return raw ? "1" : "0";
    case "bigint":
      return `{"int":"${raw}"}`;
    case "number":
      return jsonOfNumber(raw);
    case "object":
      if (raw instanceof Uint8Array) return raw.length > room ? undefined : `{"bytes":"${raw.toHex()}"}`;
      return Array.isArray(raw) && depth < DEPTH_MAX ? jsonOfTuple(raw, depth + 1, room) : undefined;
    default:
      return undefined;
  }
}

function jsonOfNumber(raw: number): string | undefined {
  if (Number.isNaN(raw)) return undefined; // NaN is not equal to itself
  if (!Number.isFinite(raw)) return `{"float":"${raw}"}`;
  if (!Number.isInteger(raw) || Number.isSafeInteger(raw)) return String(raw);
  return `{"int":"${BigInt(raw)}"}`;
}

function jsonOfTuple(items: readonly unknown[], depth: number, room: number): string | undefined {
  let json = "[";
  for (let i = 0; i < items.length; i++) {
    const item = jsonOf(items[i], depth, room - json.length);
    if (item === undefined || json.length + item.length > room) return undefined;
    json += i === 0 ? item : `,${item}`;
  }
  return `${json}]`;
}

/**
 * Converts a canonical form back to the original key. A string that only looks like a canonical form is
 * returned unchanged.
 */
export function rawKey(text: string): unknown {
  if (text.charCodeAt(0) !== MARK_CODE) return text;
  try {
    return revive(JSON.parse(text.slice(1)));
  } catch {
    return text;
  }
}

function revive(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(revive);
  if (typeof value === "string" || typeof value === "number") return value;
  const { int, float, bytes } = value as Partial<Record<"int" | "float" | "bytes", string>>;
  if (int !== undefined) return bigOrFloat(BigInt(int));
  if (float !== undefined) return Number(float);
  return Uint8Array.fromHex(bytes as string); // throws if `bytes` is missing too
}

/**
 * Returns a bigint that fits in 64 bits unchanged. Converts a larger one to a float, because MessagePack has
 * no such integers.
 */
function bigOrFloat(value: bigint): bigint | number {
  return BigInt.asUintN(64, value) === value || BigInt.asIntN(64, value) === value ? value : Number(value);
}

/** Returns a key as Python shows it, such as `('x', 0)`. A string is returned unchanged. */
export function keyText(key: string): string {
  if (key.charCodeAt(0) !== MARK_CODE) return key;
  const raw = rawKey(key);
  return typeof raw === "string" ? raw : representation(raw);
}

/** One token of a key's Python `repr`: a parenthesis or comma, a string, or a number. */
const PART = /\s*(?:([(),])|'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)"|(-?\d+(?:\.\d+)?(?:e[+-]?\d+)?))\s*/gy;

/**
 * Returns the canonical forms of the keys that a user may mean by typing `text`: the string itself, and the
 * tuple or number with that Python `repr`. Keys that contain bytes can only be given in canonical form.
 */
export function keysFromUserInput(text: string): string[] {
  const key = /^[(\d-]/.test(text) ? canonicalKey(parseKeyRepr(text)) : undefined;
  return key === undefined ? [text] : [text, key];
}

function parseKeyRepr(text: string): unknown {
  const open: unknown[][] = [[]];
  let end = 0;
  for (const [part, sign, single, double, number] of text.matchAll(PART)) {
    end += part.length;
    if (sign === "(") open.push([]);
    else if (sign === ")") {
      const tuple = open.pop();
      open.at(-1)?.push(tuple);
    } else if (number !== undefined) open.at(-1)?.push(Number(number));
    else if (sign === undefined) open.at(-1)?.push((single ?? double ?? "").replace(/\\(.)/g, "$1"));
  }
  const [outermost = []] = open;
  return end === text.length && open.length === 1 && outermost.length === 1 ? outermost[0] : undefined;
}

function representation(raw: unknown): string {
  if (Array.isArray(raw)) return `(${raw.map(representation).join(", ")}${raw.length === 1 ? "," : ""})`;
  if (typeof raw === "string") {
    const quote = raw.includes("'") && !raw.includes('"') ? '"' : "'";
    return quote + raw.replace(quote === "'" ? /[\\']/g : /\\/g, "\\$&") + quote;
  }
  return raw instanceof Uint8Array ? `b'${raw.toHex()}'` : String(raw);
}

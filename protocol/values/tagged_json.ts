/**
 * Converts the values in decoded messages to JSON and back, for recordings and journals. Files keep this
 * form, so a tag must never change its meaning, and a new tag needs a new `SCHEMA_VERSION` of the journal.
 *
 * JSON has no bytes and no numbers such as `Infinity`. Such a value becomes an object with one key, its tag,
 * which begins with `$`. So does an object that has such a key itself.
 */

import { EnumMember, Float, Pickled, Serialized } from "../msgpack/serialized.ts";

/** Converts bytes to JSON, such as a string or a position in another part of the file, and back. */
export interface BytesCodec {
  /** Returns what stands for the bytes. */
  write(bytes: Uint8Array): unknown;
  /** Returns the bytes for a result of `write`. */
  read(written: unknown): Uint8Array;
}

type Writer = Pick<BytesCodec, "write">;
type Reader = Pick<BytesCodec, "read">;

/** Returns a value that `JSON.stringify` writes without loss. Properties that are undefined are left out. */
export function toTagged(value: unknown, bytes: Writer): unknown {
  if (isJsonScalar(value)) return value;
  if (typeof value === "number") return { $number: Object.is(value, -0) ? "-0" : String(value) };
  if (typeof value === "bigint") return { $bigint: String(value) };
  return typeof value === "object" && value !== null ? taggedObject(value, bytes) : { $undefined: 0 };
}

function isJsonScalar(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  return typeof value === "string" || typeof value === "boolean" || value === null;
}

function taggedObject(value: object, bytes: Writer): unknown {
  const tagged = (item: unknown) => toTagged(item, bytes);
  if (Array.isArray(value)) return value.every(isJsonScalar) ? value : value.map(tagged);
  if (value instanceof Uint8Array) return { $bytes: bytes.write(value) };
  if (value instanceof Serialized || value instanceof Pickled) {
    const payload = [tagged(value.header), value.frames.map((frame) => bytes.write(frame))];
    return value instanceof Pickled ? { $pickled: payload } : { $serialized: payload };
  }
  if (value instanceof Float) return { $float: tagged(value.value) };
  if (value instanceof EnumMember) return { $enum: [value.module, value.className, value.name] };
  if (value instanceof Map) return { $map: Array.from(value, (pair) => pair.map(tagged)) };
  if (value instanceof Set) return { $set: Array.from(value, tagged) };
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
    .map(([name, field]) => [name, tagged(field)] as const);
  return fields.some(([name]) => name.startsWith("$")) ? { $object: fields } : Object.fromEntries(fields);
}

/**
 * Reverses {@linkcode toTagged}. Arrays in `value` are reused.
 *
 * @throws {SyntaxError} If a tag is unknown.
 */
export function fromTagged(value: unknown, bytes: Reader): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) value[i] = fromTagged(value[i], bytes);
    return value;
  }
  const fields = Object.entries(value);
  const [first] = fields;
  if (fields.length === 1 && first?.[0].startsWith("$") === true) return untagged(first[0], first[1], bytes);
  return objectOf(fields, bytes);
}

function objectOf(fields: readonly (readonly [string, unknown])[], bytes: Reader): Record<string, unknown> {
  return Object.fromEntries(fields.map(([name, field]) => [name, fromTagged(field, bytes)]));
}

function untagged(tag: string, value: unknown, bytes: Reader): unknown {
  switch (tag) {
    case "$number":
      return Number(value);
    case "$bigint":
      return BigInt(value as string);
    case "$undefined":
      return undefined;
    case "$bytes":
      return bytes.read(value);
    case "$serialized":
    case "$pickled": {
      const [header, frames] = value as [unknown, unknown[]];
      const fields = fromTagged(header, bytes) as Record<string, unknown>;
      return new (tag === "$pickled" ? Pickled : Serialized)(
        fields,
        frames.map((frame) => bytes.read(frame)),
      );
    }
    case "$float":
      return new Float(fromTagged(value, bytes) as number);
    case "$enum":
      return new EnumMember(...value as [string, string, string]);
    case "$map":
      return new Map(fromTagged(value, bytes) as [unknown, unknown][]);
    case "$set":
      return new Set(fromTagged(value, bytes) as unknown[]);
    case "$object":
      return objectOf(value as [string, unknown][], bytes);
    default:
      throw new SyntaxError(`Unknown type tag "${tag}"`);
  }
}

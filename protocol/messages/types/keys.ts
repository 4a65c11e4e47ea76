/**
 * Parses the task keys in messages, converting them from their wire form to canonical strings
 * (`protocol/msgpack/canonical_keys.ts`). The message encoder converts them back.
 */

import { keyWithin, MARK_CODE } from "../../msgpack/canonical_keys.ts";
import type { Key } from "./field_validators.ts";

/**
 * Maximum length of a task key in characters. The limit exists because stories and logs keep keys even after
 * their tasks are forgotten.
 */
export const KEY_MAX = 10_000;

/** Returns the canonical form of a key that was sent as `value`; `undefined` if it is not a valid key. */
export function keyFromWire(value: unknown): Key | undefined { // hot: per key
  return keyWithin(value, KEY_MAX) as Key | undefined;
}

/** Returns the canonical forms of keys; `undefined` if one is invalid. An array of strings is not copied. */
export function keysFromWire(values: readonly unknown[]): readonly Key[] | undefined { // hot: per key
  let copy: Key[] | undefined;
  for (let i = 0; i < values.length; i++) {
    const key = keyFromWire(values[i]);
    if (key === undefined) return undefined;
    if (copy === undefined && key !== values[i]) copy = values.slice(0, i) as Key[];
    copy?.push(key);
  }
  return copy ?? values as readonly Key[];
}

/**
 * Converts a map keyed by task keys to a record keyed by their canonical forms; `undefined` if a key is
 * invalid. A record with only string keys is not copied.
 */
export function keyedFromWire(value: object): Readonly<Record<Key, unknown>> | undefined { // hot: per task
  if (!(value instanceof Map)) {
    let isCanonical = true;
    for (const key in value) {
      if (key.length > KEY_MAX) return undefined;
      if (key.charCodeAt(0) === MARK_CODE) isCanonical = false;
    }
    if (isCanonical) return value as Readonly<Record<Key, unknown>>;
  }
  const entries = value instanceof Map ? value : Object.entries(value);
  const record: Record<Key, unknown> = Object.create(null); // a key may be `__proto__`
  for (const [raw, field] of entries) {
    const key = keyFromWire(raw);
    if (key === undefined) return undefined;
    record[key] = field;
  }
  return record;
}

/** Parses a reply that is a list of keys; `undefined` if it is anything else. */
export function keyList(value: unknown): Key[] | undefined {
  return Array.isArray(value) ? keysFromWire(value) as Key[] | undefined : undefined;
}

/**
 * Parses a reply that is a list of per-task records, converting the key in the field `name` of each. Returns
 * `undefined` if the reply is invalid. Records with string keys are not copied.
 */
export function recordsByTask<Row extends object>(
  value: unknown,
  name: keyof Row & (string | number),
): readonly Row[] | undefined {
  if (!Array.isArray(value)) return undefined;
  const all: Row[] = [];
  for (const row of value as readonly (Row | null)[]) {
    const key = typeof row === "object" && row !== null ? keyFromWire(row[name]) : undefined;
    if (key === undefined) return undefined;
    if (key === row?.[name]) all.push(row);
    else all.push(Object.assign(Array.isArray(row) ? [...row] : { ...row }, { [name]: key }) as Row);
  }
  return all;
}

const IN_USE = "is in use by a different call. Choose another key, or first release all Futures of that " +
  "task and of its dependents";

/** Returns the reason for refusing a call under `key`, and the tasks that depend on that call. */
export function keyInUse(key: string): string {
  return `the key "${key}" ${IN_USE}`;
}

/** Whether the reason of a cancellation ends with one from {@linkcode keyInUse}. */
export function isKeyInUse(reason: string | undefined): boolean {
  return reason?.endsWith(IN_USE) === true;
}

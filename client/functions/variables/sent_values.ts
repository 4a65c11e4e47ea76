/**
 * Decides how much of an outer variable is sent, and whether it goes with the function or with the task.
 */

import { isProxy } from "node:util/types";
import type { Reads } from "../../../analysis/functions/property_reads.ts";
import { isPlainPrototype } from "../../../protocol/msgpack/plain_data.ts";
import { encodePlain } from "../../../protocol/msgpack/plain_encode.ts";
import type { Known } from "../bodies/shared_objects.ts";
import { type AnyFunction, textOf } from "../bodies/source_body.ts";
import { isEnvironment, KEY_MARK, readsOnlyThis, whyNotCaptured } from "./uncapturable_values.ts";

/** Values of fewer bytes are in no warning, and may be sent with each task. */
export const LARGE_BYTES = 1000;

/**
 * Returns a copy of `value` with only the properties that are read, at any depth. Code that only reads these
 * can't tell it from `value`. An object that is used in any other way is returned as it is.
 */
// hot: per variable
export function readPartOf(value: unknown, reads: Reads | undefined, known: Known): unknown {
  if (reads === undefined || reads.isWhole || typeof value !== "object" || value === null) return value;
  if (isProxy(value) || isEnvironment(value) || known.isLink(value) || known.whole.has(value)) return value;
  const entries: [key: string, value: unknown, reads: Reads][] = [];
  for (const [key, inner] of reads.properties) {
    const found = Object.getOwnPropertyDescriptor(value, key);
    if (found === undefined) {
      if (key in value || key in Object.prototype) return value;
      continue;
    }
    if (value instanceof RegExp || (found.get !== undefined && !readsOnlyThis(found.get))) return value;
    const property: unknown = Reflect.get(value, key);
    if (inner.isMethod && typeof property === "function" && mayUseThis(property as AnyFunction)) return value;
    entries.push([key, property, inner]);
  }
  known.parts.set(value, [...new Set([...known.parts.get(value) ?? [], ...reads.properties.keys()])]);
  const copy = Object.fromEntries(entries.map(([key, part, inner]) => [key, readPartOf(part, inner, known)]));
  known.made.add(copy);
  return copy;
}

function mayUseThis(method: AnyFunction): boolean {
  return /\b(?:this|super|eval)\b|\[native code\]/.test(textOf(method));
}

/**
 * Whether a value is plain data of fewer than {@linkcode LARGE_BYTES}, which nothing keeps from being sent.
 */
export function isSmallData(value: unknown, known: Known): boolean { // hot: per variable
  if (typeof value === "number") return true;
  const parts = [value];
  let bytes = 0;
  for (const part of parts) { // also visits the parts that are added meanwhile
    if ((bytes += typeof part === "string" ? 8 + part.length : 8) >= LARGE_BYTES) return false;
    if (typeof part === "function" || (typeof part === "string" && part.includes(KEY_MARK))) return false;
    if (typeof part !== "object" || part === null) continue;
    if (isProxy(part) || known.isLink(part)) return false;
    const isSmall = Array.isArray(part)
      ? part.length < LARGE_BYTES
      : isPlainPrototype(Object.getPrototypeOf(part));
    if (!isSmall || Object.keys(part).length >= LARGE_BYTES || whyNotCaptured(part) !== undefined) {
      return false;
    }
    for (const inner of Object.values(part)) parts.push(inner);
  }
  return encodePlain(value) !== undefined;
}

/**
 * How a task names the range of parts that it takes of an input (`docs/internals/wire.md`, "Results in
 * parts").
 *
 * The input stands in the arguments as the only property of an object, and the name of that property has the
 * range. So the range is the last step of the input's reference, and belongs to the task's definition in
 * every key, journal and cache. The task's function selects the range too, so it may also be given more.
 */

import type { Serialized } from "../../msgpack/serialized.ts";
import type { SlicedPayload } from "../../msgpack/sliced_payload.ts";
import { type PartRange, partSizesOf } from "../../values/parts.ts";
import { isSize, type Key, MessageError } from "./field_validators.ts";
import type { Reference } from "./run_spec.ts";

/** What a worker reports about one part. `bytes` is without compression, and `nbytes` as it is stored. */
export type ReportedPart = readonly [rows: number, bytes: number, nbytes: number];

/** Describes the parts of a result that a task has just returned; undefined if it is not in parts. */
// hot: per task
export function reportedParts({ header, frames }: Serialized | SlicedPayload): ReportedPart[] | undefined {
  return partSizesOf(header)?.map(({ rows, bytes }, i) => [rows, bytes, frames[i]?.byteLength ?? 0]);
}

/** Whether a field of a message is a list of {@linkcode ReportedPart}s. */
export function areReportedParts(value: unknown): value is readonly ReportedPart[] {
  return Array.isArray(value) &&
    value.every((one) => Array.isArray(one) && one.length === 3 && one.every(isSize));
}

/** Begins the name of a range. No ordinary key or property name does. */
const MARK_CODE = 2;
const NAME = /^.parts (\d{1,9}):(\d{1,9})(?: of (.+))?$/s;

/** Returns the property name that stands for a range. */
export function rangeName([start, end]: PartRange): string {
  return `${String.fromCharCode(MARK_CODE)}parts ${start}:${end}`;
}

/** Returns the range that a property name stands for; undefined for any other step of a path. */
export function rangeNamed(step: unknown): PartRange | undefined { // hot: per input
  return typeof step === "string" ? parsed(step)?.range : undefined;
}

/** Returns the key under which workers transfer and store a range of the result of `key`. */
export function rangeKey(key: Key, range: PartRange): Key {
  return `${rangeName(range)} of ${key}` as Key;
}

/** Reverses {@linkcode rangeKey}; undefined for the key of a task. */
export function parseRangeKey(name: Key): { readonly key: Key; readonly range: PartRange } | undefined {
  const { key, range } = parsed(name) ?? {};
  return key === undefined || range === undefined ? undefined : { key, range };
}

/**
 * Returns why no task or scattered value may have `key`; empty if one may. On a worker, its value would take
 * the place of a range of another result.
 */
export function refusalOfKey(key: Key): string { // hot: per task
  return parseRangeKey(key) === undefined
    ? ""
    : `the key ${JSON.stringify(key)} is reserved for a range of another result. Choose another key`;
}

/** Checks the keys of scattered values. Throws {@linkcode MessageError}. */
export function checkScatteredKeys(byKey: Readonly<Record<Key, unknown>>): void {
  for (const key in byKey) {
    const refusal = refusalOfKey(key as Key);
    if (refusal !== "") throw new MessageError(`Cannot scatter a value: ${refusal}`);
  }
}

/** Returns the key of the task whose result, or range of it, is stored under `name`. */
export function taskKeyOf(name: Key): Key {
  return parseRangeKey(name)?.key ?? name;
}

function parsed(name: string): { readonly key: Key | undefined; readonly range: PartRange } | undefined {
  const match = name.charCodeAt(0) === MARK_CODE ? NAME.exec(name) : null;
  if (match === null) return undefined;
  return { key: match[3] as Key | undefined, range: [Number(match[1]), Number(match[2])] };
}

/**
 * Returns the inputs of which a task takes only a range; null if there is none. Several ranges of one input
 * count as the range that covers them.
 */
// hot: per task
export function rangesIn(references: readonly Reference[]): ReadonlyMap<Key, PartRange> | null {
  let ranges: Map<Key, PartRange> | null = null;
  for (let i = 0; i < references.length; i++) {
    const reference = references[i] as Reference;
    const range = rangeNamed(reference[reference.length - 1]);
    if (range === undefined) continue;
    const [start, end] = (ranges ??= new Map()).get(reference[0]) ?? range;
    ranges.set(reference[0], [Math.min(start, range[0]), Math.max(end, range[1])]);
  }
  if (ranges === null) return null;
  for (const reference of references) {
    if (rangeNamed(reference.at(-1)) === undefined) ranges.delete(reference[0]);
  }
  return ranges;
}

/** Returns the stored bytes of a range of parts. */
export function nbytesIn(parts: readonly ReportedPart[], [start, end]: PartRange): number {
  let nbytes = 0;
  for (let i = start; i < Math.min(end, parts.length); i++) nbytes += (parts[i] as ReportedPart)[2];
  return nbytes;
}

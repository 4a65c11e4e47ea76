/**
 * The format of a debug recording of a scheduler: JSON lines with the machine's options, and all stimuli with
 * their times. A new machine that replays the stimuli reaches the same state. A recording is not a durable
 * log.
 *
 * JSON has no bytes and no numbers such as `Infinity`. Such values are written as an object with one key that
 * begins with `$`; so are objects that have such a key themselves.
 *
 * @module
 */

import { EnumMember, Float, Pickled, Serialized } from "../../../protocol/msgpack/serialized.ts";
import type { SchedulerStateOptions } from "../model/state_machine_data.ts";
import type { SchedulerStimulus } from "../model/stimulus.ts";

/** Version of the format. */
export const RECORDING_VERSION = 2;

/** Options of a machine that can be recorded. */
export type RecordedOptions = Omit<SchedulerStateOptions, "encodeError">;

/** Content of a line. */
export type RecordingEntry =
  /** First line. `journal` is the format version; `version` is the package version, absent before 0.2.0. */
  | { readonly journal: number; readonly version?: string; readonly options: RecordedOptions }
  /** Stimuli that were handled together, and the time in seconds since the epoch. */
  | { readonly now: number; readonly stimuli: readonly SchedulerStimulus[] }
  /** Hash of the machine's snapshot after the stimuli of the lines before. */
  | { readonly digest: string };

/** Writes an entry as one line, without the line break. */
export function encodeEntry(entry: RecordingEntry): string {
  return JSON.stringify(encoded(entry));
}

/**
 * Parses one line.
 *
 * @throws {SyntaxError} If the line is not an entry of a recording in this format version.
 */
export function decodeEntry(line: string): RecordingEntry {
  const entry = decoded(JSON.parse(line)) as Partial<Record<string, unknown>>;
  if (typeof entry !== "object" || entry === null) {
    throw new SyntaxError("The line is not an entry of a scheduler recording");
  }
  if ("journal" in entry && entry["journal"] !== RECORDING_VERSION) {
    throw new SyntaxError(
      `The recording has format version ${entry["journal"]}, but only ${RECORDING_VERSION} is supported`,
    );
  }
  if (!("journal" in entry || "digest" in entry || Array.isArray(entry["stimuli"]))) {
    throw new SyntaxError("The line is not an entry of a scheduler recording");
  }
  return entry as unknown as RecordingEntry;
}

function encoded(value: unknown): unknown {
  switch (typeof value) {
    case "number":
      return Number.isFinite(value) && !Object.is(value, -0) ? value : { $number: numberToString(value) };
    case "bigint":
      return { $bigint: String(value) };
    case "undefined":
      return { $undefined: 0 };
    case "object":
      return value === null ? null : encodedObject(value);
    default:
      return value;
  }
}

function numberToString(number: number): string {
  return Object.is(number, -0) ? "-0" : String(number);
}

function encodedObject(value: object): unknown {
  if (Array.isArray(value)) return value.map(encoded);
  if (value instanceof Uint8Array) return { $bytes: value.toBase64() };
  if (value instanceof Serialized) return { $serialized: payload(value) };
  if (value instanceof Pickled) return { $pickled: payload(value) };
  if (value instanceof Float) return { $float: encoded(value.value) };
  if (value instanceof EnumMember) return { $enum: [value.module, value.className, value.name] };
  if (value instanceof Map) return { $map: Array.from(value, (pair) => pair.map(encoded)) };
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  if (fields.some(([name]) => name.startsWith("$"))) {
    return { $object: fields.map(([name, field]) => [name, encoded(field)]) };
  }
  // Use an object without a prototype, because a key can be any string, even `__proto__`.
  const plain: Record<string, unknown> = Object.create(null);
  for (const [name, field] of fields) plain[name] = encoded(field);
  return plain;
}

function payload({ header, frames }: Serialized | Pickled): unknown {
  return [encoded(header), frames.map((frame) => frame.toBase64())];
}

function decoded(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(decoded);
  const fields = Object.entries(value);
  const [first] = fields;
  if (fields.length === 1 && first !== undefined && first[0].startsWith("$")) {
    return special(first[0], first[1]);
  }
  const plain: Record<string, unknown> = Object.create(null);
  for (const [name, field] of fields) plain[name] = decoded(field);
  return plain;
}

function special(kind: string, value: unknown): unknown {
  switch (kind) {
    case "$number":
      return Number(value);
    case "$bigint":
      return BigInt(value as string);
    case "$undefined":
      return undefined;
    case "$bytes":
      return Uint8Array.fromBase64(value as string);
    case "$serialized":
      return new Serialized(...parts(value));
    case "$pickled":
      return new Pickled(...parts(value));
    case "$float":
      return new Float(decoded(value) as number);
    case "$enum":
      return new EnumMember(...value as [string, string, string]);
    case "$map":
      return new Map((value as [unknown, unknown][]).map(([key, item]) => [decoded(key), decoded(item)]));
    case "$object":
      return Object.fromEntries(
        (value as [string, unknown][]).map(([name, field]) => [name, decoded(field)]),
      );
    default:
      throw new SyntaxError(`Unknown type tag "${kind}" in a recording`);
  }
}

function parts(value: unknown): [header: Readonly<Record<string, unknown>>, frames: Uint8Array[]] {
  const [header, frames] = value as [unknown, string[]];
  return [
    decoded(header) as Readonly<Record<string, unknown>>,
    frames.map((frame) => Uint8Array.fromBase64(frame)),
  ];
}

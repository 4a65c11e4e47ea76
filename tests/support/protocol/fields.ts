/**
 * Field types for tests that cover whole operation tables: for each type, accepted values with their parsed
 * results, and refused values.
 */

import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { MessageError, type RawMessage } from "../../../protocol/messages/types/field_validators.ts";

/** Stands for a field that is not there. */
export const ABSENT: unique symbol = Symbol("absent");

/** A kind of field, or of reply. */
export interface FieldKind {
  /** Values as they are sent, each with what is read. While other fields are tried, the first one is sent. */
  readonly read: readonly (readonly [sent: unknown, read: unknown])[];
  /** Values that are refused. */
  readonly refused: readonly unknown[];
}

/** The fields of a message by name. */
export type Fields = Readonly<Record<string, FieldKind>>;

/** Returns a kind of field. */
export function kind(read: FieldKind["read"], refused: readonly unknown[] = []): FieldKind {
  return { read, refused };
}

/** Returns pairs of values that are read as they were sent. */
export function same(...values: readonly unknown[]): FieldKind["read"] {
  return values.map((value) => [value, value]);
}

/** Returns a text of this length. */
export function long(length: number): string {
  return "x".repeat(length);
}

/** Returns a kind of field that is `fallback` unless the opposite is said. */
export function flag(fallback: boolean): FieldKind {
  return kind([...same(!fallback, fallback), [ABSENT, fallback], [null, fallback], ["odd", fallback]]);
}

/** Returns a kind of field that is always read as `value`, whatever was sent. */
export function always(value: unknown): FieldKind {
  return kind([[ABSENT, value], ["odd", value]]);
}

/** Returns a kind of field that may also be absent or nil, and is then read as `fallback`. */
export function or(fallback: unknown, { read, refused }: FieldKind): FieldKind {
  const wrong = refused.filter((value) => value !== ABSENT && value !== null);
  return kind([...read, [ABSENT, fallback], [null, fallback]], wrong);
}

/** Returns a kind of field that is read as `fallback` if it is anything else. */
export function orElse(fallback: unknown, { read, refused }: FieldKind): FieldKind {
  return kind([...read, ...refused.map((value) => [value, fallback] as const)]);
}

/** A tuple of Python, and its canonical form. */
const TUPLE = ["x", 0];
const TUPLE_KEY = '\u0001["x",0]';

/** Key of a task. */
export const KEY: FieldKind = kind(
  [...same("x", long(10_000)), [TUPLE, TUPLE_KEY]],
  [ABSENT, null, {}, long(10_001)],
);
/** Keys of tasks; Python also sends sets. */
export const KEYS: FieldKind = kind(
  [...same(["x"], []), [new Set(["x", "y"]), ["x", "y"]], [[TUPLE], [TUPLE_KEY]]],
  [ABSENT, null, "x", {}, [null], [long(10_001)]],
);
/** Keys that are only looked up, and may be longer than that. */
export const NAMED_KEYS: FieldKind = kind([...KEYS.read, ...same([long(10_001)])], KEYS.refused.slice(0, -1));
/** Id, name or address. */
export const NAME: FieldKind = kind(same("n", long(1000)), [ABSENT, null, 1, long(1001)]);
/** Names or addresses of workers; null for all. Python also sends one alone, sets, and numbers. */
export const NAMES: FieldKind = kind(
  [...same(["a"], [], null), ["a", ["a"]], [new Set(["a", 1]), ["a", "\u00011"]], [ABSENT, null]],
  [{}, [null], [[]], [long(1001)]],
);
/** Any text. */
export const TEXT: FieldKind = kind(same("t", "", long(20_000)), [ABSENT, null, 1]);
/** Finite number. */
export const NUMBER: FieldKind = kind(same(1.5, 0, -1), [ABSENT, null, "1", NaN, Infinity]);
/** Integer. */
export const INTEGER: FieldKind = kind(same(3, 0, -1), [ABSENT, null, "1", 1.5, NaN]);
/** Number of things. */
export const WHOLE: FieldKind = kind(same(3, 0), [ABSENT, null, "1", 1.5, -1]);
/** Bytes of a result, or -1. */
export const SIZE: FieldKind = kind(same(8, 0, -1, 2 ** 43), [ABSENT, null, "1", 1.5, -2, 2 ** 43 + 1]);
/** Boolean. */
export const BOOLEAN: FieldKind = kind(same(true, false), [ABSENT, null, 1, "no"]);
/** Duration; null for none. */
export const SECONDS: FieldKind = kind([...same(1.5, null), ["500 ms", 0.5], [ABSENT, null]], [true, "soon"]);
/** Anything; null if it is absent. */
export const ANYTHING: FieldKind = kind([...same({ a: [1] }, 0, null), [ABSENT, null]]);
/** Status of a worker. */
export const STATUS: FieldKind = kind(
  same("running", "init", "paused", "closing_gracefully", "closing", "closed"),
  [ABSENT, null, "tired", 1],
);
/** Holders of results by key. */
export const HOLDERS: FieldKind = kind(
  [...same({ x: ["a", "b"] }, { x: [] }, {}), [new Map([[TUPLE, ["a"]]]), { [TUPLE_KEY]: ["a"] }]],
  [ABSENT, null, 1, { x: "a" }, { x: ["a", 1] }, { x: [long(1001)] }, new Map([[null, []]])],
);
/** Something for each key. */
export const KEYED: FieldKind = kind(
  [...same({ x: 8 }, {}), [new Map([[TUPLE, 8]]), { [TUPLE_KEY]: 8 }]],
  [ABSENT, null, 1, new Map([[null, 8]])],
);

/**
 * Tries each field of a message with all values of its kind. The parser must return exactly what is to be
 * read, and refuse everything else with an error that names the operation and the field.
 */
export function assertFields(op: string, fields: Fields, parse: (message: RawMessage) => unknown): void {
  let message: RawMessage = { op };
  let record: RawMessage = { op };
  for (const [name, { read: [first] }] of Object.entries(fields)) {
    message = withField(message, name, first?.[0]);
    record = withField(record, name, first?.[1]);
  }
  assertEquals(parse(message), record);
  for (const [name, { read, refused }] of Object.entries(fields)) {
    for (const [sent, value] of read) {
      assertEquals(parse(withField(message, name, sent)), withField(record, name, value), name);
    }
    for (const sent of refused) {
      const error = assertThrows(() => parse(withField(message, name, sent)), MessageError, "", name);
      assertMatch(
        error.message,
        new RegExp(`^Cannot handle "${op}": field "${name}" (?:must be [^,]|has|is)`),
      );
    }
  }
}

function withField(message: RawMessage, name: string, value: unknown): RawMessage {
  const { [name]: _, ...others } = message;
  return value === ABSENT ? others : { ...others, [name]: value };
}

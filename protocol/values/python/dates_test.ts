import { assertEquals, assertThrows } from "@std/assert";
import { decodePickle } from "../../pickle/decode.ts";
import { dateValue } from "./dates.ts";
import { plainFromPython } from "./convert.ts";
import { SerializationError } from "../../msgpack/serialized.ts";
import { payloadForPython } from "../python_payloads.ts";
import { deserializeValue, serializeValue } from "../serialize.ts";

/** `pickle.dumps(datetime(…), 4)`, with `zone` in place of the last argument. */
function datetimePickle(
  packed: readonly number[],
  zone?: readonly [days: number, seconds: number],
): Uint8Array {
  const text = (value: string) => [0x8c, value.length, ...new TextEncoder().encode(value)];
  const named = (name: string) => [...text("datetime"), ...text(name), 0x93];
  const count = (value: number) => [0x4a, ...new Uint8Array(Int32Array.of(value).buffer)];
  const delta = zone && [...named("timedelta"), ...zone.flatMap(count), ...count(0), 0x87, 0x52];
  const timezone = delta && [...named("timezone"), ...delta, 0x85, 0x52];
  const args = [0x43, packed.length, ...packed, ...timezone ?? [], timezone === undefined ? 0x85 : 0x86];
  return Uint8Array.from([0x80, 4, ...named("datetime"), ...args, 0x52, 0x2e]);
}

const NOON = [0x07, 0xea, 12, 20, 12, 30, 15, 0, 0, 0]; // 2026-12-20 12:30:15

function read(pickle: Uint8Array): unknown {
  return plainFromPython(decodePickle(pickle), pickle.byteLength);
}

Deno.test("plainFromPython reads a datetime with a time zone as Date", () => {
  assertEquals(read(datetimePickle(NOON, [0, 0])), new Date("2026-12-20T12:30:15Z"));
  assertEquals(read(datetimePickle(NOON, [-1, 82_800])), new Date("2026-12-20T12:30:15-01:00"));
  const early = [0, 50, 0x81, 1, 0, 0, 0, 0x01, 0xe2, 0x08]; // year 50, "fold"
  assertThrows(() => read(datetimePickle(early, [0, 0])), SerializationError, "millisecond");
  const exact = [0, 50, 0x81, 1, 0, 0, 0, 0, 0x03, 0xe8];
  assertEquals(read(datetimePickle(exact, [0, 0])), new Date("0050-01-01T00:00:00.001Z"));
});

Deno.test("plainFromPython refuses a datetime without a time zone, and says what to do", () => {
  assertThrows(() => read(datetimePickle(NOON)), SerializationError, "without a time zone");
  assertThrows(() => read(datetimePickle(NOON)), SerializationError, "isoformat()");
});

Deno.test("dates that payloadForPython wrote round-trip", () => {
  for (const plain of [[1, { a: [null] }], { a: 1 }]) {
    assertEquals(deserializeValue(payloadForPython(serializeValue(plain))), plain);
  }
  const value = {
    when: new Date(5),
    all: [new Float64Array([1, 2]), new Set([1]), 2n ** 70n],
    bytes: Uint8Array.of(1),
  };
  assertEquals(deserializeValue(payloadForPython(serializeValue(value))), value);
});

Deno.test("dateValue accepts only the ten bytes that Python packs", () => {
  for (const odd of [Uint8Array.from(NOON.slice(1)), Uint8Array.of(...NOON, 0), NOON, 2026]) {
    assertEquals(dateValue("datetime.datetime", [odd]), undefined);
  }
});

import { assertEquals, assertThrows } from "@std/assert";
import { SerializationError, Serialized } from "../msgpack/serialized.ts";
import { splitPayload } from "../framing/payload_shards.ts";
import { Parts, rangeOfPayload } from "./parts.ts";
import { compareBy, deserializeValue, serializeValue } from "./serialize.ts";

const PARTS = [3, 0, 5].map((length, i) => ({
  frame: new Uint8Array(length).fill(i),
  rows: length * 2,
  bytes: length * 10,
}));

Deno.test("Parts are serialized with one frame each, their note and a stated checksum", () => {
  const payload = serializeValue(compareBy(7, new Parts(PARTS, { skipped: [1, 2] })));
  assertEquals(payload.frames, PARTS.map(({ frame }) => frame));
  assertEquals(payload.header["checksum"], 7);
  assertEquals(deserializeValue(payload), new Parts(PARTS, { skipped: [1, 2] }));
});

Deno.test("Parts whose header does not match their frames are refused", () => {
  const { header, frames } = serializeValue(new Parts(PARTS));
  assertThrows(() => deserializeValue(new Serialized(header, frames.slice(1))), SerializationError, "parts");
});

Deno.test("rangeOfPayload selects parts, also of a range, and of frames in compressed shards", () => {
  const parts = [30_000, 0, 70_000, 50_000].map((length, i) => ({
    frame: new Uint8Array(length).fill(i),
    rows: i,
    bytes: length,
  }));
  const whole = serializeValue(new Parts(parts, "note"));
  for (const payload of [whole, splitPayload(whole, "lz4", 20_000)]) {
    const range = rangeOfPayload(payload, [1, 4]);
    assertEquals(deserializeValue(range), new Parts(parts.slice(1), "note", 1));
    assertEquals(deserializeValue(rangeOfPayload(range, [2, 3])), new Parts(parts.slice(2, 3), "note", 2));
  }
  assertThrows(() => new Parts(parts.slice(1), "note", 1).range([0, 2]), RangeError, "0:2, but got 1:4");
});

Deno.test("rangeOfPayload returns all of a result that is not in parts", () => {
  assertEquals(deserializeValue(rangeOfPayload(serializeValue("skipped"), [3, 4])), "skipped");
});

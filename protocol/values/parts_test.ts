import { assertEquals, assertThrows } from "@std/assert";
import { SerializationError, Serialized } from "../msgpack/serialized.ts";
import { Parts } from "./parts.ts";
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

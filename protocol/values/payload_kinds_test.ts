import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { frameToString } from "../framing/frame_strings.ts";
import { MsgpackError } from "../framing/message.ts";
import { splitPayload } from "../framing/payload_shards.ts";
import { fromInline, kindOf, payloadOfKind, toInline } from "./payload_kinds.ts";
import { SerializationError, Serialized } from "../msgpack/serialized.ts";
import { deserializeInline, serializeValue } from "./serialize.ts";

/** In the order of their kinds in `docs/internals/wire.md`, from 2 on. */
const CLASSES = [
  ...[Uint8Array, Int8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array],
  ...[BigInt64Array, BigUint64Array, Float16Array, Float32Array, Float64Array],
];

function inlineOf(value: unknown): Uint8Array {
  const inline = toInline(serializeValue(value));
  assert(inline !== undefined, `${Deno.inspect(value)} is not inline`);
  return inline;
}

Deno.test("toInline writes plain data as it is, and prefixes other values with their kind", () => {
  assertEquals([...inlineOf([1, null])], [0x92, 1, 0xc0]);
  assertEquals([...inlineOf(Uint16Array.of(258))], [0xc1, 6, 2, 1]);
  assertEquals([...inlineOf(undefined).subarray(0, 2)], [0xc1, 1]);
  CLASSES.forEach((Class, i) => assertEquals([...inlineOf(new Class(0))], [0xc1, 2 + i]));
});

Deno.test("fromInline gives the payload back with its header, whatever came before", () => {
  const arrays = CLASSES.flatMap((Class) => [0, 3, 3, 100, 3].map((length) => new Class(length)));
  for (const value of [7, undefined, 1n, new Date(5), new Map([[1, Int8Array.of(-1)]]), ...arrays]) {
    const inline = inlineOf(value);
    assertEquals(fromInline(inline), serializeValue(value));
    assertEquals(deserializeInline(inline), value);
  }
});

Deno.test("deserializeInline gives arrays that share memory with nothing", () => {
  for (const length of [4, 128, 129, 1024]) {
    const inline = inlineOf(new Uint8Array(length));
    const first = (deserializeInline(inline) as Uint8Array).fill(9);
    assertEquals(first.buffer.byteLength, length);
    assertEquals(deserializeInline(inline), new Uint8Array(length));
  }
});

Deno.test("toInline skips large payloads, and those whose header may have extra fields", () => {
  const { header, frames } = serializeValue(new Float64Array(2));
  const others = [
    serializeValue(new Uint8Array(1025)),
    new Serialized({ ...header }, frames),
    splitPayload(serializeValue("text"), null, 100),
    new Serialized({ serializer: "msgpack" }, [Uint8Array.of(0xc1, 2, 0)]), // would pass for bytes
  ];
  for (const payload of others) assertEquals(toInline(payload), undefined);
  assertEquals(kindOf(serializeValue([new Uint8Array(5000)])), undefined);
});

Deno.test("payloadOfKind gives arrays of one length one header, and refuses unknown kinds", () => {
  const headerOf = (kind: number) => payloadOfKind(kind, new Uint8Array(8)).header;
  assertStrictEquals(headerOf(13), headerOf(13));
  for (const kind of [-1, 0.5, 14, NaN]) {
    assertThrows(() => headerOf(kind), RangeError, "Unknown payload kind");
  }
});

Deno.test("fromInline accepts any bytes; damaged ones fail only when read, and are never inlined in a task", async () => {
  await fc.assert(
    fc.property(fc.nat(15), fc.uint8Array({ maxLength: 20 }), (kind, bytes) => {
      const inline = Uint8Array.of(0xc1, kind, ...bytes);
      fromInline(inline);
      assertEquals(frameToString(inline), undefined);
      try {
        deserializeInline(inline);
      } catch (error) {
        assert(error instanceof SerializationError || error instanceof MsgpackError, String(error));
      }
    }),
    { seed: 20261228, numRuns: 2000 },
  );
});

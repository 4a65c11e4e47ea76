import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { heapBytes } from "../../tests/support/heap.ts";
import { decodeLimits, decodeMessage, decodeMessageInSlices, encodeMessage } from "./message.ts";
import { STEP_BYTES } from "../msgpack/decode.ts";
import { checkMessageSize, MessageTooLarge, UNLIMITED } from "./message_limits.ts";
import { encodeMsgpack, MsgpackError } from "../msgpack/msgpack.ts";
import { Pickled, Serialized } from "../msgpack/serialized.ts";

const seed = 20261218;
const LIMITS = decodeLimits({ values: 100_000, depth: 100, mapEntries: 50_000 });

/** Decodes in slices. Returns the value, and the number of slices. */
function inSlices(frames: readonly Uint8Array[], limits = LIMITS): readonly [value: unknown, slices: number] {
  const decoding = decodeMessageInSlices(frames, limits);
  for (let slices = 1;; slices++) {
    const { done, value } = decoding.next();
    if (done === true) return [value, slices];
  }
}

/** Asserts that both decoders, direct and sliced, reject the frames. */
function bothRefuse(frames: readonly Uint8Array[], message: string): void {
  assertThrows(() => decodeMessage(frames, LIMITS), MsgpackError, message);
  assertThrows(() => inSlices(frames), MsgpackError, message);
}

/** Returns a header frame with the given number of values. */
function header(values: number): Uint8Array {
  return encodeMsgpack({ "num-sub-frames": 0, "x": Array(values).fill({}) });
}

Deno.test("decodeMessage counts the values in headers of payloads together with the message", () => {
  const body = encodeMsgpack([1, 2, 3, 4].map((index) => ({ __Serialized__: index })));
  const all = [body, ...Array.from({ length: 4 }, () => header(24_000))];
  assertEquals((decodeMessage(all, LIMITS) as unknown[]).length, 4);
  bothRefuse(all.with(4, header(30_000)), "more than 100000 values");
});

Deno.test("decodeMessage gives each frame to one payload, however often the message refers to it", () => {
  for (const marker of ["__Serialized__", "__Pickled__"]) {
    const again = encodeMsgpack([{ [marker]: 1 }, { [marker]: 1 }]);
    bothRefuse([again, header(3)], "frame 1 belongs to two payloads");
  }
  // The data of one payload is the header of another one.
  const inside = encodeMsgpack([{ __Serialized__: 1 }, { __Serialized__: 2 }]);
  const outer = encodeMsgpack({ "num-sub-frames": 1 });
  bothRefuse([inside, outer, header(0)], "frame 2 belongs to two payloads");
});

Deno.test("decodeMessage does not look for payloads in headers", () => {
  const nested = encodeMsgpack({ "num-sub-frames": 0, "x": { __Serialized__: 1 } });
  const frames = [encodeMsgpack({ a: { __Serialized__: 1 }, b: 2 }), nested];
  for (const message of [decodeMessage(frames), inSlices(frames)[0]]) {
    const { a, b } = message as { readonly a: Serialized; readonly b: number };
    assertEquals([a.header["x"], b], [{ __Serialized__: 1 }, 2]);
  }
});

Deno.test("encodeMessage rejects payloads in headers, and decodeMessage does not mistake the body for a payload", () => {
  const nested = new Serialized({ inner: new Serialized({}, []) }, []);
  assertThrows(() => encodeMessage([nested]), MsgpackError, "contains a payload");
  for (const marked of [{ __Serialized__: 0 }, { __Pickled__: 0 }]) {
    assertEquals(decodeMessage([encodeMsgpack(marked)]), marked);
  }
});

Deno.test("decodeMessage uses little memory for maps whose keys are numeric strings", () => {
  const maps = encodeMessage(Array(5000).fill({ 1000: 1, 2500: 1 }));
  for (const decode of [() => decodeMessage(maps), () => inSlices(maps)]) {
    const bytes = heapBytes(decode);
    assert(bytes < 10 * 2 ** 20, `${bytes} bytes for 5000 maps`); // 150 MB without dictionary-mode elements
  }
  assertEquals(decodeMessage(encodeMessage({ b: 1, 7: 2, 0: 3, 99999999999: 4 })), {
    0: 3,
    7: 2,
    b: 1,
    99999999999: 4,
  });
});

Deno.test("decodeMessage uses little memory for many distinct short strings", () => {
  const texts = encodeMessage(Array.from({ length: 5000 }, (_, i) => `${i}`.padStart(64, "x")));
  const bytes = heapBytes(() => decodeMessage(texts));
  assert(bytes < 6 * 2 ** 20, `${bytes} bytes for 5000 texts`);
});

Deno.test("decodeMessage refuses many numbers as keys, which can be chosen to collide", () => {
  const keys = Array.from({ length: 1001 }, (_, i) => i);
  const refused = "a map or set has more than 1000 numeric keys";
  bothRefuse(encodeMessage(new Map(keys.map((key) => [key, 0]))), refused);
  bothRefuse(
    encodeMessage(new Map<unknown, number>([["a", 0], ...keys.map((key) => [key, 0] as const)])),
    refused,
  );
  bothRefuse(encodeMessage(new Set(keys)), refused);
  bothRefuse(encodeMessage(new Set(keys.map((key) => 2n ** 60n + BigInt(key)))), refused);
  const texts = (step: number) => new Set(Array.from({ length: 2000 }, (_, i) => String(10 ** 9 + step * i)));
  for (const step of [2 ** 11, 2 ** 17]) bothRefuse(encodeMessage(texts(step)), refused);
  for (const step of [1, 1000, 86_400]) {
    assertEquals(decodeMessage(encodeMessage(texts(step)), LIMITS), texts(step));
  }
  const some = new Set(keys.slice(1));
  assertEquals(decodeMessage(encodeMessage(some), LIMITS), some);
});

Deno.test("decodeMessage rejects maps, sets and strings that are too large to decode without blocking", () => {
  const limits = decodeLimits({ mapEntries: 3 });
  const names = ["a", "b", "c", "d"];
  for (const value of [Object.fromEntries(names.map((name) => [name, 1])), new Set(names)]) {
    assertThrows(
      () => decodeMessage(encodeMessage(value), limits),
      MsgpackError,
      "has 4 entries, and at most 3",
    );
  }
  const text = new Uint8Array(5 + 2 ** 24 + 1).fill(0x61);
  text.set([0xdb, 1, 0, 0, 1]);
  bothRefuse([text], "a string has 16777217 bytes");
});

Deno.test("decodeMessageInSlices returns what decodeMessage does, or fails as it does", async () => {
  const values = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 5 },
      fc.jsonValue(),
      fc.uint8Array({ maxLength: 4 }),
      fc.array(tie("value"), { maxLength: 40 }),
      fc.dictionary(fc.string({ maxLength: 3 }), tie("value"), { maxKeys: 40 }),
      fc.array(fc.tuple(fc.oneof(fc.integer(), fc.string()), tie("value"))).map((entries) =>
        new Map(entries)
      ),
      fc.uniqueArray(fc.string()).map((items) => new Set(items)),
      fc.uint8Array().map((data) => new Serialized({ serializer: "x", "num-sub-frames": 2 }, [data, data])),
      fc.constant(new Pickled({ "pickled-obj": new Uint8Array(1), "num-sub-frames": 0 }, [])),
    ),
  })).value;
  const outcome = (decode: () => unknown) => {
    try {
      return decode();
    } catch (error) {
      return String(error);
    }
  };
  await fc.assert(
    fc.property(values, fc.integer({ min: 0, max: 200 }), fc.nat(100), (value, most, rest) => {
      const frames = encodeMessage(["x".repeat(STEP_BYTES - rest), value]); // a step ends within the value
      const limits = decodeLimits({ values: most, depth: 5 });
      for (const given of [LIMITS, limits]) {
        assertEquals(outcome(() => inSlices(frames, given)[0]), outcome(() => decodeMessage(frames, given)));
      }
    }),
    { seed, numRuns: 300 },
  );
});

Deno.test("decodeMessageInSlices pauses among many payloads, though each header begins at position 0", () => {
  const payload = new Serialized({ serializer: "x", "num-sub-frames": 0 }, []);
  const [, slices] = inSlices(encodeMessage(new Array(14_000).fill(payload)));
  assert(slices >= 4, `${slices} slices`);
});

Deno.test("decodeMessageInSlices allows interleaved decodes, and cleans up after an abandoned one", () => {
  const large = encodeMessage({ lists: Array(5).fill(Array(10_000).fill("x")), end: new Serialized({}, []) });
  const [expected, slices] = inSlices(large);
  assert(slices >= 4, `${slices} slices`);
  assertEquals(inSlices(encodeMessage({ lists: [[1], [[2]]] })), [{ lists: [[1], [[2]]] }, 1]);
  const decodings = [1, 2, 3].map(() => decodeMessageInSlices(large, LIMITS));
  const results: unknown[] = [];
  while (results.length < decodings.length) {
    for (const decoding of decodings) {
      assertEquals(decodeMessage(encodeMessage(["y"])), ["y"]);
      const { done, value } = decoding.next();
      if (done === true && value !== undefined) results.push(value);
    }
  }
  assertEquals(results, [expected, expected, expected]);
  const abandoned = decodeMessageInSlices(large, LIMITS);
  abandoned.next();
  assertEquals(abandoned.return(undefined), { done: true, value: undefined });
});

Deno.test("encodeMessage counts values as decodeMessage does", () => {
  const payload = new Serialized({ "serializer": "x", "list": [1, [2], { a: 3 }] }, [new Uint8Array(3)]);
  const message = { a: [1, 2, payload], set: new Set(["x"]), map: new Map([[1, payload]]), none: undefined };
  const frames = encodeMessage(message);
  for (let values = 1;; values++) {
    const [written, read] = [
      () => encodeMessage(message, { limits: { ...UNLIMITED, values } }),
      () => decodeMessage(frames, decodeLimits({ values })),
    ];
    let isEnough = true;
    try {
      read();
    } catch {
      isEnough = false;
    }
    if (isEnough) {
      assertEquals(written().length, frames.length);
      break;
    }
    assertThrows(written, MessageTooLarge, `the peer accepts at most ${values}.`);
  }
});

Deno.test("checkMessageSize names the exceeded limit and its setting", () => {
  const frames = [new Uint8Array(3), new Uint8Array(2)];
  checkMessageSize(frames, 4, { bytes: 5, frames: 2, values: 4 });
  const cases = [["bytes", 5], ["frames", 2], ["values", 4]] as const;
  for (const [name, most] of cases) {
    const limits = { ...UNLIMITED, [name]: most - 1 };
    const error = assertThrows(() => checkMessageSize(frames, 4, limits), MessageTooLarge);
    assertEquals(error.code, "MESSAGE_TOO_LARGE");
    assert(error.message.includes(`a message of ${most} ${name}: the peer accepts at most ${most - 1}.`));
    assert(error.message.includes(`distributed.comm.limits.message-${name}`));
  }
});

Deno.test("MessageTooLarge advises to raise a setting only if that helps", () => {
  const said = (values: number) =>
    assertThrows(() => checkMessageSize([], 300_000, { ...UNLIMITED, values }), MessageTooLarge).message;
  assertMatch(
    said(100_000),
    /Send less at a time, or raise distributed.comm.limits.message-values on the peer$/,
  );
  assertMatch(said(250_000), /Send less at a time: this limit on the size of requests is not configurable$/);
  assertMatch(said(10_000), /fixed for clients with only observe access\)$/);
});

Deno.test("decodeMessage refuses a payload whose header is no map", () => {
  const [body] = encodeMessage({ x: new Serialized({}, []) });
  assert(body !== undefined);
  for (const odd of [null, 5, [1]]) bothRefuse([body, encodeMsgpack(odd)], "is not a map");
});

Deno.test("encodeMessage sends no payload left over from a message that failed to encode", () => {
  const secret = new Serialized({}, [Uint8Array.of(7)]);
  assertThrows(() => encodeMessage({ secret, odd: Symbol() }), MsgpackError);
  assertEquals(encodeMessage({ op: "next" }), [encodeMsgpack({ op: "next" })]);
});

Deno.test("decodeMessageInSlices pauses within a map that has only plain values", () => {
  const map = Object.fromEntries(Array.from({ length: 40_000 }, (_, i) => [`key-${i}`, i]));
  const [value, slices] = inSlices(encodeMessage(map));
  assertEquals(Object.keys(value as object).length, 40_000);
  assert(slices > 3, `${slices} slices`);
});

Deno.test("decodeMessage rejects many long string keys, which collide if they have equal length", () => {
  const texts = (count: number, length = 16_384) =>
    Array.from({ length: count }, (_, i) => `${i}`.padStart(length, "k"));
  const record = (keys: readonly string[]) => Object.fromEntries(keys.map((key) => [key, 0]));
  const refused = "more than 32 map or set keys longer than 16383 characters";
  const keys = texts(33);
  bothRefuse(encodeMessage(record(keys)), refused);
  bothRefuse(encodeMessage(keys.map((key) => record([key]))), refused); // names of all objects share a table
  bothRefuse(
    encodeMessage(new Map<unknown, number>([[1, 0], ...keys.map((key) => [key, 0] as const)])),
    refused,
  );
  bothRefuse(encodeMessage(new Set(keys)), refused);
  for (const taken of [record(texts(32)), record(texts(32)), record(texts(100, 16_383)), keys]) {
    assertEquals(decodeMessage(encodeMessage(taken)), taken);
    assertEquals(inSlices(encodeMessage(taken))[0], taken);
  }
});

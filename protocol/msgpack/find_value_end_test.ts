import { assert, assertEquals } from "@std/assert";
import * as fc from "fast-check";
import { decodeMsgpack, encodeMsgpack, MsgpackError } from "./msgpack.ts";
import { isOneValue } from "./find_value_end.ts";

Deno.test("isOneValue accepts a whole value, but not a truncated one or one with trailing bytes", async () => {
  const leaf = fc.oneof(fc.jsonValue(), fc.uint8Array({ maxLength: 300, size: "max" }), fc.maxSafeInteger());
  const values = fc.oneof(
    leaf,
    fc.array(leaf, { maxLength: 20, size: "max" }),
    fc.dictionary(fc.string(), leaf),
  );
  await fc.assert(fc.property(values, fc.nat(), (value, cut) => {
    const frame = encodeMsgpack(value);
    assert(isOneValue(frame));
    assert(!isOneValue(frame.subarray(0, cut % frame.length)));
    assert(!isOneValue(Uint8Array.of(...frame, cut)));
  }));
});

Deno.test("isOneValue agrees with the decoder on every tag, whatever follows it", () => {
  const decodes = (bytes: Uint8Array) => {
    try {
      decodeMsgpack(bytes);
      return true;
    } catch (error) {
      if (error instanceof MsgpackError) return false;
      throw error;
    }
  };
  const rests = [[], [1], [2], [0, 1], [0, 2], [1, 0], [0, 0, 0, 1], [0, 0, 0, 2], [127, 127, 127, 127]];
  for (let tag = 0; tag < 256; tag++) {
    for (const rest of rests) {
      for (let more = 0; more < 34; more++) {
        const bytes = Uint8Array.of(tag, ...rest, ...new Uint8Array(more));
        assertEquals(isOneValue(bytes), decodes(bytes), bytes.join());
      }
    }
  }
});

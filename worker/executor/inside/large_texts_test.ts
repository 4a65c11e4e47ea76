import { assert, assertEquals } from "@std/assert";
import { Buffer, isAscii } from "node:buffer";
import { serializeValue } from "../../../protocol/values.ts";
import { largeAsciiIn, serializeToShare } from "./large_texts.ts";
import { shared } from "./packing.ts";

const LONG = "a".repeat(2 ** 18);
const frameOf = (value: unknown, serialize = serializeValue) => serialize(value).frames[0] as Uint8Array;

Deno.test("serializeToShare writes a large text as the encoder does, where it needs no copy; largeAsciiIn reads ASCII", () => {
  for (const part of ["", "\0", "é", "€", "😀", "\ufeff", "\ufffd"]) {
    const text = part + LONG + part;
    const frame = frameOf(text, serializeToShare);
    assert(Buffer.from(frame).equals(frameOf(text)), part);
    assert(shared(frame) === frame.buffer, part);
    assert(largeAsciiIn(frame) === (isAscii(Buffer.from(part)) ? text : undefined), part);
  }
});

Deno.test("serializeToShare and largeAsciiIn leave other values, and damaged ones, to the codec", () => {
  for (const value of [LONG + "\ud800", [LONG], "short"]) {
    const frame = frameOf(value, serializeToShare);
    assert(Buffer.from(frame).equals(frameOf(value)));
    assertEquals(largeAsciiIn(frame)?.length, undefined);
  }
  assertEquals(largeAsciiIn(frameOf(LONG).subarray(0, -1))?.length, undefined, "cut short");
  assertEquals(largeAsciiIn(frameOf(LONG).fill(0xff, -1))?.length, undefined, "no UTF-8");
});

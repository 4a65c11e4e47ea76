import { assert, assertEquals } from "@std/assert";
import { Buffer, isAscii } from "node:buffer";
import { serializeValue } from "../../../../protocol/values/serialize.ts";
import { isLargeString, largeAsciiIn, shareString } from "./large_strings.ts";
import { shared } from "../../channel/batch_format.ts";

const LONG = "a".repeat(2 ** 18);
const frameOf = (value: unknown) => serializeValue(value).frames[0] as Uint8Array;

Deno.test("shareString encodes a large string like the encoder, into shared memory; largeAsciiIn decodes ASCII", () => {
  for (const part of ["", "\0", "é", "€", "😀", "\ufeff", "\ufffd"]) {
    const text = part + LONG + part;
    const frame = shareString(text).frames[0] as Uint8Array;
    assert(Buffer.from(frame).equals(frameOf(text)), part);
    assert(shared(frame) === frame.buffer, part);
    assert(largeAsciiIn(frame) === (isAscii(Buffer.from(part)) ? text : undefined), part);
  }
});

Deno.test("isLargeString and largeAsciiIn leave other values, and damaged ones, to the codec", () => {
  for (const value of [LONG + "\ud800", [LONG], "short"]) {
    assert(!isLargeString(value));
    assertEquals(largeAsciiIn(frameOf(value))?.length, undefined);
  }
  assertEquals(largeAsciiIn(frameOf(LONG).subarray(0, -1))?.length, undefined, "cut short");
  assertEquals(largeAsciiIn(frameOf(LONG).fill(0xff, -1))?.length, undefined, "no UTF-8");
});

Deno.test("shareString reuses a buffer of similar size without exposing its old content", () => {
  const [before] = shareString(LONG + "b".repeat(1000)).frames as [Uint8Array];
  for (const [more, isReused] of [[0, true], [1000, true], [1001, false]] as const) {
    const text = LONG + "c".repeat(more);
    const [frame] = shareString(text, [new Uint8Array(before.buffer)]).frames as [Uint8Array];
    assertEquals(frame.buffer === before.buffer, isReused, `${more} more`);
    assert(Buffer.from(frame).equals(frameOf(text)));
    assert(frame.buffer.byteLength <= frame.length * 9 / 8);
  }
});

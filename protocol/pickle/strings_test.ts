import { assertEquals } from "@std/assert";
import * as fc from "fast-check";
import { decodePickle } from "./decode.ts";
import { encodePickle } from "./encode.ts";
import { decodePythonString, encodePythonString } from "./strings.ts";

Deno.test("encodePickle writes lone surrogates as Python does", () => {
  // pickle.dumps("a\ud800x\U0001f600", 4), without its frame and memo
  const python = Uint8Array.fromHex("80048c0961eda08078f09f98802e");
  assertEquals(encodePickle("a\ud800x\u{1f600}"), python);
  assertEquals(decodePickle(python), "a\ud800x\u{1f600}");
});

Deno.test("decodePythonString restores every string, and takes any bytes", async () => {
  const text = fc.string({
    unit: fc.constantFrom("a", "é", "\ufffd", "\ud7ff", "\ud800", "\udfff", "\ue000"),
  });
  await fc.assert(
    fc.property(text, (any) => assertEquals(decodePythonString(encodePythonString(any)), any)),
    { seed: 20261222 },
  );
  assertEquals(
    decodePythonString(Uint8Array.of(0xff, 0xed, 0xa0, 0x80, 0xed, 0xa0)),
    "\ufffd\ud800\ufffd\ufffd",
  );
});

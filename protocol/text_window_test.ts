import { assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { decodeMsgpack, encodeMsgpack } from "./msgpack.ts";
import { MsgpackError } from "./msgpack_error.ts";
import { TextWindow, withTextWindows } from "./text_window.ts";
import { deserializeValue, serializeValue } from "./values.ts";

const lines = (count: number, length: number) =>
  Array.from({ length: count }, (_, i) => "".padEnd(length, `${i},`));

Deno.test("TextWindow changes no value, whatever lies between lines or in them", () => {
  const length = fc.integer({ min: 60, max: 520 });
  const run = fc.tuple(fc.nat(60), length).map((sizes) => lines(...sizes));
  const odd = fc.tuple(length, fc.constantFrom(..."é€😀\0\x7f\x80\ufeff"), fc.nat(5))
    .map(([before, char, after]) => "a".repeat(before) + char + "b".repeat(after));
  const parts = fc.array(fc.oneof(run, odd, fc.double(), fc.constant(undefined)));
  fc.assert(fc.property(parts, (more) => {
    const value = [...lines(200, 90), ...more.flat()];
    assertEquals(withTextWindows(() => deserializeValue(serializeValue(value))), value);
  }));
});

Deno.test("TextWindow hides no byte that is not UTF-8, at any place of a line", () => {
  const bytes = encodeMsgpack(lines(300, 67));
  for (let at = bytes.length - 67; at < bytes.length; at++) {
    assertThrows(() => withTextWindows(() => decodeMsgpack(bytes.with(at, 0xe1))), MsgpackError, "not UTF-8");
  }
});

Deno.test("TextWindow is only for texts that lie close together, and only while it is asked for", () => {
  const bytes = new Uint8Array(100_000);
  assertThrows(() => withTextWindows(() => decodeMsgpack(bytes)));
  assertEquals(TextWindow.of(bytes), undefined);
  const sliced = [200, 201].map((distance) => {
    const window = withTextWindows(() => TextWindow.of(bytes));
    return Array.from({ length: 400 }, (_, i) => window?.read(i * distance, 100)).filter(Boolean).length;
  });
  assertEquals(sliced, [393, 0]);
});

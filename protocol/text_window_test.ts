import { assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { decodeMsgpack, encodeMsgpack } from "./msgpack.ts";
import { MsgpackError } from "./msgpack_encode.ts";
import { allowTextWindows, TextWindow } from "./text_window.ts";
import { deserializeValue, serializeValue } from "./values.ts";

function withWindows(): Disposable {
  allowTextWindows(true);
  return { [Symbol.dispose]: () => allowTextWindows(false) };
}

const lines = (count: number, length: number) =>
  Array.from({ length: count }, (_, i) => "".padEnd(length, `${i},`));

Deno.test("TextWindow changes no value, whatever lies between lines or in them", () => {
  using _ = withWindows();
  const length = fc.integer({ min: 60, max: 520 });
  const run = fc.tuple(fc.nat(60), length).map((sizes) => lines(...sizes));
  const odd = fc.tuple(length, fc.constantFrom(..."é€😀\0\x7f\x80\ufeff"), fc.nat(5))
    .map(([before, char, after]) => "a".repeat(before) + char + "b".repeat(after));
  const parts = fc.array(fc.oneof(run, odd, fc.double(), fc.constant(undefined)));
  fc.assert(fc.property(parts, (more) => {
    const value = [...lines(200, 90), ...more.flat()];
    assertEquals(deserializeValue(serializeValue(value)), value);
  }));
});

Deno.test("TextWindow hides no byte that is not UTF-8, at any place of a line", () => {
  using _ = withWindows();
  const bytes = encodeMsgpack(lines(300, 67));
  for (let at = bytes.length - 67; at < bytes.length; at++) {
    assertThrows(() => decodeMsgpack(bytes.with(at, 0xe1)), MsgpackError, "not UTF-8");
  }
});

Deno.test("TextWindow is only for texts that lie close together, in a thread that allows it", () => {
  const bytes = new Uint8Array(100_000);
  assertEquals(TextWindow.of(bytes), undefined);
  using _ = withWindows();
  const sliced = [200, 201].map((distance) => {
    const window = TextWindow.of(bytes);
    return Array.from({ length: 400 }, (_, i) => window?.read(i * distance, 100)).filter(Boolean).length;
  });
  assertEquals(sliced, [393, 0]);
});

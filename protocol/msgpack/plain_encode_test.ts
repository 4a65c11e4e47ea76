import { assertEquals } from "@std/assert";
import { decodeMsgpack } from "./msgpack.ts";
import { encodePlain } from "./plain_encode.ts";
import { deserializeValue, serializeValue } from "../values/serialize.ts";

const floats = (length: number): unknown[] => Array.from({ length }, (_, i) => i + 0.5);

Deno.test("encodePlain writes long lists of floats exactly, whatever stands among them", () => {
  for (const other of [0, -0, -1, 2 ** 32, -(2 ** 40), 2 ** 60, NaN, -Infinity, "a", null, [0.5]]) {
    for (const at of [0, 1, 4096, 8999]) {
      const list = floats(9000).with(at, other);
      const back = decodeMsgpack(encodePlain(list) ?? new Uint8Array()) as unknown[];
      assertEquals(back.map(String), list.map(String));
      assertEquals(Object.is(back[at], -0), Object.is(other, -0));
    }
  }
});

Deno.test("encodePlain rejects long arrays with holes or named properties", () => {
  const holed = floats(100);
  delete holed[50];
  const named = [{ unit: "m" }, { at: 1 }].map((names) => Object.assign(floats(100), names));
  for (const list of [holed, ...named, Object.assign(holed.slice(), { unit: "m" })]) {
    assertEquals(encodePlain(list), undefined);
    assertEquals(Object.entries(deserializeValue(serializeValue(list)) as object), Object.entries(list));
  }
});

Deno.test("encodePlain still works if a task has replaced Array.prototype.at", () => {
  const { at } = Array.prototype;
  const expected = encodePlain(floats(100));
  Array.prototype.at = () => 1.5;
  try {
    assertEquals(encodePlain(floats(100)), expected);
  } finally {
    Array.prototype.at = at;
  }
});

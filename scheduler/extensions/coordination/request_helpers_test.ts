import { assertEquals, assertNotStrictEquals } from "@std/assert";
import { kept } from "./request_helpers.ts";

Deno.test("kept copies nested byte arrays, so that a value does not retain its message", () => {
  const bytes = new Uint8Array(1000).fill(7).subarray(0, 3);
  const value = { n: 1, none: null, ["__proto__"]: { bytes }, list: [new Map([[1, { bytes }]])] };
  const copy = kept(value) as typeof value;
  assertEquals(Object.entries(copy), Object.entries(value));
  assertNotStrictEquals(copy, value);
  assertEquals(Object.getPrototypeOf(copy), Object.prototype);
  const inner = [copy["__proto__"], copy.list[0]?.get(1)];
  assertEquals(inner.map((one) => one?.bytes.buffer.byteLength), [3, 3]);
});

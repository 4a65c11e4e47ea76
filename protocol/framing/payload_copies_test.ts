import { assertEquals } from "@std/assert";
import { isBorrowed } from "./payload_copies.ts";
import { serializeValue } from "../values/serialize.ts";

Deno.test("isBorrowed detects payloads that alias the buffers of their value", () => {
  const shapes: ((array: Float64Array<ArrayBuffer>) => unknown)[] = [
    (array) => array,
    (array) => array.buffer,
    (array) => new Uint8Array(array.buffer),
    (array) => new DataView(array.buffer),
    (array) => ({ array }),
    (array) => Array.from(array),
  ];
  for (const shape of shapes) {
    for (const length of [1, 1000, 100_000]) {
      const array = new Float64Array(length);
      const payload = serializeValue(shape(array));
      const isShared = payload.frames.some(({ buffer }) => buffer === array.buffer);
      assertEquals(isBorrowed(payload), isShared, `${shape}, ${length}`);
    }
  }
});

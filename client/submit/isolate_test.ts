import { assertEquals, assertNotStrictEquals, assertStrictEquals } from "@std/assert";
import { Serialized } from "../../protocol/serialized.ts";
import { deserializeArguments, serializeArguments, serializeValue } from "../../protocol/values.ts";
import { argumentsToSend, isBorrowed } from "./isolate.ts";

Deno.test("isBorrowed tells whether a payload changes with the buffers of its value", () => {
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

Deno.test("argumentsToSend copies the buffers of the program, and a body only for links inside of it", () => {
  const bytes = new Uint8Array(10_000);
  const sent = argumentsToSend(serializeArguments([bytes]), false);
  bytes.fill(1);
  assertEquals(deserializeArguments(sent), [new Uint8Array(10_000)]);
  const bodyOf = (args: Uint8Array | Serialized) => args instanceof Serialized ? args.frames[0] : args;
  for (const value of ["a", "a".repeat(100_000), new Set(["a".repeat(100_000)])]) {
    const args = serializeArguments([value]);
    assertStrictEquals(bodyOf(argumentsToSend(args, false)), bodyOf(args));
    assertNotStrictEquals(bodyOf(argumentsToSend(args, true)), bodyOf(args));
  }
});

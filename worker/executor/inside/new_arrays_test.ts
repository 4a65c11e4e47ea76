import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { arrayMakersFor, takeBack } from "./new_arrays.ts";

const Floats = arrayMakersFor("new Float64Array(n)")["Float64Array"] as typeof Float64Array;
const LENGTH = 20_000;

/** Fills arrays, and takes them back as one result. */
function giveBack(arrays: readonly Float64Array[], mostBytes = Infinity): void {
  for (const array of arrays) array.fill(7);
  takeBack(arrays.map((one) => new Uint8Array(one.buffer, one.byteOffset, one.byteLength)), mostBytes);
}

const isReused = ({ buffer }: Float64Array) => new Floats(buffer.byteLength / 8).buffer === buffer;

Deno.test("arrayMakersFor stands in only for classes of which a source sees nothing but new arrays", () => {
  const source = "[new Int8Array(1), new Uint8Array(1), Uint8Array.name, x instanceof Int32Array]";
  assertEquals(Object.keys(arrayMakersFor(source)), ["Int8Array"]);
});

Deno.test("arrayMakersFor makes the arrays and errors of the built-in class", () => {
  const buffer = Float64Array.of(1, 2, 3).buffer;
  for (const args of [[], [2], ["2"], [NaN], [LENGTH + 0.5], [[1, 2]], [buffer, 8], [buffer, 8, 1]]) {
    assertEquals(Reflect.construct(Floats, args), Reflect.construct(Float64Array, args));
  }
  for (const length of [-1, Infinity]) assertThrows(() => new Floats(length), RangeError, `${length}`);
});

Deno.test("takeBack gives memory to one new array of its size, filled with zeros", () => {
  const old = new Floats(LENGTH);
  giveBack([old, old]);
  assertEquals(new Floats(LENGTH - 1).length, LENGTH - 1);
  assertStrictEquals(new Floats(LENGTH).buffer, old.buffer);
  assert(old.every((x) => x === 0));
  assertEquals(isReused(old), false);
});

Deno.test("takeBack leaves arrays of others, parts of arrays, and what exceeds its limit", () => {
  const arrays = [new Float64Array(LENGTH), new Floats(LENGTH + 1).subarray(1)];
  arrays.push(new Floats(LENGTH + 2), new Floats(LENGTH + 3));
  giveBack(arrays, 12 * LENGTH);
  assertEquals(arrays.map(isReused), [false, false, true, false]);
});

Deno.test("takeBack keeps the memory of the last two results", () => {
  const arrays = [0, 1, 2].map((more) => new Floats(LENGTH + more));
  for (const array of arrays) giveBack([array]);
  assertEquals(arrays.map(isReused), [false, true, true]);
});

Deno.test("takeBack leaves an array that has hardly anything but zeros", () => {
  const array = new Floats(LENGTH).fill(7, 0, 100);
  takeBack([new Uint8Array(array.buffer)], Infinity);
  assertEquals(isReused(array), false);
});

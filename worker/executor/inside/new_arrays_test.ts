import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import type { ArrayClass } from "../../../protocol/lent_arrays.ts";
import { arrayMakersFor, makerOf, takeBack } from "./new_arrays.ts";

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
  for (const length of [0.85 * LENGTH, LENGTH + 1]) assert(new Floats(length).buffer !== old.buffer);
  assertStrictEquals(new Floats(LENGTH).buffer, old.buffer);
  assert(old.every((x) => x === 0));
  assertEquals(isReused(old), false);
});

Deno.test("takeBack leaves arrays of others, parts of arrays, and what exceeds its limit", () => {
  const arrays = [new Float64Array(LENGTH), new Floats(2 * LENGTH).subarray(1)];
  arrays.push(new Floats(3 * LENGTH), new Floats(4 * LENGTH));
  giveBack(arrays, 50 * LENGTH);
  assertEquals(arrays.map(isReused), [false, false, true, false]);
});

Deno.test("takeBack keeps the memory of the last two results", () => {
  const arrays = [1, 2, 3].map((times) => new Floats(times * LENGTH));
  for (const array of arrays) giveBack([array]);
  assertEquals(arrays.map(isReused), [false, true, true]);
});

Deno.test("takeBack leaves an array that has hardly anything but zeros", () => {
  const array = new Floats(LENGTH).fill(7, 0, 100);
  takeBack([new Uint8Array(array.buffer)], Infinity);
  assertEquals(isReused(array), false);
});

Deno.test("makerOf gives arrays that grow a little the same buffer, from the second on", () => {
  const arrays = [0, 1, 2, 100].map((more) => {
    const array = new Floats(5 * LENGTH + more);
    assertEquals([array.length, array.at(-1)], [5 * LENGTH + more, 0]);
    giveBack([array]);
    return array;
  });
  assertEquals(new Set(arrays.map(({ buffer }) => buffer)).size, 2);
});

Deno.test("makerOf leaves nothing of an earlier array behind a shorter one, even if it need not clear", () => {
  const old = new Floats(8 * LENGTH);
  giveBack([old]);
  const Unclear = makerOf(Float64Array as unknown as ArrayClass, { clears: false }) as typeof Float64Array;
  new Unclear(old.length - 1);
  assertEquals([...old.slice(-2)], [7, 0]);
});

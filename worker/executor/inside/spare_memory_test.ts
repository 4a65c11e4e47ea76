import { assert, assertEquals } from "@std/assert";
import { deserializeValue, serializeValue } from "../../../protocol/values.ts";
import { intoSpares } from "./spare_memory.ts";

const floats = (x: number) => new Array<number>(2 ** 18).fill(x + 0.5);
const bufferOf = (value: unknown) => serializeValue(value).frames[0]?.buffer;

Deno.test("intoSpares gives the encoder's buffer to one further value", () => {
  for (const make of [floats, (x: number) => [new Date(0), ...floats(x)]]) {
    const first = serializeValue(make(1));
    const copy = intoSpares([], first);
    const second = serializeValue(make(2));
    assert(second.frames[0]?.buffer === first.frames[0]?.buffer);
    assert(bufferOf(make(3)) !== first.frames[0]?.buffer);
    assertEquals([copy, second].map((one) => (deserializeValue(one) as unknown[]).at(-1)), [1.5, 2.5]);
  }
});

Deno.test("intoSpares gives no array of a task to the encoder", () => {
  const buffer = new ArrayBuffer(2 ** 23);
  for (const value of [buffer, new Uint8Array(buffer), new Float64Array(buffer), [new Int8Array(buffer)]]) {
    intoSpares([], serializeValue(value));
    assert(bufferOf(floats(1)) !== buffer, value.constructor.name);
  }
});

Deno.test("intoSpares keeps no buffer of more than 32 MiB for the encoder", () => {
  const huge = serializeValue(new Array<number>(2 ** 22).fill(0.5));
  intoSpares([], huge);
  assert(bufferOf(floats(1)) !== huge.frames[0]?.buffer);
});

import { assert, assertEquals, assertThrows } from "@std/assert";
import { decodeMessage, encodeMessage, MsgpackError } from "./message.ts";
import { bytesPayload } from "../values/serialize.ts";
import { Entries, isLong, writeInSlices } from "./incremental_encoding.ts";

const MANY = Array.from({ length: 1234 }, (_, i) => i);
const byName = (item: (i: number) => unknown) => MANY.map((i) => [`name-${i}`, item(i)] as const);

/** Returns the response as its receiver decodes it, and the number of slices. */
function arrived(answer: unknown): [value: unknown, slices: number] {
  const writing = writeInSlices(answer);
  for (let slices = 0;; slices++) {
    const step = writing.next();
    if (step.done === true) return [decodeMessage(encodeMessage(step.value)), slices];
  }
}

Deno.test("writeInSlices writes the same value as encodeMessage, and yields between slices", () => {
  const answers: readonly (readonly [answer: unknown, slices: number])[] = [
    [MANY, 3],
    [MANY.map((i) => ({ key: `x-${i}`, steps: [{ start: 0.5, stop: i }] })), 3],
    [Object.fromEntries(byName((i) => [i, null])), 2],
    [{ left: undefined, "tls://10.0.0.1:1": MANY.map(String), "tls://10.0.0.2:1": ["a"] }, 3],
    [{ "\u0001[1,2]": MANY, ["__proto__"]: MANY }, 6],
  ];
  for (const [answer, slices] of answers) {
    assert(isLong(answer));
    assertEquals(arrived(answer), [decodeMessage(encodeMessage(answer)), slices]);
  }
  const entries = byName((i) => i);
  assertEquals(arrived(new Entries(entries)), [Object.fromEntries(entries), 2]);
  assertEquals(new Entries(entries).whole(), Object.fromEntries(entries));
});

Deno.test("isLong is false for short responses, and for values other than plain containers", () => {
  const short = [
    null,
    5,
    "x".repeat(10_000),
    MANY.slice(0, 500),
    { a: MANY.slice(0, 500) },
    new Uint8Array(5000),
  ];
  assertEquals(short.map(isLong), short.map(() => false));
});

Deno.test("writeInSlices counts values as encodeMessage does, and refuses payloads", () => {
  const writing = writeInSlices(MANY.map(() => ({ a: [1] })));
  let step = writing.next();
  while (step.done !== true) step = writing.next();
  const limits = { bytes: Infinity, frames: Infinity, values: 4 * MANY.length };
  assertEquals(encodeMessage(step.value, { limits }).length, 1);
  assertThrows(() => encodeMessage([step.value], { limits }), Error, `${4 * MANY.length + 1} values`);
  const writePayload = () => writeInSlices(MANY.map(() => bytesPayload(new Uint8Array(1)))).next();
  assertThrows(writePayload, MsgpackError, "a payload");
});

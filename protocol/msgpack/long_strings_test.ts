import { assert, assertEquals } from "@std/assert";
import { LONG_STRING_LENGTH, signatureOf } from "./long_strings.ts";
import { payloadForPython } from "../values/python_payloads.ts";
import { deserializeValue, serializeValue } from "../values/serialize.ts";

const TEXT = "some words ".repeat(1000);

Deno.test("serializeValue writes a long string once, in matches and in plain rows, also for Python", () => {
  const rows = Array.from({ length: 1000 }, (_, id) => ({ id, text: id % 3 + "€".repeat(5000) }));
  const matches = [...TEXT.matchAll(/words/g)];
  const payloads = [serializeValue(matches), serializeValue(rows), payloadForPython(serializeValue(rows))];
  for (const { nbytes } of payloads) assert(nbytes < 100_000, `${nbytes} bytes`);
  assertEquals(payloads.map((payload) => deserializeValue(payload)), [matches, rows, rows]);
});

Deno.test("serializeValue keeps data with few repeated strings plain, also over many consecutive values", () => {
  for (let i = 0; i < 200; i++) assertEquals(serializeValue([TEXT, TEXT]).header["serializer"], "msgpack");
});

Deno.test("serializeValue tells strings with one signature apart, wherever they first occur", () => {
  for (const letter of ["b", "\ud800"]) {
    const [a = "", b = ""] = ["a", letter].map((one) => one.padStart(20).padEnd(LONG_STRING_LENGTH));
    assertEquals(signatureOf(a), signatureOf(b));
    const firsts = [[b], new Set([b]), new Map([[b, a]]), { [b]: a }, Object(b), new RegExp(b)];
    for (const value of firsts.map((first) => [first, [a, b, a, a, b, b, 1n]])) {
      assertEquals(deserializeValue(serializeValue(value)), value);
    }
  }
  const texts = new Map([..."abaabb"].map((one, i) => [i, one.padStart(20).padEnd(LONG_STRING_LENGTH)]));
  assertEquals(deserializeValue(payloadForPython(serializeValue(texts))), texts);
});

Deno.test("signatureOf is never the same for strings of different lengths", () => {
  const signatures = Array.from(
    { length: 100 },
    (_, i) => signatureOf(TEXT.slice(0, LONG_STRING_LENGTH + i)),
  );
  assertEquals(signatures, signatures.toSorted((a, b) => a - b));
});

import { assertEquals, assertNotEquals } from "@std/assert";
import * as fc from "fast-check";
import { canonicalKey, keysFromUserInput, keyText, rawKey } from "./canonical_keys.ts";
import { decodeMessage, encodeMessage } from "../framing/message.ts";

Deno.test("canonicalKey keeps strings", () => {
  for (const key of ["", "inc-1f3a", "('x', 0)", "__proto__"]) assertEquals(canonicalKey(key), key);
});

Deno.test("canonicalKey gives keys the same form if they are equal in Python", () => {
  assertEquals(canonicalKey(1), canonicalKey(true));
  assertEquals(canonicalKey(["x", 0]), canonicalKey(["x", -0]));
  assertEquals(canonicalKey([2 ** 60]), canonicalKey([2n ** 60n]));
});

Deno.test("canonicalKey gives different keys different forms", () => {
  const keys = [
    1,
    "1",
    [1],
    ["1"],
    "\u0001[1]",
    [[1]],
    new Uint8Array([1]),
    1.5,
    Infinity,
    "b'01'",
    ["", []],
    "",
  ];
  assertEquals(new Set(keys.map(canonicalKey)).size, keys.length);
  assertNotEquals(canonicalKey(["x", [0]]), canonicalKey([["x"], 0]));
});

Deno.test("canonicalKey rejects values that are not keys in Dask", () => {
  const deep = Array.from({ length: 40 }).reduce<unknown>((inner) => [inner], 1);
  const noText = Uint8Array.of(255);
  const values = [null, undefined, NaN, [null], { x: 1 }, new Map(), deep, [], [[], 1], noText, [noText, 1]];
  for (const value of values) assertEquals(canonicalKey(value), undefined);
});

Deno.test("rawKey returns the key of each canonical form, and other text unchanged", () => {
  const deep = (depth: number) => Array.from({ length: depth }).reduce<unknown>((inner) => [inner], "x");
  const keys: readonly (readonly [raw: unknown, form: string])[] = [
    ["x", "x"],
    [1.5, "\u00011.5"],
    [-7, "\u0001-7"],
    [["x", 0, ["y"]], '\u0001["x",0,["y"]]'],
    [["x", []], '\u0001["x",[]]'],
    [Infinity, '\u0001{"float":"Infinity"}'],
    [-Infinity, '\u0001{"float":"-Infinity"}'],
    [Uint8Array.of(1, 127), '\u0001{"bytes":"017f"}'],
    [[1, Uint8Array.of(255)], '\u0001[1,{"bytes":"ff"}]'],
    [2n ** 64n - 1n, '\u0001{"int":"18446744073709551615"}'],
    [-(2n ** 63n), '\u0001{"int":"-9223372036854775808"}'],
    [2 ** 70, '\u0001{"int":"1180591620717411303424"}'], // MessagePack has no such integers
    [deep(32), `\u0001${"[".repeat(32)}"x"${"]".repeat(32)}`],
  ];
  for (const [raw, form] of keys) assertEquals([canonicalKey(raw), rawKey(form)], [form, raw]);
  assertEquals(canonicalKey(deep(33)), undefined);
  for (const text of ['\u0001{"bytes":5}', "\u0001null", "\u0001true", '\u0001{"int":"x"}', "\u0001["]) {
    assertEquals(rawKey(text), text);
  }
});

const scalar = fc.oneof(
  fc.string(),
  fc.string().map((text) => `\u0001${text}`),
  fc.integer(),
  fc.double({ noNaN: true }),
  fc.uint8Array({ maxLength: 9 }),
);
const key = fc.oneof(
  scalar,
  fc.array(fc.oneof(scalar, fc.array(scalar, { maxLength: 3 })), { maxLength: 4 }),
);

Deno.test("rawKey returns the key of a canonical form", async () => {
  await fc.assert(fc.property(key, (raw) => {
    const form = canonicalKey(raw) ?? "";
    assertEquals(canonicalKey(rawKey(form)), form);
  }));
});

Deno.test("encodeMessage writes original keys, also as keys of maps, and leaves other text alone", async () => {
  await fc.assert(fc.property(key, (raw) => {
    const form = canonicalKey(raw) ?? "";
    const message = { key: form, who_has: { [form]: ["tcp://a:1"] }, nbytes: { plain: 1 } };
    const decoded = decodeMessage(encodeMessage(message)) as Record<string, unknown>;
    const whoHas = decoded["who_has"];
    const [held] = whoHas instanceof Map ? whoHas.keys() : Object.keys(whoHas as object);
    assertEquals([canonicalKey(decoded["key"]), canonicalKey(held)], [form, form]);
  }));
  const tuple = ["\u0001[1]", "\u0001x"];
  assertEquals(decodeMessage(encodeMessage({ key: canonicalKey(tuple) })), { key: tuple });
  for (const text of ["\u0001", "\u0001{", "\u0001null", "\u0001{}", "\u0001plain text"]) {
    assertEquals(decodeMessage(encodeMessage({ text })), { text });
  }
});

Deno.test("keyText shows keys as Python does", () => {
  const keys = ["inc-1", ["x", 0], [1], 7, Uint8Array.of(1, 127), [["a"], 1.5], "\u0001text"];
  assertEquals(keys.map((raw) => keyText(canonicalKey(raw) ?? "")), [
    "inc-1",
    "('x', 0)",
    "(1,)",
    "7",
    "b'017f'",
    "(('a',), 1.5)",
    "\u0001text",
  ]);
});

Deno.test("keysFromUserInput finds the keys that a typed string can mean", () => {
  const keys = [["x", 0], ["x"], [["a(b", 1.5], -2], ["it's, (here)"], [`'"\\`], 7, "inc-1f"];
  for (const key of keys) {
    const form = canonicalKey(key) as string;
    assertEquals(keysFromUserInput(keyText(form)).at(-1), form);
  }
  assertEquals(keysFromUserInput(`("x", 0)`), [`("x", 0)`, '\u0001["x",0]']);
  for (const text of ["(x, 0)", "('x', 0", "('x', 0))", "7a", "7(", "-", "()", "('x', 0)\\"]) {
    assertEquals(keysFromUserInput(text), [text]);
  }
});

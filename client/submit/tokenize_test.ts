import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { Reference } from "../../protocol/messages/types/run_spec.ts";
import { toInline } from "../../protocol/values/payload_kinds.ts";
import { serializeArguments, serializeValue } from "../../protocol/values/serialize.ts";
import { keyOf, taskToken, valueToken, valueTokenYielding } from "./tokenize.ts";

const F = "f".repeat(64) as FunctionHash;
const G = "0".repeat(64) as FunctionHash;

function token(args: readonly unknown[], references: readonly Reference[] = [], fn = F): string {
  const packed = serializeArguments(args);
  return taskToken(fn, packed instanceof Uint8Array ? packed : toInline(packed) ?? packed, references);
}

Deno.test("taskToken is the same in every process", () => {
  assertEquals(token([1, "two", { three: [3] }]), "dd2b4881183bd33040cbdc55602b2da8");
  assertEquals(token([new Date(1e12), 2n ** 70n]), "c2fa7ba3a5c5240ff235131e97f23b6a");
  assertEquals(token([null], [["x" as Key, 0]]), "61b590921dda27ad09dbf548fb2edb60");
});

Deno.test("taskToken tells functions, arguments, their order and references apart", () => {
  const x = "x" as Key;
  const tokens = [
    token([1, 2]),
    token([2, 1]),
    token([1, 2], [], G),
    token([[1, 2]]),
    token(["1", 2]),
    token([{ a: 1, b: 2 }]),
    token([{ b: 2, a: 1 }]),
    token([new Map([["a", 1]])]),
    token([new Set(["a", 1])]),
    token([null]),
    token([null], [[x, 0]]),
    token([null], [[x, 0, "a"]]),
    token([null], [["y" as Key, 0]]),
    token([new Uint8Array(4)]),
    token([new Int8Array(4)]),
    token([new Uint8Array(5)]),
    token([0]),
    token([-0]),
  ];
  assertEquals(new Set(tokens).size, tokens.length);
  for (const one of tokens) assertMatch(one, /^[0-9a-f]{32}$/);
});

Deno.test("taskToken of equal arguments is equal, whatever the objects are", () => {
  assertEquals(token([{ a: [1, new Date(5)] }]), token([{ a: [1, new Date(5)] }]));
  assertEquals(token([new Float64Array([1, 2])]), token([new Float64Array([1, 2])]));
});

Deno.test("valueToken tells values and their types apart", () => {
  const values = [
    1,
    "1",
    [1],
    new Uint8Array(8),
    new Float64Array(1),
    new Uint8Array(9),
    new Float32Array(2),
  ];
  assertEquals(new Set(values.map((value) => valueToken(serializeValue(value)))).size, values.length);
  assertEquals(valueToken(serializeValue([1])), valueToken(serializeValue([1])));
});

Deno.test("keyOf joins a name and a token as Dask does", () => {
  assertEquals([keyOf("inc", "00ff"), keyOf("total")] as string[], ["inc-00ff", "total"]);
});

Deno.test("taskToken of long arguments is their plain SHA-256", () => {
  const args = Uint8Array.from({ length: 600_000 }, (_, i) => i % 251);
  // Python made this token, following docs/internals/wire.md.
  assertEquals(taskToken(F, args, []), "1658734f8f4d9cfb7ae7e8a456de619a");
});

Deno.test("valueTokenYielding detects a difference in any chunk, as valueToken does", async () => {
  const piece = 256 * 1024;
  const length = 5 * piece + 8;
  const marked = (at: number) => new Uint8Array(length).fill(1, at, at + 1);
  const places = [0, piece - 1, piece, length - 1, length];
  const values = [...places.map(marked), new Float64Array(marked(0).buffer)].map((one) =>
    serializeValue(one)
  );
  const tokens = await Promise.all(values.map((value) => valueTokenYielding(value, undefined)));
  assertEquals(new Set(tokens).size, values.length);
  assertEquals(tokens, values.map(valueToken));
});

Deno.test("valueTokenYielding lets timers run, and ends when it is aborted", async () => {
  const value = serializeValue(new Uint8Array(2 ** 30)); // never written, so it takes no memory
  const controller = new AbortController();
  setTimeout(() => controller.abort(new RangeError("enough")));
  await assertRejects(() => valueTokenYielding(value, controller.signal), RangeError, "enough");
});

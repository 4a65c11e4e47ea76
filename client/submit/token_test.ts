import { assertEquals, assertMatch, assertNotEquals, assertRejects } from "@std/assert";
import { createHash, type Hash } from "node:crypto";
import { systemIds } from "../../internal/ids.ts";
import type { FunctionHash, Key } from "../../messages/common.ts";
import type { Reference } from "../../messages/run_spec.ts";
import { PayloadKind, payloadOfKind, toInline } from "../../protocol/payload_kinds.ts";
import { serializeArguments, serializeValue } from "../../protocol/values.ts";
import { keyOf, largeValueToken, PIECE_BYTES, randomToken, taskToken, valueToken } from "./token.ts";

const F = "f".repeat(64) as FunctionHash;
const G = "0".repeat(64) as FunctionHash;

function token(args: readonly unknown[], references: readonly Reference[] = [], fn = F): string {
  const packed = serializeArguments(args);
  return taskToken(fn, packed instanceof Uint8Array ? packed : toInline(packed) ?? packed, references);
}

Deno.test("taskToken is the same in every process", () => {
  assertEquals(token([1, "two", { three: [3] }]), "dd2b4881183bd33040cbdc55602b2da8");
  assertEquals(token([new Date(1e12), 2n ** 70n]), "2c50e56a418ca751c9441d4d95d47f05");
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

Deno.test("valueToken tells values and their types apart, randomToken everything", () => {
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
  assertNotEquals(randomToken(systemIds), randomToken(systemIds));
  assertMatch(randomToken(systemIds), /^[0-9a-f]{32}$/);
});

Deno.test("keyOf joins a name and a token as Dask does", () => {
  assertEquals([keyOf("inc", "00ff"), keyOf("total")] as string[], ["inc-00ff", "total"]);
});

Deno.test("largeValueToken tells values apart by any piece, and is the same in threads", async () => {
  const length = 5 * PIECE_BYTES + 8;
  const marked = (at: number) => new Uint8Array(length).fill(1, at, at + 1);
  const values = [marked(0), marked(PIECE_BYTES), marked(length - 1), new Float64Array(marked(0).buffer)];
  const tokens = (inThreads: boolean) =>
    Promise.all(values.map((value) => largeValueToken(serializeValue(value), inThreads, undefined)));
  const own = await tokens(false);
  assertEquals(new Set(own).size, values.length);
  assertEquals(await tokens(true), own);
  const aborted = AbortSignal.abort(new RangeError("enough"));
  await assertRejects(() => largeValueToken(serializeValue(marked(0)), true, aborted), RangeError, "enough");
});

Deno.test("taskToken hashes less than 2 GiB at a time, as Node takes no more", () => {
  const prototype = Object.getPrototypeOf(createHash("sha256")) as Hash;
  const { update } = prototype;
  let bytes = 0;
  prototype.update = function (this: Hash, data: unknown): Hash {
    if (!(data instanceof Uint8Array)) return this;
    if (data.length >= 2 ** 31) throw new RangeError("data is too long");
    bytes += data.length;
    return this;
  };
  try {
    const frame = new Uint8Array(2 ** 31 + 1); // never touched, so it takes no memory
    for (const args of [frame, payloadOfKind(PayloadKind.clone, frame)]) taskToken(F, args, []);
    assertEquals(bytes, 2 * frame.length);
  } finally {
    prototype.update = update;
  }
});

import { assert, assertEquals } from "@std/assert";
import { keySplit } from "./key_split.ts";

interface Vector {
  readonly key: unknown;
  readonly fn?: string;
  readonly ok?: string;
}

const { vectors } = JSON.parse(
  Deno.readTextFileSync(new URL("../../../tests/vectors/key-split.json", import.meta.url)),
) as { readonly vectors: readonly Vector[] };

Deno.test("keySplit gives what Dask gives for every key that is a string", () => {
  const strings = vectors.filter(({ key, fn }) => typeof key === "string" && fn === undefined);
  assert(strings.length > 20, `only ${strings.length} vectors`);
  for (const { key, ok } of strings) assertEquals(keySplit(key as string), ok, `key ${String(key)}`);
});

Deno.test("keySplit accepts the name of the function from our keys", () => {
  assertEquals(keySplit("sumOfSquares-1f3a9b2c-17"), "sumOfSquares");
});

Deno.test("keySplit keeps only alphabetic words in the prefix, and no hashes", () => {
  const hash = "0123456789abcdef".repeat(2);
  assertEquals([hash, `${hash}0`, `x${hash}`, `${hash}x`].map(keySplit), [
    "data",
    `${hash}0`,
    `x${hash}`,
    `${hash}x`,
  ]);
  const names = ["add-all-2", "add-all2-x", "add-é", "add-abcdefgh", "add-ghijklmn", "x", "-x", ""];
  assertEquals(names.map(keySplit), [
    "add-all",
    "add",
    "add-é",
    "add",
    "add-ghijklmn",
    "x",
    "Other",
    "Other",
  ]);
});

import { assertEquals } from "@std/assert";
import { canonicalKey } from "../../msgpack/canonical_keys.ts";
import { similarKeys } from "./similar_keys.ts";

Deno.test("similarKeys prefers prefix matches, and matches Python's keys in their display form", () => {
  const tuple = canonicalKey(["load", 3]) ?? "";
  const keys = ["reload-1", "load-1", "load-2", "sum-1", tuple];
  assertEquals(similarKeys(keys, "load"), ["load-1", "load-2"]);
  assertEquals(similarKeys(keys, "oad-1"), ["reload-1", "load-1"]);
  assertEquals(similarKeys(keys, "('load', 3"), [tuple]);
  assertEquals(similarKeys(keys, "max"), []);
  assertEquals(similarKeys(Array.from({ length: 99 }, (_, i) => `x-${i}`), "x").length, 10);
});

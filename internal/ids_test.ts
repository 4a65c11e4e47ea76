import { assertEquals, assertMatch } from "@std/assert";
import { systemIds } from "./ids.ts";

Deno.test("systemIds gives no token twice, and each has 32 digits", () => {
  const tokens = new Set(Array.from({ length: 1000 }, () => systemIds.token()));
  assertEquals(tokens.size, 1000);
  for (const token of tokens) assertMatch(token, /^[0-9a-f]{32}$/);
});

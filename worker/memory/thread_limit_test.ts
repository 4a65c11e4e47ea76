import { assertEquals } from "@std/assert";
import { extraThreadLimit } from "./thread_limit.ts";

Deno.test("extraThreadLimit follows the memory limit", () => {
  const limits = [100, 999, 1000, 4000, 100_000, 0];
  assertEquals(limits.map((mib) => extraThreadLimit(mib * 2 ** 20)), [4, 4, 5, 20, 64, 64]);
});

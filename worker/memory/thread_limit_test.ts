import { assertEquals } from "@std/assert";
import { threadsThatFit } from "./thread_limit.ts";

Deno.test("threadsThatFit follows the memory limit", () => {
  const limits = [100, 999, 1000, 4000, 100_000, 0];
  assertEquals(limits.map((mib) => threadsThatFit(mib * 2 ** 20)), [4, 4, 5, 20, 64, 64]);
});

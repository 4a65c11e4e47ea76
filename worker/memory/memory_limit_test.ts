import { assertEquals, assertThrows } from "@std/assert";
import { parseMemoryLimit } from "./memory_limit.ts";

const GIB = 2 ** 30;

Deno.test("parseMemoryLimit needs the host's total only for fractions", () => {
  const unknown = { total: undefined, cores: 4 };
  assertEquals(parseMemoryLimit("auto", 1, unknown), 0);
  assertEquals(parseMemoryLimit("64GiB", 1, unknown), 64 * GIB);
  assertThrows(() => parseMemoryLimit(0.5, 1, unknown), RangeError, "--allow-sys=systemMemoryInfo");
  assertThrows(() => parseMemoryLimit("much", 1, unknown), RangeError, '"much"');
});

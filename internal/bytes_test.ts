import { assertEquals } from "@std/assert";
import { hasSameBytes } from "./bytes.ts";

Deno.test("hasSameBytes compares all bytes of both views, and nothing around them", () => {
  const bytes = Uint8Array.of(1, 2, 3, 1, 2, 4);
  const views = [[0, 2], [3, 5], [0, 3], [3, 6]].map(([from, to]) => bytes.subarray(from, to));
  const [first] = views;
  assertEquals(views.map((view) => hasSameBytes(first ?? bytes, view)), [true, true, false, false]);
  assertEquals(hasSameBytes(bytes.subarray(0, 3), bytes.subarray(3)), false);
});

import { assertEquals } from "@std/assert";
import { screenOf } from "./periodic_redraw.ts";

Deno.test("screenOf overwrites the screen, and counts the lines that don't fit", () => {
  const size = { columns: 5, rows: 3 };
  assertEquals(screenOf("a\nb\n", size), "\x1b[Ha\x1b[K\nb\x1b[K\x1b[J");
  assertEquals(screenOf("a\nb\nc\n", size), "\x1b[Ha\x1b[K\nb\x1b[K\nc\x1b[K\x1b[J");
  assertEquals(
    screenOf("123456\nb\nc\nd\n", { ...size, columns: 20 }),
    "\x1b[H123456\x1b[K\nb\x1b[K\n… 2 more lines\x1b[K\x1b[J",
  );
  assertEquals(screenOf("1234567", size), "\x1b[H12345\x1b[K\x1b[J");
});

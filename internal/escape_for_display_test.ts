import { assertEquals } from "@std/assert";
import { printable, printableLines } from "./escape_for_display.ts";

Deno.test("printable escapes invisible and bidirectional control characters", () => {
  const hidden = [
    ..."\0\t\n\r\x1b\x7f\x85\x9b\xad", // controls of both kinds, soft hyphen
    ..."\u034f\u061c\u115f\u180e\u200b\u200c\u200d\u200e\u200f\u2028\u2029",
    ..."\u202a\u202b\u202c\u202d\u202e\u2060\u2064\u2066\u2067\u2068\u2069\u3164\ufe0f\ufeff\uffa0",
    ..."\u{e0001}\u{e0061}\u{e000}",
    "\ud800",
  ];
  for (const char of hidden) {
    assertEquals(printable(`a${char}b`), `a\\u{${char.codePointAt(0)?.toString(16)}}b`);
  }
});

Deno.test("printable and printableLines keep ordinary text, and printableLines keeps line breaks", () => {
  const text = "Größe ≥ 5 µs “naïve” 漢字 עברית 👍";
  assertEquals([printable(text), printableLines(text)], [text, text]);
  assertEquals(printable("a\tb\n"), "a\\u{9}b\\u{a}");
  assertEquals(printableLines("a\tb\nc\r\u202e"), "a\tb\nc\\u{d}\\u{202e}");
});

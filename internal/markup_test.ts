import { assertEquals } from "@std/assert";
import { Markup, markup, printableMarkup } from "./markup.ts";

Deno.test("markup and printableMarkup escape texts, and leave the template and markup as they are", () => {
  for (const fill of [markup, printableMarkup]) {
    const { text } = fill`<p a='${`'"`}'>\n${["<&>", 0, null, undefined, [new Markup("<br>\n")]]}</p>`;
    assertEquals(text, "<p a='&#39;&quot;'>\n&lt;&amp;&gt;0<br>\n</p>");
  }
});

Deno.test("markup keeps the lines of a text, and printableMarkup shows hidden characters", () => {
  const text = "a\nb\u202e";
  assertEquals(markup`${text}`.text, text);
  assertEquals(printableMarkup`${[text]}`.text, "a\\u{a}b\\u{202e}");
});

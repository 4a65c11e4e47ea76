import { assertEquals } from "@std/assert";
import { Markup, markup, printableMarkup } from "./html_template_tags.ts";

Deno.test("markup and printableMarkup escape strings, but not the template or nested markup", () => {
  for (const fill of [markup, printableMarkup]) {
    const { text } = fill`<p a='${`'"`}'>\n${["<&>", 0, null, undefined, [new Markup("<br>\n")]]}</p>`;
    assertEquals(text, "<p a='&#39;&quot;'>\n&lt;&amp;&gt;0<br>\n</p>");
  }
});

Deno.test("markup keeps line breaks, and printableMarkup escapes invisible characters", () => {
  const text = "a\nb\u202e";
  assertEquals(markup`${text}`.text, text);
  assertEquals(printableMarkup`${[text]}`.text, "a\\u{a}b\\u{202e}");
});

import { assertEquals, assertStringIncludes } from "@std/assert";
import { root } from "../common/package.ts";
import { knownFailures } from "./conformance.ts";

Deno.test("docs/internals/conformance.md has the tests and reasons of failures.tsv, and no others", async () => {
  const page = await Deno.readTextFile(new URL("docs/internals/conformance.md", root));
  const known = await knownFailures();
  const items = page.replaceAll("\n  ", " ").matchAll(/^- `(.+?)`: (.*)$/gm);
  assertEquals(new Map(items.map(([, id, reason]) => [id, reason])), known);
  assertStringIncludes(page, `lists ${known.size} tests`);
});

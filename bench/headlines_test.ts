import { assertEquals } from "@std/assert";
import { headlines, README } from "./headlines.ts";
import { aroundSection } from "./report.ts";

Deno.test("The README's figures are those of docs/reference/performance.md", async () => {
  const [, section] = await aroundSection(README, "speed");
  assertEquals(section.trim(), await headlines());
});

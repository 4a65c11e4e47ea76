import { assertEquals } from "@std/assert";
import { root } from "./package.ts";
import { countRows, namesIn, parityPage } from "./parity.ts";

const SECTIONS = [
  "Client",
  "Future",
  "as_completed",
  "LocalCluster",
  "Security",
  "distributed",
  "dask scheduler",
  "dask worker",
  "configuration",
];

const page = await Deno.readTextFile(new URL("docs/parity.md", root));

Deno.test("docs/parity.md says what the notes, flags and settings say", () => {
  assertEquals(parityPage(namesIn(page)), page, "run deno task docs parity");
});

Deno.test("nothing of Dask is absent without a reason", () => {
  const counts = countRows(page);
  for (const [section, { absent }] of Object.entries(counts)) assertEquals(absent, 0, section);
  assertEquals(Object.keys(counts), SECTIONS);
});

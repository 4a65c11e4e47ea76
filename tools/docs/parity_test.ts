import { assertEquals } from "@std/assert";
import { root } from "../common/package.ts";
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

const page = await Deno.readTextFile(new URL("docs/reference/parity.md", root));

Deno.test("docs/reference/parity.md is up to date with the notes, flags and settings", () => {
  assertEquals(parityPage(namesIn(page)), page, "run deno task docs parity");
});

Deno.test("No feature of Dask is absent without a reason", () => {
  const counts = countRows(page);
  for (const [section, { absent }] of Object.entries(counts)) assertEquals(absent, 0, section);
  assertEquals(Object.keys(counts), SECTIONS);
});

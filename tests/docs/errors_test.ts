/** `docs/reference/errors.md` lists exactly the error classes and codes of the package. */

import { assertEquals } from "@std/assert";
import * as main from "../../mod.ts";
import * as testing from "../../testing.ts";
import { readPage } from "../../tools/docs/manual_pages.ts";
import { publishedFiles, readManifest, root } from "../../tools/common/package.ts";

/** The ways in which the source gives an error its code. */
const CODE =
  /(?:DistributedError\(|super\(|marked\([^;]*?,|\bcode(?:: string)? ?[:=]|CODE =)\s*"([A-Z_]{4,})"/g;

/** Codes of Node that the package imitates internally. Programs don't see them. */
const INTERNAL = ["ECONNRESET", "EMFILE", "ERR_ACCESS_DENIED"];

const rows = (await readPage("reference/errors.md")).split("\n").filter((line) => line.startsWith("| `"));

/** Returns the names in one column of the page's tables. */
function column(index: number): string[] {
  const names = rows.flatMap((row) => row.split("|")[index + 1]?.match(/(?<=`)[\w.]+(?=`)/g) ?? []);
  return [...new Set(names)].sort();
}

Deno.test("docs/reference/errors.md lists every error code in the source, and no other", async () => {
  const files = (await publishedFiles(await readManifest())).filter((path) => path.endsWith(".ts"));
  const codes = files.flatMap((path) =>
    Array.from(Deno.readTextFileSync(new URL(path, root)).matchAll(CODE), ([, code = ""]) => code)
  );
  assertEquals(column(0), [...new Set(codes)].filter((code) => !INTERNAL.includes(code)).sort());
});

Deno.test("docs/reference/errors.md lists every exported error class, and no other", () => {
  const exported = Object.entries({ ...main, ...testing })
    .filter(([, value]) => typeof value === "function" && value.prototype instanceof Error)
    .map(([name]) => name).filter((name) => name !== "DistributedError");
  const listed = column(1).filter((name) => !(name in globalThis) && !name.startsWith("Deno."));
  assertEquals(listed, exported.sort());
});

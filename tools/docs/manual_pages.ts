/** The pages of the manual for users, whose examples are type-checked and run. */

import { readdirSync } from "node:fs";
import { root } from "../common/package.ts";

/** Pages for users that are generated. As in `internals/`, their code blocks are not examples. */
const GENERATED_PAGES: readonly string[] = [
  "operations/metrics.md",
  "reference/parity.md",
  "reference/performance.md",
];

/** Paths of all pages, relative to `docs/`. */
export const ALL_PAGES: readonly string[] = readdirSync(new URL("docs/", root), {
  recursive: true,
  encoding: "utf8",
}).filter((path) => path.endsWith(".md")).sort();

/** Paths of the manual's pages, relative to `docs/`. */
export const MANUAL_PAGES: readonly string[] = ALL_PAGES
  .filter((path) => !path.startsWith("internals/") && !GENERATED_PAGES.includes(path));

/** Returns the text of a page, by its path relative to `docs/`. */
export function readPage(path: string): Promise<string> {
  return Deno.readTextFile(new URL(`docs/${path}`, root));
}

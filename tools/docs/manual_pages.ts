/** The pages of the manual for users, whose examples are type-checked and run. */

import { root } from "../common/package.ts";

/** Pages in `docs/` that are generated or written for maintainers. Their code blocks are not examples. */
const OTHER_PAGES: readonly string[] = [
  "architecture.md",
  "conformance.md",
  "design.md",
  "metrics.md",
  "parity.md",
  "performance.md",
  "releasing.md",
  "wire.md",
];

/** File names of all pages in `docs/`. */
export const ALL_PAGES: readonly string[] = Array.from(Deno.readDirSync(new URL("docs/", root)))
  .map(({ name }) => name).filter((name) => name.endsWith(".md")).sort();

/** File names of the manual's pages in `docs/`. */
export const MANUAL_PAGES: readonly string[] = ALL_PAGES.filter((name) => !OTHER_PAGES.includes(name));

/** Returns the text of a page in `docs/`, by its file name. */
export function readPage(name: string): Promise<string> {
  return Deno.readTextFile(new URL(`docs/${name}`, root));
}

/** References to the documentation, from Markdown and from source files, lead somewhere. */

import { assert, assertEquals } from "@std/assert";
import { posix } from "node:path";
import { ALL_PAGES } from "../../tools/docs/manual_pages.ts";
import { checkoutFiles, root } from "../../tools/common/package.ts";

const paths = (await checkoutFiles()).filter((path) => !path.startsWith("vendor/"));
const read = (path: string) => Deno.readTextFileSync(new URL(path, root));

/** Markdown files by path, without their fenced blocks. */
const pages = new Map(
  paths.filter((path) => path.endsWith(".md"))
    .map((path) => [path, read(path).replaceAll(/^( *)```.*?^\1```$/gms, "")]),
);

/** Returns the anchors that GitHub gives to the headings of a page. */
function anchorsOf(page: string): string[] {
  return Array.from(
    page.matchAll(/^#+ (.*)$/gm),
    ([, title = ""]) => title.toLowerCase().replaceAll(/[^\p{L}\p{N} _-]/gu, "").replaceAll(" ", "-"),
  );
}

/** Returns the targets of a page's relative links and images. */
function linksOf(page: string): string[] {
  return Array.from(page.replaceAll(/`[^`\n]*`/g, "").matchAll(/\]\(([^)\s]+)\)/g), ([, link = ""]) => link)
    .filter((link) => !/^\w+:/.test(link));
}

/** Whether `link`, relative to the file `from`, names a file or folder, and a heading if it has an anchor. */
function resolves(link: string, from: string): boolean {
  const [file = "", anchor] = link.split("#");
  const target = file === "" ? from : posix.join(posix.dirname(from), file).replace(/\/$/, "");
  if (anchor !== undefined) return anchorsOf(pages.get(target) ?? "").includes(anchor);
  return paths.some((path) => path === target || path.startsWith(`${target}/`));
}

Deno.test("Every relative link in Markdown leads to a file, and to a heading if it has an anchor", () => {
  const links = [...pages].flatMap(([path, page]) => linksOf(page).map((link) => ({ path, link })));
  assert(links.length > 100, `Only ${links.length} links were found`);
  const broken = links.filter(({ path, link }) => !resolves(link, path));
  assertEquals(broken.map(({ path, link }) => `${path}: ${link}`), []);
});

Deno.test("Every page of docs/ that a source file names exists", () => {
  const sources = paths.filter((path) => !/\.(md|webp|png|svg)$|\/testdata\/|^tests\/vectors\//.test(path));
  const named = sources.flatMap((path) =>
    Array.from(read(path).matchAll(/(?<![\w/])docs\/[\w/-]+\.md(#[\w-]+)?/g), ([link]) => ({ path, link }))
  );
  assert(named.length > 20, `Only ${named.length} references were found`);
  const broken = named.filter(({ link }) => !resolves(link, "README.md"));
  assertEquals(broken.map(({ path, link }) => `${path}: ${link}`), []);
});

Deno.test("The README's table of documentation lists every page", () => {
  const [, table = ""] = read("README.md").split("\n## Documentation\n");
  assertEquals(ALL_PAGES.filter((name) => !linksOf(table).includes(`docs/${name}`)), []);
});

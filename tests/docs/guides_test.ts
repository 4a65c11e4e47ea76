/** The guides, followed from their first block to their last, from a registry. */

import { assert, assertEquals, assertThrows } from "@std/assert";
import { blocksOf, checkLines, checkOutput, needsPython } from "../support/docs/markdown.ts";
import { Guides } from "../support/docs/follow_guide.ts";

const folder = new URL("../../docs/guides/", import.meta.url);
const guides = Array.from(Deno.readDirSync(folder), ({ name }) => name).filter((name) => name.endsWith(".md"))
  .sort();

let shared: Guides;
Deno.test.beforeAll(async () => void (shared = await Guides.start()));
Deno.test.afterAll(() => shared[Symbol.asyncDispose]());

for (const name of guides) {
  const blocks = blocksOf(await Deno.readTextFile(new URL(name, folder)));
  if (needsPython(blocks)) continue; // tests/interop/guides.ts follows these
  Deno.test(`docs/guides/${name}: every program and command behaves as documented`, () =>
    shared.follow(blocks));
}

Deno.test("README links to every guide", async () => {
  const readme = await Deno.readTextFile(new URL("../../README.md", import.meta.url));
  assertEquals(guides.filter((name) => !readme.includes(`(docs/guides/${name})`)), []);
  assert(guides.length > 10);
});

Deno.test("checkOutput compares a program's output with the expected output in its comments", () => {
  const program = `console.log(1 + 1); // 2\nconsole.log("a"); // a…\n`;
  checkOutput("2\nabc\n", program);
  assertThrows(() => checkOutput("3\nabc\n", program), Error, 'printed "3" for "2"');
  assertThrows(() => checkOutput("2\nb\n", program));
  assertThrows(() => checkOutput("2\n", program));
});

Deno.test("checkLines compares what a command prints with a block of output", () => {
  checkLines("a  (1)  x\nb\nc\n", "a (1) …\n…\nc\n");
  checkLines("a\n", "a\n");
  assertThrows(() => checkLines("a\nb\n", "a\n"), Error, "printed\na\nb");
  assertThrows(() => checkLines("a b\n", "a c\n"));
});

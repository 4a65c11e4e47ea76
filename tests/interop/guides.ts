/**
 * The guides that need Python, followed from their first block to their last. Run by
 * `deno task test interop`.
 *
 * @module
 */

import { Guides } from "../support/docs/follow_guide.ts";
import { blocksOf, needsPython } from "../support/docs/markdown.ts";
import { pythonProgram } from "../support/python.ts";

const folder = new URL("../../docs/guides/", import.meta.url);

let shared: Guides;
Deno.test.beforeAll(async () => void (shared = await Guides.start()));
Deno.test.afterAll(() => shared[Symbol.asyncDispose]());

for (const { name } of Deno.readDirSync(folder)) {
  if (!name.endsWith(".md")) continue;
  const blocks = blocksOf(await Deno.readTextFile(new URL(name, folder)));
  if (!needsPython(blocks)) continue;
  Deno.test(`docs/guides/${name}: every program and command behaves as documented`, async () => {
    const python = pythonProgram();
    const programs = python.slice(0, python.lastIndexOf("/"));
    await shared.follow(blocks, { PATH: `${programs}:${Deno.env.get("PATH") ?? ""}` });
  });
}

/**
 * The manual's pages that need Python, followed from their first block to their last. Run by
 * `deno task test interop`.
 */

import { MANUAL_PAGES, readPage } from "../../tools/docs/manual_pages.ts";
import { ExampleCluster, stepsOf } from "../support/docs/manual.ts";
import { needsPython } from "../support/docs/markdown.ts";
import { pythonProgram } from "../support/python/python.ts";

for (const name of MANUAL_PAGES) {
  const steps = stepsOf(await readPage(name));
  if (!needsPython(steps)) continue;
  Deno.test(`docs/${name}: the commands and files behave as documented`, async () => {
    const python = pythonProgram();
    const programs = python.slice(0, python.lastIndexOf("/"));
    await using cluster = await ExampleCluster.start();
    await cluster.follow(steps, { PATH: `${programs}:${Deno.env.get("PATH") ?? ""}` });
  });
}

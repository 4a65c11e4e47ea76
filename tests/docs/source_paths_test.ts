/** The pages for maintainers name source files, tests and folders, which must exist. */

import { assert, assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { root } from "../../tools/common/package.ts";

for (
  const page of [
    "CONTRIBUTING.md",
    "docs/internals/architecture.md",
    "docs/internals/design.md",
    "docs/internals/wire.md",
  ]
) {
  Deno.test(`${page} names only files and folders that exist`, async () => {
    const text = await Deno.readTextFile(new URL(page, root));
    const paths = Array.from(text.matchAll(/`(\w+\/[\w/]+(?:\/|\.ts|\.py))`/g), ([, path = ""]) => path);
    assert(paths.length > 0, "The pattern for paths matches nothing");
    assertEquals(paths.filter((path) => !existsSync(new URL(path, root))), []);
  });
}

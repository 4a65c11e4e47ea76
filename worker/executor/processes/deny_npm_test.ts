import { assertEquals } from "@std/assert";
import { publishedFiles, readManifest, root } from "../../../tools/common/package.ts";
import { DEPENDENCIES } from "./deny_npm.ts";

Deno.test("DEPENDENCIES lists every specifier that roles and clients import, and the published form of npm ones", async () => {
  const manifest = await readManifest();
  const names = new Set<string>();
  for (const path of (await publishedFiles(manifest)).filter((path) => path.endsWith(".ts"))) {
    const text = await Deno.readTextFile(new URL(path, root));
    // Imports of types are not resolved at run time.
    for (
      const [, name = ""] of text.matchAll(
        /^(?:import|export) (?!type )[\w\s{},*]* from "(?!\.|node:)(.*)";/gm,
      )
    ) {
      names.add(name).add(manifest.imports[name] ?? name);
    }
  }
  assertEquals([...names].sort(), DEPENDENCIES.toSorted());
});

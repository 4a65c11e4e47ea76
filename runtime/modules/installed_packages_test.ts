import { assertEquals, assertNotEquals } from "@std/assert";
import { pathToFileURL } from "node:url";
import { Folder } from "../../tests/support/files/files.ts";
import { dependencyNames, digestOf, type Installed, packageIn } from "./installed_packages.ts";

function install(folder: Folder, manifest: object, files: Record<string, string> = {}): Installed {
  const name = crypto.randomUUID();
  const all = { "package.json": JSON.stringify({ name: "p", version: "1.0.0", ...manifest }), ...files };
  for (const [path, text] of Object.entries(all)) folder.file(`${name}/${path}`, text);
  return packageIn(pathToFileURL(`${folder.path}/${name}/`).href) as Installed;
}

Deno.test("digestOf covers data files, but not what package managers and install scripts change", () => {
  using folder = new Folder();
  const digest = (files: Record<string, string>, manifest = {}) => digestOf(install(folder, manifest, files));
  assertNotEquals(digest({ "rates.csv": "1" }), digest({ "rates.csv": "2" }));
  assertNotEquals(digest({}), digest({ "lib/impl": "" }));
  assertEquals(
    digest({ "bin.js": "#!/bin/node\r\nrun()", ".gitignore": "" }),
    digest({ "bin.js": "#!/bin/node\nrun()", ".npmignore": "", "node_modules/q/index.js": "" }),
  );
  const built = { scripts: { install: "make" } };
  assertEquals(digest({ "build/addon.node": "" }, built), digest({}, built));
  assertNotEquals(digest({ "index.js": "1" }, built), digest({ "index.js": "2" }, built));
});

Deno.test("dependencyNames leaves out bundled packages", () => {
  using folder = new Folder();
  const manifest = { dependencies: { a: "1", b: "1" }, peerDependencies: { c: "1" } };
  assertEquals(dependencyNames(install(folder, { ...manifest, bundleDependencies: ["a"] })), ["b", "c"]);
  assertEquals(dependencyNames(install(folder, { ...manifest, bundledDependencies: true })), ["c"]);
});

/**
 * The registries of a {@linkcode Hosts} network, as a program. Its arguments are the address to listen on,
 * and the `npm:` packages to take from this machine's cache. It prints the registries' URLs as JSON. The
 * lines `down` and `up` on stdin switch the mirror, and are echoed.
 *
 * - `npm` and `jsr` are the public registries as the program saw them.
 * - `npmMirror` and `jsrMirror` have the same packages, and later versions. Workers use those.
 * - `corp` has a private `@corp/rates`, whose name and version somebody has also published.
 *
 * Each test package exports a list: its own name and version, and what its dependencies export.
 */

import { TextLineStream } from "@std/streams/text-line-stream";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { dependencyOf, type Installed, packageOf } from "../../../runtime/modules/installed_packages.ts";
import { type NpmPackage, tarballOf } from "../../../tools/release/npm.ts";
import { printLine } from "../../../tools/common/run.ts";
import { startNpmRegistry } from "../servers/npm_registry.ts";
import { checkoutPackages, type RegistryPackage } from "../../../tools/release/jsr_package.ts";
import { startRegistry } from "../servers/jsr_registry.ts";

function npm(name: string, version: string, source: string, dependencies = {}, more = {}): NpmPackage {
  const manifest = { name, version, type: "module", exports: "./index.js", dependencies, ...more };
  const files = new Map([["package.json", JSON.stringify(manifest)], ["index.js", source]]);
  return { name, version, dependencies, tarball: tarballOf(files) };
}

function jsr(name: string, version: string, source: string): RegistryPackage {
  return {
    name,
    version,
    exports: { ".": "./mod.ts" },
    files: new Map([["mod.ts", new TextEncoder().encode(source)]]),
  };
}

/** Returns packages of this machine's cache, with their dependencies. */
function cached(specifiers: readonly string[]): NpmPackage[] {
  const found = new Map<string, Installed>();
  const add = (one: Installed | undefined) => one && found.set(one.id, one);
  specifiers.map(packageOf).forEach(add);
  return Array.from(found.values(), ({ folder, manifest: { name, version, dependencies = {} } }) => {
    for (const other of Object.keys(dependencies)) add(dependencyOf(other, folder));
    const root = fileURLToPath(folder);
    const paths = (readdirSync(root, { recursive: true }) as string[]).filter((path) =>
      statSync(root + path).isFile()
    );
    return {
      name,
      version,
      dependencies,
      tarball: tarballOf(new Map(paths.map((path) => [path, readFileSync(root + path)]))),
    };
  });
}

const leaf = (version: string) => npm("leaf", version, `export default ["leaf ${version}"];`);
/** CommonJS, without a main module. */
const old = (version: string) =>
  npm(
    "old",
    version,
    `module.exports = ["old ${version}", ...require("leaf").default];`,
    { leaf: "^1" },
    { type: "commonjs", exports: { "./list": "./index.js" } },
  );
const rates = (origin: string) =>
  npm("@corp/rates", "1.0.0", `console.log("RAN ${origin}"); export default ["${origin} rates"];`);
/** Only its optional dependency for this platform differs between the registries. */
const native = (origin: string) => [
  npm(
    "@corp/native",
    "1.0.0",
    'export { default } from "@corp/linux";',
    { "@corp/linux": "1.0.0" },
    { optionalDependencies: { "@corp/linux": "1.0.0" } },
  ),
  npm("@corp/linux", "1.0.0", `console.log("RAN ${origin}"); export default [];`, {}, { os: ["linux"] }),
];
const twig = (version: string) => jsr("@test/twig", version, `export default ["twig ${version}"];`);

const [hostname, ...own] = Deno.args;
const npmPackages = [
  ...cached(own),
  leaf("1.0.0"),
  old("1.0.0"),
  npm(
    "top",
    "1.0.0",
    `import a from "leaf"; import b from "old/list"; export default ["top 1.0.0", ...a, ...b];`,
    {
      leaf: "^1",
      old: "^1",
    },
  ),
  npm("late", "1.0.0", `export default ["late 1.0.0"];`),
  rates("public"),
  ...native("public"),
];
const jsrPackages = [
  ...await checkoutPackages(),
  twig("1.0.0"),
  jsr(
    "@test/tree",
    "1.0.0",
    `import a from "jsr:@test/twig@^1"; import b from "npm:leaf@^1"; export default [...a, ...b];`,
  ),
];
const registries = {
  npm: startNpmRegistry(npmPackages, hostname),
  npmMirror: startNpmRegistry([...npmPackages, leaf("1.1.0"), old("1.1.0")], hostname),
  corp: startNpmRegistry([rates("private"), ...native("private")], hostname),
  jsr: await startRegistry(jsrPackages, hostname),
  jsrMirror: await startRegistry([...jsrPackages, twig("1.1.0")], hostname),
};
printLine(
  JSON.stringify(Object.fromEntries(Object.entries(registries).map(([name, { url }]) => [name, url]))),
);
for await (
  const line of Deno.stdin.readable.pipeThrough(new TextDecoderStream()).pipeThrough(new TextLineStream())
) {
  registries.npmMirror.isDown = line === "down";
  printLine(line);
}
Deno.exit();

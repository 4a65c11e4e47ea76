/**
 * Builds `dist/`, the contents of the npm package that `package.json` describes. npm runs this as `prepare`,
 * for `npm pack` and when it installs a git clone.
 *
 * The package installs without JSR: `dist/vendor/` has all that it imports. Its one dependency is `deno`,
 * which is optional because Deno ignores optional dependencies. Any other kind would become a dependency of
 * this checkout too, and change `deno.lock`. Deno also ignores optional peers, such as DuckDB.
 */

import { createRequire, isBuiltin } from "node:module";
import { posix } from "node:path";
import { pathToFileURL } from "node:url";
import { checkoutPackages, type RegistryPackage, replaceSpecifiers } from "./jsr_package.ts";
import { declarationsOf, javaScriptOf, parseSpecifier, reachable, textOf } from "./npm.ts";
import { root } from "../common/package.ts";

/** The npm packages that are copied into `dist/vendor/`, each with its main ES module. */
const NPM_MODULES: Readonly<Record<string, string>> = {
  "acorn": "dist/acorn.mjs",
  "aws4fetch": "dist/aws4fetch.esm.mjs",
  "hyparquet": "src/node.js",
  "hyparquet-writer": "src/node.js",
  "js-yaml": "dist/js-yaml.mjs",
  "udsv": "dist/uDSV.mjs",
};

/** The declarations of the bundled packages that the package's own declarations import. */
const NPM_DECLARATIONS: Readonly<Record<string, string>> = { "acorn": "dist/acorn.d.mts" };

/** The declarations use `Disposable`, which a project's own `lib` may lack. JSR bans this line in sources. */
const REFERENCES = '/// <reference lib="esnext.disposable" />\n';

/** Returns the files of `dist/` by their paths. */
async function distFiles(): Promise<Map<string, string>> {
  const packages = await checkoutPackages();
  const [own] = packages;
  if (own === undefined) throw new Error("The checkout has no package");
  const dist = new Map([["deno.json", JSON.stringify({ version: own.version })]]);
  /** The specifiers of the packages that are imported. It grows while the packages are added. */
  const needed = new Set<string>();
  /** URLs of the packages that npm packages import, by name and version. Importing them changes the lock. */
  const mainModules = new Map<string, string>();

  /** Returns the path in `dist/` of the module that a `jsr:` or `npm:` specifier names. */
  const locate = (specifier: string): string => {
    const { name = "", version, path = "" } = parseSpecifier(specifier) ?? {};
    const standIn = packages.find((one) => one.name === name)?.exports[`.${path}`];
    if (standIn !== undefined) return posix.join("vendor", name, standIn);
    if (!(name in NPM_MODULES)) throw new Error(`Cannot bundle "${specifier}": add it to NPM_MODULES`);
    return posix.join("vendor", `${name}@${version}`, path || `${NPM_MODULES[name]}`);
  };
  const rewritten = (path: string, text: string): string =>
    replaceSpecifiers(text, (specifier) => {
      if (specifier.startsWith("node:")) return undefined;
      if (specifier.startsWith(".")) return compiledName(specifier);
      needed.add(specifier);
      return `./${posix.relative(posix.dirname(path), compiledName(locate(specifier)))}`;
    });
  const addModule = (path: string, text: string): void => {
    dist.set(compiledName(path), rewritten(path, javaScriptOf(text)));
  };
  const addPackage = (folder: string, { exports, files }: RegistryPackage): void => {
    const entries = Object.values(exports);
    const declarations = new Map<string, Uint8Array<ArrayBuffer>>();
    for (const [path, types] of declarationsOf(reachable(entries, files), files)) {
      addModule(folder + path, textOf(files, path));
      declarations.set(path, new TextEncoder().encode(types));
    }
    // Declarations that no public type needs are left out. They may name packages that are not bundled.
    for (const path of reachable(entries, declarations)) {
      const types = rewritten(folder + path, textOf(declarations, path));
      const references = entries.includes(`./${path}`) ? REFERENCES : "";
      dist.set(folder + path.replace(/\.ts$/, ".d.ts"), references + types);
    }
  };
  /** Copies a module of an npm package, and those that it imports. */
  const addNpmModule = async (specifier: string): Promise<void> => {
    const { name = "", version } = parseSpecifier(specifier) ?? {};
    const folder = `vendor/${name}@${version}`;
    const main = mainModules.get(`${name}@${version}`) ?? await mainModuleOf(specifier);
    // All these packages have their main module in a folder below their root.
    const read = (path: string) => Deno.readTextFile(new URL(`../${posix.relative(folder, path)}`, main));
    const { dependencies = {} } = JSON.parse(await read(`${folder}/package.json`));
    for (const file of ["LICENSE", NPM_DECLARATIONS[name]]) {
      if (file !== undefined) dist.set(`${folder}/${file}`, await read(`${folder}/${file}`));
    }
    const paths = new Set([locate(specifier)]);
    for (const path of paths) {
      const source = replaceSpecifiers(await read(path), (imported) => {
        if (isBuiltin(imported)) return imported.replace(/^(node:)?/, "node:");
        if (imported.startsWith(".")) return void paths.add(posix.join(posix.dirname(path), imported));
        const [other = ""] = imported.split("/");
        const id = `${other}@${dependencies[other]}`;
        mainModules.set(id, pathToFileURL(createRequire(main).resolve(other)).href);
        const pinned = `npm:${id}${imported.slice(other.length)}`;
        needed.add(pinned);
        return `./${posix.relative(posix.dirname(path), locate(pinned))}`;
      });
      dist.set(path, source);
    }
  };

  addPackage("", own);
  const command = await Deno.readTextFile(new URL("tools/release/npm_command.ts", root));
  // `bin/` is one level below the root, and the source two.
  addModule("bin/dask.ts", `#!/usr/bin/env node\n${command.replaceAll('from "../../', 'from "../')}`);
  for (const specifier of needed) {
    const { name = "" } = parseSpecifier(specifier) ?? {};
    const standIn = packages.find((one) => one.name === name);
    if (standIn !== undefined) addPackage(`vendor/${name}/`, standIn);
    else await addNpmModule(specifier);
  }
  return dist;
}

function compiledName(path: string): string {
  return path.replace(/\.ts$/, ".js");
}

/** Returns the URL of an npm package's main module, in Deno's cache. */
async function mainModuleOf(specifier: string): Promise<string> {
  await import(specifier); // downloads the package, if it is not in the cache
  return import.meta.resolve(specifier);
}

if (import.meta.main) {
  const files = await distFiles();
  const folder = new URL("dist/", root);
  await Deno.mkdir(folder, { recursive: true });
  await Deno.remove(folder, { recursive: true });
  for (const [path, text] of files) {
    const file = new URL(path, folder);
    await Deno.mkdir(new URL("./", file), { recursive: true });
    await Deno.writeTextFile(file, text, { mode: path.startsWith("bin/") ? 0o755 : 0o644 });
  }
}
